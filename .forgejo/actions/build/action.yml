name: Build an image in a job of its own
description: >-
  Builds an image and keeps it for the action `image`, which pushes and signs it in a later job. So the code that is built
  never sees the builder's key or the login of the registry. Needs `nix` for a flake, and no secrets but those of a cache.

inputs:
  flake-output:
    description: The output of the flake, such as `.#app-image`; not needed with `build`
    default: ""
  build:
    description: >-
      For a project without a flake: the command that leaves an image at `$RESULT`, run by bash.
      SOURCE_DATE_EPOCH is the time of the commit
    default: ""
  system:
    description: The system to build for, such as `aarch64-linux`. The command in `build` gets it as SYSTEM
    default: ""
  keep:
    description: The name of the artifact with the image
    default: build
  cache-name:
    description: A cache of Attic; it is used if the variable ATTIC_TOKEN is set
    default: ci
  attic-endpoint:
    description: Where Attic is
    default: ""
  cachix-name:
    description: >-
      A cache of Cachix. It is written if the variable CACHIX_AUTH_TOKEN is set, or CACHIX_SIGNING_KEY
    default: ""
  read-cache:
    description: >-
      Whether to take earlier builds from the cache, too. Then it must belong to this builder only: anyone who can write to
      it can change what this builder votes for
    default: "false"

outputs:
  built:
    description: The SHA-256 of the image, for the input `built` of the action `image`
    value: ${{ steps.sums.outputs.built }}

runs:
  using: composite
  steps:
    - shell: bash
      env:
        # With `build` there is no flake; then this only names the image.
        OUTPUT: ${{ inputs.flake-output || 'image' }}
        BUILD: ${{ inputs.build }}
        BUILD_SYSTEM: ${{ inputs.system }}
        RESULT: ${{ runner.temp }}/result
        KEEP: ${{ runner.temp }}/quorate-images
        CACHIX_NAME: ${{ inputs.cachix-name }}
        CACHE_NAME: ${{ inputs.cache-name }}
        ATTIC_ENDPOINT: ${{ inputs.attic-endpoint }}
        FOLDER: ""
        TAKE: ${{ inputs.read-cache == 'true' && 'yes' || '' }}
      run: exec env ${BUILD_SYSTEM:+"SYSTEM=$BUILD_SYSTEM"} bash "$GITHUB_ACTION_PATH/../../../.github/actions/build/build.sh"
    - id: sums
      shell: bash
      env:
        FOLDER: ${{ runner.temp }}/quorate-images
      run: bash "$GITHUB_ACTION_PATH/../../../.github/actions/build/sums.sh" >>"$GITHUB_OUTPUT"
    # Forgejo and Gitea do not have the protocol of newer versions.
    - uses: actions/upload-artifact@ff15f0306b3f739f7b6fd43fb5d26cd321bd4de5 # v3.2.1
      with:
        name: ${{ inputs.keep }}
        path: ${{ runner.temp }}/quorate-images
        if-no-files-found: error
        retention-days: 1
