# Runs a build in a seed, if the policy approves the seed. A seed is an image with all dependencies of the build. Call this
# workflow from your own workflow, as described in docs/reference/nix-module.md.
name: build in a seed

on:
  workflow_call:
    inputs:
      seed:
        description: The image to build in, such as `ghcr.io/acme/ci:latest`
        type: string
        required: true
      run:
        description: The bash script to run in the seed. Its working directory is the checkout
        type: string
        required: true
      keep:
        description: A file or folder of the checkout to upload as an artifact
        type: string
        default: ""
      artifact:
        description: The name of the artifact for `keep`
        type: string
        default: build
      policy:
        description: The policy file, on the default branch
        type: string
        default: quorate.toml
      policy-ref:
        description: >-
          The branch, tag or commit with the policy and the files that it names, instead of the default branch
        type: string
        default: ""
      policy-digest:
        description: The SHA-256 digest that the policy must have. `any` accepts every policy
        type: string
        default: any
      trusted-root:
        description: >-
          A Sigstore trusted root file to use instead of the public Sigstore instance. It is read from the same branch
          as the policy
        type: string
        default: ""
      quorate:
        description: The outputs `built` of the `setup` action in earlier jobs of the run, separated by spaces
        type: string
        default: ""
      runs-on:
        description: The label of the runner. The runner needs docker
        type: string
        default: ubuntu-24.04
    secrets:
      REGISTRY_USERNAME:
        description: The user name for a registry other than ghcr.io
        required: false
      REGISTRY_PASSWORD:
        description: The password for `REGISTRY_USERNAME`
        required: false

permissions: {}

jobs:
  build:
    name: build in a seed
    runs-on: ${{ inputs.runs-on }}
    permissions:
      contents: read
      packages: read # to pull a private seed
    steps:
      # The commit that is built does not decide which images may run.
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: ${{ inputs.policy-ref || github.event.repository.default_branch }}
          persist-credentials: false
      - uses: $/.github/actions/setup
        with:
          built: ${{ inputs.quorate }}
      # A policy file of a git tag is refused, unless its commit is named.
      - id: policy
        run: echo "commit=$(git rev-parse HEAD)" >>"$GITHUB_OUTPUT"
      - id: seed
        uses: $/.github/actions/verify
        with:
          image: ${{ inputs.seed }}
          policy: ${{ inputs.policy }}
          policy-digest: ${{ inputs.policy-digest }}
          trusted-root: ${{ inputs.trusted-root }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
        env:
          QUORATE_POLICY_REF: ${{ steps.policy.outputs.commit }}
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # The step calls docker, because the steps of a container job need the programs of a usual Linux system.
      - env:
          SEED: ${{ steps.seed.outputs.image }}
          RUN: ${{ inputs.run }}
          USERNAME: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD || startsWith(steps.seed.outputs.image, 'ghcr.io/') && github.token || '' }}
        run: |
          if [ -n "$PASSWORD" ]; then
            DOCKER_CONFIG="$(mktemp -d)"
            export DOCKER_CONFIG
            trap 'rm -rf "$DOCKER_CONFIG"' EXIT
            docker login --username "$USERNAME" --password-stdin "${SEED%%/*}" <<<"$PASSWORD"
          fi
          # The owner of the checkout becomes the owner of the files that the build creates.
          docker run --rm --volume "$PWD:/workspace" --workdir /workspace --env CI=true --env RUN \
            --env "OWNER=$(id -u):$(id -g)" "$SEED" \
            bash -c 'trap "chown -hR $OWNER ." EXIT; bash -euo pipefail -c "$RUN"'
      - if: inputs.keep != ''
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ inputs.artifact }}
          path: ${{ inputs.keep }}
          if-no-files-found: error
          # A job that runs again replaces its artifact.
          overwrite: true
