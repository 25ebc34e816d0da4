# A push to __release_refs__ is built, signed, and released if quorate.toml of the default branch approves it.
#
# The runners of the jobs `build` need bash, git, node, GNU tar and __build_programs__.
# The runner `quorate` needs bash, find, git, node, GNU tar and quorate. It should be another machine: a build can leave a
# program that reads the key. Give it `capacity: 4`, so that a release that waits for votes holds up no hotfix and no withdrawal.
name: release images
on:
  push:
    branches: [__branch__]
    tags: #if has_git_tags
      - __trigger__ #if has_git_tags
  # Promotes each version whose last vote came after its own run. #if has_late_votes
  # Turn this on when you set `quorum = 2`. It costs 240 runs a month. #if lacks_schedule
  # schedule: [{ cron: '17 */3 * * *' }] #if lacks_schedule
  schedule: [{ cron: '17 */3 * * *' }] #if has_schedule
  # On a git tag, this builds and releases it. Release bots need that, because their git tags start no workflow.
  workflow_dispatch:
    inputs:
      release:
        description: The image tag of a valid release, such as __example_tag__. The run fails unless `__latest_tag__` ends on it
        required: false
      roll-back:
        description: Move `__latest_tag__` back to that release, although a newer one is approved
        type: boolean
        default: false
# A build can take the token of its job. Forgejo, and Gitea before 1.26, ignore this line: there, protect all branches and git tags.
permissions: { contents: read }
env: #if has_variables
  QUORATE_TRANSPARENCY: __transparency__
  QUORATE_TRUSTED_ROOT: 'trusted_root.json' #if has_trusted_root
  QUORATE_SIGNING_CONFIG: 'signing_config.json' #if has_signing_config
jobs:
  #each system
  build-__suffix__:
    if: __is_build__
    runs-on: __runner__
    outputs:
      built: ${{ steps.build.outputs.built }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # The actions come from the default branch, so that a backport needs no copy. In `.git`, they are no part of the source. #if has_copies
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1 #if has_copies
        with: #if has_copies
          ref: ${{ github.event.repository.default_branch }} #if has_copies
          path: .git/default-branch #if has_copies
          sparse-checkout: .forgejo/quorate #if has_copies
          persist-credentials: false #if has_copies
      - id: build
        uses: __build_action__
        with:
          flake-output: __flake_output__
          build: __build__
          system: __system__
          keep: build-__suffix__
        # Optional read-only logins for the build: HOST=USER:PASSWORD, and the BuildKit secret `pull`. #if build
        # Optional read-only logins for private inputs and submodules: HOST=USER:PASSWORD. #if is_flake
        env:
          PULL_LOGIN: ${{ secrets.PULL_LOGIN }}
          PULL_SECRET: ${{ secrets.PULL_SECRET }} #if build
  image-__suffix__:
    needs: build-__suffix__
    runs-on: quorate
    steps:
      # Keep this step first. If it fails, it can print a runner command of the build, and each earlier action still cleans up.
      - uses: actions/download-artifact@9bc31d5ccc31df68ecc42ccf4149144866c47d8a # v3.0.2
        with:
          name: build-__suffix__
          path: ${{ runner.temp }}/quorate-artifacts/build-__suffix__
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1 #if has_copies
        with: #if has_copies
          ref: ${{ github.event.repository.default_branch }} #if has_copies
          path: .git/default-branch #if has_copies
          sparse-checkout: .forgejo/quorate #if has_copies
          persist-credentials: false #if has_copies
      - uses: __image_action__
        with:
          registry: __registry__
          image-name: __name__
          builder: __builder__
          system: __system__
          keep: build-__suffix__
          built: ${{ needs.build-__suffix__.outputs.built }}
          # Two refs of one commit can have different images.
          image-tag: __commit_prefix__${{ github.sha }}-{ref}
          suffix: arch
          registry-username: ${{ __registry_user__ }}
          registry-password: ${{ secrets.REGISTRY_TOKEN }}
        env:
          BUILDER_KEY: ${{ secrets.BUILDER_KEY }}
          QUORATE_TARGET: __target__
  #end
  release:
    needs: [__image_jobs__]
    if: success() || !(__is_build__)
    runs-on: quorate
    outputs:
      image: ${{ steps.promote.outputs.image }}
      tags: ${{ steps.promote.outputs.tags }}
    env:
      TASK: ${{ github.event.inputs.release && 'withdrawal' || (__is_build__) && 'build' || 'late-votes' }}
      CANDIDATE: __repository__:${{ github.event.inputs.release || format('__commit_prefix__{0}', github.sha) }}
      # Each command fetches the policy from the default branch, and follows it during a wait.
      QUORATE_FETCH_POLICY: 'true'
      QUORATE_CREDS_ENV: LOGIN
      LOGIN: ${{ __registry_user__ }}:${{ secrets.REGISTRY_TOKEN }}
      QUORATE_COMMIT_PREFIX: __variant_prefix__
      QUORATE_ALLOW_PENDING: 'true' #if allows_pending
      QUORATE_ADOPT: __adopt__
      QUORATE_ANNOTATION: __annotation__
    steps:
      # Only the time is read from this commit, as the creation time of the index.
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: git show --no-patch --no-show-signature --format=QUORATE_COMMIT_TIME=%ct HEAD >>"$GITHUB_ENV"
      # No file of this job comes from the release. The checkout keeps its login, with which git fetches the policy.
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: ${{ github.event.repository.default_branch }}
      - id: index
        if: env.TASK == 'build'
        run: quorate assemble "$CANDIDATE-{ref}" --tag "__commit_prefix__$GITHUB_SHA" --from-tags "$CANDIDATE-{ref}" --suffix __suffixes__
      - if: env.TASK == 'withdrawal'
        run: quorate verify "$CANDIDATE"
      # All tasks share this step, so an option that you add applies to late versions too.
      - id: promote
        run: quorate promote "$IMAGE"
        env:
          IMAGE: ${{ env.TASK == 'late-votes' && '__repository__' || steps.index.outputs.image || env.CANDIDATE }}
          QUORATE_READY: ${{ env.TASK == 'late-votes' }}
          # Only a build waits for votes. The wait of the other tasks outlasts an outage.
          QUORATE_WAIT: ${{ env.TASK == 'build' && '2h' || '5m' }}
          QUORATE_EXPECT_COMMIT: ${{ env.TASK == 'build' && github.sha || 'any' }}
          QUORATE_PROMOTE_REF: ${{ env.TASK == 'build' && github.ref || 'any' }}
          QUORATE_EXPECT_ALL_TAGS: ${{ env.TASK == 'withdrawal' }}
          QUORATE_ALLOW_ROLLBACK: ${{ env.TASK == 'withdrawal' && format('{0}', github.event.inputs.roll-back) == 'true' }}
