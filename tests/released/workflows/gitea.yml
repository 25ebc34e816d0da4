# A push to the tags `v*` is built, signed, and released if quorate.toml of the default branch approves it.
#
# The runners of the jobs `build` need bash, git, node, GNU tar and the programs that `build` runs.
# The runner `quorate` needs bash, find, git, jq, node, GNU tar and quorate. It should be another machine: a build can leave a
# program that reads the key. Give it `capacity: 4`, so that a release that waits for votes holds up no hotfix and no withdrawal.
name: release images
on:
  push:
    tags:
      - v*
  # Promotes each version whose last vote came after its own run.
  # Turn this on when you set `quorum = 2`. It costs 240 runs a month.
  # schedule: [{ cron: '17 */3 * * *' }]
  # On a git tag, this builds and releases it. Release bots need that, because their git tags start no workflow.
  workflow_dispatch:
    inputs:
      release:
        description: Only after a withdrawal, the image tag of a valid release, such as 1.4.1. `latest` moves at once
        required: false
# A build can take the token of its job. Forgejo, and Gitea before 1.26, ignore this line: there, protect all branches and git tags.
permissions: { contents: read }
env:
  QUORATE_TRUSTED_ROOT: 'trusted_root.json'
  QUORATE_SIGNING_CONFIG: 'signing_config.json'
jobs:
  build-amd64:
    if: github.event_name == 'push' || !github.event.inputs.release && startsWith(github.ref, 'refs/tags/')
    runs-on: linux-amd64
    outputs:
      built: ${{ steps.build.outputs.built }}
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      - id: build
        uses: ./.forgejo/quorate/build
        with:
          build: 'sh ./build-image'
          system: x86_64-linux
          keep: build-amd64
        # Optional read-only logins for the build: HOST=USER:PASSWORD, and the BuildKit secret `pull`.
        env:
          PULL_LOGIN: ${{ secrets.PULL_LOGIN }}
          PULL_SECRET: ${{ secrets.PULL_SECRET }}
  image-amd64:
    needs: build-amd64
    runs-on: quorate
    steps:
      # Keep this step first. If it fails, it can print a runner command of the build, and each earlier action still cleans up.
      - uses: actions/download-artifact@9bc31d5ccc31df68ecc42ccf4149144866c47d8a # v3.0.2
        with:
          name: build-amd64
          path: ${{ runner.temp }}/quorate-artifacts/build-amd64
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      # Two refs of one commit can have different images.
      - run: echo "REF_SUFFIX=-$(printf %.50s "${GITHUB_REF#refs/*/}" | tr -c 'A-Za-z0-9._' -)" >>"$GITHUB_ENV"
      - uses: ./.forgejo/quorate/image
        with:
          registry: 'registry.example'
          image-name: 'shop/app'
          policy: 'quorate.toml'
          builder: 'gitea'
          system: x86_64-linux
          keep: build-amd64
          built: ${{ needs.build-amd64.outputs.built }}
          image-tag: git-${{ github.sha }}${{ env.REF_SUFFIX }}
          suffix: arch
          registry-username: ${{ github.actor }}
          registry-password: ${{ secrets.REGISTRY_TOKEN }}
        env:
          BUILDER_KEY: ${{ secrets.BUILDER_KEY }}
          QUORATE_TARGET: app
  release:
    needs: [image-amd64]
    if: success() || !(github.event_name == 'push' || !github.event.inputs.release && startsWith(github.ref, 'refs/tags/'))
    runs-on: quorate
    env:
      TASK: ${{ github.event.inputs.release && 'withdrawal' || (github.event_name == 'push' || !github.event.inputs.release && startsWith(github.ref, 'refs/tags/')) && 'build' || 'late-votes' }}
      CANDIDATE: registry.example/shop/app:${{ github.event.inputs.release || format('git-{0}', github.sha) }}
      COMMIT: ${{ github.event.inputs.release && 'any' || github.sha }}
      QUORATE_PROMOTE_REF: ${{ github.event.inputs.release && 'any' || github.ref || 'any' }}
      QUORATE_POLICY: quorate.toml
      QUORATE_CREDS_ENV: LOGIN
      LOGIN: ${{ github.actor }}:${{ secrets.REGISTRY_TOKEN }}
    steps:
      # Only the time is read from this commit, as the creation time of the index.
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      - run: git show --no-patch --no-show-signature --format=QUORATE_COMMIT_TIME=%ct HEAD >>"$GITHUB_ENV"
      # A release is never judged by its own policy.
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          ref: ${{ github.event.repository.default_branch }}
          persist-credentials: false
      - if: env.TASK == 'build'
        run: echo "REF_SUFFIX=-$(printf %.50s "${GITHUB_REF#refs/*/}" | tr -c 'A-Za-z0-9._' -)" >>"$GITHUB_ENV"
      - if: env.TASK == 'build'
        run: quorate assemble "$CANDIDATE$REF_SUFFIX" --tag "git-$COMMIT" --from-tags "$CANDIDATE$REF_SUFFIX" --arch amd64
      - if: env.TASK == 'withdrawal'
        run: quorate verify "$CANDIDATE"
      - if: env.TASK == 'build'
        run: quorate promote "$CANDIDATE$REF_SUFFIX" --expect-commit "$COMMIT" --wait 2h --dry-run || echo WAIT_FAILED=true >>"$GITHUB_ENV"
      # The release may have been withdrawn while it waited for votes.
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          ref: ${{ github.event.repository.default_branch }}
          persist-credentials: false
      - uses: ./.forgejo/quorate/late-votes
      # All tasks share this `quorate promote`, so an option that you add applies to late versions too.
      - shell: bash
        env:
          # A late version is only released if its git tag still points to its commit.
          LATE_VOTES_REMOTE: origin
          LATE_VOTES_LOGIN: x-access-token:${{ github.token }}
        run: |
          candidate="$CANDIDATE${REF_SUFFIX-}" failed=0
          releases="$candidate $COMMIT"
          if [ "$TASK" = build ] && late-votes explain-pending "$candidate" "$COMMIT"; then exit 1; fi
          if [ "$TASK" = late-votes ]; then releases="$(late-votes list registry.example/shop/app git-)" || failed=$?; fi
          # This wait only outlasts an outage. A wait for votes would miss a withdrawal.
          if [ -z "${WAIT_FAILED-}" ]; then wait=5m; else wait=; fi
          while read -r image commit tags _ && [ -n "$image" ]; do
            quorate promote "$image" --expect-commit "$commit" ${tags:+"--tag=$tags"} ${wait:+"--wait=$wait"} || failed=$?
          done <<<"$releases"
          exit "$failed"
