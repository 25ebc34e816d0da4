# Builds the images of each system, pushes them as candidates, and attests them as one builder. docs/reference/actions.md
# describes how to call it. The calling job needs `permissions: {contents: read, packages: write, id-token: write}`, even
# with a key: GitHub refuses a call that grants fewer permissions than the jobs below declare.
#
# The job `build` runs the code of the commit, and has only read-only logins. The job `image` has the key and the login that
# pushes, and runs no code of the commit.
name: images

on:
  workflow_call:
    inputs:
      package-name:
        description: >-
          The flake package. The job builds `packages.<system>.<package-name>`. With `build`, the target of the votes.
          If empty, all packages whose names end in `-image` are built
        type: string
        default: ""
      build:
        description: >-
          For a project without a flake, a bash command that writes the image to `$RESULT`. It gets SYSTEM, and the time
          of the commit as SOURCE_DATE_EPOCH
        type: string
        default: ""
      image-name:
        description: >-
          The last part of the repository's name. Without `package-name`, each image has the name of its package,
          without `-image`
        type: string
        default: ""
      builder:
        description: The builder's name in the policy
        type: string
        required: true
      key:
        description: >-
          With `env:BUILDER_KEY`, the job signs with the secret `builder-key`. If empty, it signs with its identity
        type: string
        default: ""
      systems:
        description: >-
          A JSON list of the Nix systems to build for, each with its runner. To build something else than
          `packages.<system>.<package-name>`, `outputs` has the installable, and `package` its last part
        type: string
        default: >-
          [{"system": "x86_64-linux", "runs-on": "ubuntu-24.04"},
          {"system": "aarch64-linux", "runs-on": "ubuntu-24.04-arm"}]
      runs-on:
        description: >-
          The runner that pushes and signs. The default is the runner that builds, if GitHub hosts it. If you build on your
          own runners, name one that builds nothing, or that is new for each job: a build could leave a program that reads the key
        type: string
        default: ""
      registry:
        description: The host of the registry
        type: string
        default: ghcr.io
      namespace:
        description: The path before the name of the image, in lower case, or `""`
        type: string
        default: ${{ github.repository }}
      commit-prefix:
        description: The text before the commit in the tags of candidates. Each variant of an image needs its own
        type: string
        default: git-
      tags:
        description: Further candidate tags, separated by commas
        type: string
        default: ""
      policy:
        description: >-
          A policy file of the commit. It selects the log of the vote, and its release tags are refused as candidate tags. If
          empty, `quorate.toml` of the default branch selects the log
        type: string
        default: ""
      trusted-root:
        description: A file with the trusted root of a private Sigstore
        type: string
        default: ""
      transparency:
        description: What confirms the vote, instead of the level of the policy. One of rekor, rekor-v2, timestamp and none
        type: string
        default: ""
      only-public-source:
        description: Stop if a public log would get the name of a private repository, even if `transparency` names a log
        type: boolean
        default: false
      signing-config:
        description: A file with the SigningConfig of a private Sigstore
        type: string
        default: ""
      quorate:
        description: >-
          The outputs `built` of the action `setup` in earlier jobs, separated by spaces. If empty, `setup` runs for
          each system
        type: string
        default: ""
      nix-conf:
        description: Further lines of `nix.conf`
        type: string
        default: ""
      cachix-name:
        description: >-
          The name of a Cachix cache with earlier builds. Only this builder may have write access to the cache, because
          its contents change the votes
        type: string
        default: ""
      cache-name:
        description: The name of an Attic cache. It is used if the secret ATTIC_TOKEN is set
        type: string
        default: ci
      attic-endpoint:
        description: The URL of the Attic server
        type: string
        default: ""
      github-cache:
        description: Whether to keep builds in the GitHub cache of the repository
        type: boolean
        default: false
    secrets:
      builder-key:
        description: The builder's key, for `key`
        required: false
      CACHIX_AUTH_TOKEN:
        description: The token that writes the Cachix cache, or reads a private cache
        required: false
      CACHIX_SIGNING_KEY:
        description: The signing key of the Cachix cache, if Cachix does not manage the key
        required: false
      ATTIC_TOKEN:
        description: The token of the Attic cache
        required: false
      REGISTRY_USERNAME:
        description: The user for a registry other than ghcr.io
        required: false
      REGISTRY_PASSWORD:
        description: The password of this user
        required: false
      PULL_LOGIN:
        description: >-
          Read-only logins for private base images, flake inputs, submodules and LFS files, each as HOST=USER:PASSWORD. The
          build can read them
        required: false
      PULL_SECRET:
        description: A read-only login for private dependencies, in any format. The build gets it as a variable
        required: false

    outputs:
      images:
        description: The names of the images, a JSON list, for the matrix of a job that calls `release.yml`
        value: >-
          ${{ inputs.package-name == '' && jobs.find.outputs.images
          || format('["{0}"]', inputs.image-name) }}
      quorate:
        description: The program that was built, for `release.yml`
        value: ${{ inputs.quorate }} ${{ jobs.quorate.outputs.X64 }} ${{ jobs.quorate.outputs.ARM64 }}

permissions: {}

# If a called workflow has a skipped job, GitHub skips the jobs that need the call. So the conditions are on steps.
jobs:
  find:
    name: find images
    runs-on: ${{ fromJSON(inputs.systems)[0].runs-on }}
    permissions:
      contents: read
    outputs:
      jobs: ${{ steps.find.outputs.jobs }}
      builds: ${{ steps.find.outputs.builds }}
      images: ${{ steps.find.outputs.images }}
    steps:
      - if: inputs.package-name == '' && (inputs.image-name != '' || inputs.build != '')
        run: |
          echo '::error::image-name and build are for one image: give package-name as well'
          exit 1
      - if: inputs.package-name == ''
        uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - if: inputs.package-name == ''
        uses: cachix/install-nix-action@f0447bf06aa65bf41cbcb8dc59be1676534b620c # v32.1.1
        with:
          extra_nix_config: ${{ inputs.nix-conf }}
      - id: find
        if: inputs.package-name == ''
        uses: $/.github/actions/find-images
        with:
          systems: ${{ inputs.systems }}
  # A separate job, because the jobs that build images run code of the commit.
  quorate:
    needs: find
    if: needs.find.outputs.images != '[]'
    name: quorate for ${{ matrix.system }}
    runs-on: ${{ matrix.runs-on }}
    permissions:
      contents: read # to download the actions from a private repository
    strategy:
      matrix:
        include: ${{ fromJSON(inputs.systems) }}
    outputs:
      X64: ${{ runner.arch == 'X64' && steps.setup.outputs.built || '' }}
      ARM64: ${{ runner.arch == 'ARM64' && steps.setup.outputs.built || '' }}
    steps:
      # The job `image` needs this job, so a runner that fails here never gets the key.
      - if: inputs.runs-on == ''
        run: |
          if [ "${RUNNER_ENVIRONMENT-}" != self-hosted ]; then exit 0; fi
          echo '::error title=quorate::The images would be signed on the self-hosted runner that builds them, where a build can' \
            'leave a program that reads the key. Give images.yml the input `runs-on`, with a runner that builds nothing, or' \
            'with one that is new for each job'
          exit 2
      - id: setup
        if: inputs.quorate == ''
        uses: $/.github/actions/setup
        with:
          keep: ${{ inputs.image-name || 'images' }}-${{ matrix.system }}
  build:
    name: build for ${{ matrix.system }}
    needs: find
    if: needs.find.outputs.images != '[]'
    runs-on: ${{ matrix.runs-on }}
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.find.outputs.builds || inputs.systems) }}
    # Every job of the run can replace an artifact, but not an output of another job. So the outputs have a SHA-256 of each image.
    # The jobs of a matrix share their outputs, so each system has its own.
    outputs:
      x86_64-linux: ${{ matrix.system == 'x86_64-linux' && steps.build.outputs.built || '' }}
      aarch64-linux: ${{ matrix.system == 'aarch64-linux' && steps.build.outputs.built || '' }}
      armv7l-linux: ${{ matrix.system == 'armv7l-linux' && steps.build.outputs.built || '' }}
      armv6l-linux: ${{ matrix.system == 'armv6l-linux' && steps.build.outputs.built || '' }}
      i686-linux: ${{ matrix.system == 'i686-linux' && steps.build.outputs.built || '' }}
      riscv64-linux: ${{ matrix.system == 'riscv64-linux' && steps.build.outputs.built || '' }}
      powerpc64le-linux: ${{ matrix.system == 'powerpc64le-linux' && steps.build.outputs.built || '' }}
      s390x-linux: ${{ matrix.system == 's390x-linux' && steps.build.outputs.built || '' }}
      loongarch64-linux: ${{ matrix.system == 'loongarch64-linux' && steps.build.outputs.built || '' }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - if: inputs.build == ''
        uses: cachix/install-nix-action@f0447bf06aa65bf41cbcb8dc59be1676534b620c # v32.1.1
        with:
          extra_nix_config: ${{ inputs.nix-conf }}
      - id: build
        uses: $/.github/actions/build
        with:
          output: ${{ matrix.outputs || format('.#packages.{0}.{1}', matrix.system, inputs.package-name) }}
          build: ${{ inputs.build }}
          keep: build-${{ inputs.image-name || 'images' }}-${{ matrix.system }}
          cachix-name: ${{ inputs.cachix-name }}
          cache-name: ${{ inputs.cache-name }}
          attic-endpoint: ${{ inputs.attic-endpoint }}
          github-cache: ${{ inputs.github-cache }}
        env:
          SYSTEM: ${{ matrix.system }}
          PULL_LOGIN: ${{ secrets.PULL_LOGIN }}
          PULL_SECRET: ${{ secrets.PULL_SECRET }}
          # A build command could read these tokens. A build in the sandbox of Nix cannot.
          CACHIX_AUTH_TOKEN: ${{ inputs.build == '' && secrets.CACHIX_AUTH_TOKEN || '' }}
          CACHIX_SIGNING_KEY: ${{ inputs.build == '' && secrets.CACHIX_SIGNING_KEY || '' }}
          ATTIC_TOKEN: ${{ inputs.build == '' && secrets.ATTIC_TOKEN || '' }}
  image:
    name: ${{ matrix.image || inputs.image-name }} for ${{ matrix.system }}
    needs: [find, quorate, build]
    # If one image cannot be built, the others are still pushed and signed.
    if: ${{ !cancelled() && needs.quorate.result == 'success' && needs.find.outputs.images != '[]' }}
    runs-on: ${{ inputs.runs-on || matrix.runs-on }}
    permissions:
      contents: read
      packages: write # to push, and to attach the attestation
      id-token: write # to sign without a key
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.find.outputs.jobs || inputs.systems) }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: $/.github/actions/setup
        with:
          built: ${{ inputs.quorate }} ${{ needs.quorate.outputs.X64 }} ${{ needs.quorate.outputs.ARM64 }}
      - id: build
        uses: $/.github/actions/take-build
        with:
          keep: build-${{ inputs.image-name || 'images' }}-${{ matrix.system }}
          built: ${{ needs.build.outputs[matrix.system] }} # zizmor: ignore[obfuscation] a build may not replace another platform
          name: ${{ matrix.package || inputs.package-name }}
      - id: push
        uses: $/.github/actions/push-images
        with:
          result: ${{ steps.build.outputs.built-image }}
          registry: ${{ inputs.registry }}
          namespace: ${{ inputs.namespace }}
          image-name: ${{ matrix.image || inputs.image-name }}
          system: ${{ matrix.system }}
          tags: ${{ inputs.tags }}
          policy: ${{ inputs.policy }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
        env:
          QUORATE_COMMIT_PREFIX: ${{ inputs.commit-prefix }}
          QUORATE_STORE_ROOT: ${{ steps.build.outputs.store-root }}
      - uses: $/.github/actions/attest
        with:
          image: ${{ steps.push.outputs.image }}
          builder: ${{ inputs.builder }}
          result: ${{ steps.build.outputs.result }}
          built-image: ${{ steps.build.outputs.built-image }}
          system: ${{ matrix.system }}
          target: ${{ inputs.package-name || matrix.package }}
          key: ${{ inputs.key }}
          policy: ${{ inputs.policy }}
          trusted-root: ${{ inputs.trusted-root }}
          transparency: ${{ inputs.transparency }}
          only-public-source: ${{ inputs.only-public-source }}
          signing-config: ${{ inputs.signing-config }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
        env:
          BUILDER_KEY: ${{ secrets.builder-key }}
      - uses: $/.github/actions/prepare-image-artifact
        with:
          package-name: packages.${{ matrix.system }}.${{ matrix.package || inputs.package-name }}
          image-name: ${{ matrix.image || inputs.image-name }}
          digest: ${{ steps.push.outputs.digest }}
