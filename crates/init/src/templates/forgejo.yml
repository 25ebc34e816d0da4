# A push to __release_refs__ is built, signed, and released if quorate.toml of the default branch approves it.
#
# The runners of the jobs `build` need git, node and __build_programs__.
# The runner `quorate` needs git, node and quorate. It should be another machine: a build can leave a program that reads
# the key. Give it `capacity: 4`, so that a release that waits for votes holds up no hotfix and no withdrawal.
name: release images
on:
  push:
    branches: [__branch__]
    tags: #if has_git_tags
      - __trigger__ #if has_git_tags
  workflow_dispatch:
    inputs:
      release:
        description: After a withdrawal, the image tag of a valid release, such as __example_tag__. `latest` moves at once
        required: true
env: #if has_variables
  QUORATE_TRANSPARENCY: __transparency__
  QUORATE_TRUSTED_ROOT: 'trusted_root.json' #if has_trusted_root
  QUORATE_SIGNING_CONFIG: 'signing_config.json' #if has_signing_config
jobs:
  #each system
  build-__suffix__:
    if: github.event_name == 'push'
    runs-on: __runner__
    outputs:
      built: ${{ steps.build.outputs.built }}
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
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
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      # Two refs of one commit can have different images.
      - run: echo "REF_SUFFIX=-$(printf %.50s "${GITHUB_REF#refs/*/}" | tr -c 'A-Za-z0-9._' -)" >>"$GITHUB_ENV"
      - uses: __image_action__
        with:
          registry: __registry__
          image-name: __name__
          policy: 'quorate.toml'
          builder: __builder__
          system: __system__
          keep: build-__suffix__
          built: ${{ needs.build-__suffix__.outputs.built }}
          image-tag: git-${{ github.sha }}${{ env.REF_SUFFIX }}
          suffix: arch
          registry-username: ${{ __registry_user__ }}
          registry-password: ${{ secrets.REGISTRY_TOKEN }}
        env:
          BUILDER_KEY: ${{ secrets.BUILDER_KEY }}
          QUORATE_TARGET: __target__
  #end
  release:
    needs: [__image_jobs__]
    if: success() || github.event_name == 'workflow_dispatch'
    runs-on: quorate
    env:
      CANDIDATE: __repository__:${{ github.event.inputs.release || format('git-{0}', github.sha) }}
      COMMIT: ${{ github.event_name == 'push' && github.sha || 'any' }}
      QUORATE_POLICY: quorate.toml
      QUORATE_CREDS_ENV: LOGIN
      LOGIN: ${{ __registry_user__ }}:${{ secrets.REGISTRY_TOKEN }}
      QUORATE_ADOPT: __adopt__
    steps:
      # Only the time is read from this commit, as the creation time of the index.
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      - run: git show --no-patch --format=QUORATE_COMMIT_TIME=%ct HEAD >>"$GITHUB_ENV"
      # A release is never judged by its own policy.
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          ref: ${{ github.event.repository.default_branch }}
          persist-credentials: false
      - if: github.event_name == 'push'
        run: echo "REF_SUFFIX=-$(printf %.50s "${GITHUB_REF#refs/*/}" | tr -c 'A-Za-z0-9._' -)" >>"$GITHUB_ENV"
      - if: github.event_name == 'push'
        run: quorate assemble "$CANDIDATE$REF_SUFFIX" --tag "git-$COMMIT" --from-tags "$CANDIDATE$REF_SUFFIX" --arch __suffixes__
      - if: github.event_name == 'workflow_dispatch'
        run: quorate verify "$CANDIDATE"
      - run: quorate promote "$CANDIDATE${REF_SUFFIX-}" --expect-commit "$COMMIT" --wait 2h --dry-run || true
      # The release may have been withdrawn while it waited for votes.
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          ref: ${{ github.event.repository.default_branch }}
          persist-credentials: false
      - run: quorate promote "$CANDIDATE${REF_SUFFIX-}" --expect-commit "$COMMIT" --wait 5m

