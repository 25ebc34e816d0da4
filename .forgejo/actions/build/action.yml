name: Build an image in a job of its own
description: >-
  Builds an image. A `build` command gets submodules and LFS files. The action `image` pushes and signs it in a later job, so the
  build never sees the builder's key or the login that pushes. A flake needs `nix`. The variable PULL_LOGIN can have
  read-only logins, as HOST=USER:PASSWORD.

inputs:
  flake-output:
    description: The installable, such as `.#app-image` or `./deploy?submodules=1#image`. Not needed with `build`
    default: ""
  build:
    description: >-
      For a project without a flake, a bash command that writes the image to `$RESULT`. It gets SYSTEM, and the time of
      the commit as SOURCE_DATE_EPOCH
    default: ""
  system:
    description: The system to build for, such as `aarch64-linux`. The command in `build` gets it as SYSTEM
    default: ""
  keep:
    description: The name of the artifact with the image
    default: build
  cache-name:
    description: The name of an Attic cache. It is used if the variable ATTIC_TOKEN is set
    default: ci
  attic-endpoint:
    description: The URL of the Attic server
    default: ""
  cachix-name:
    description: >-
      The name of a Cachix cache. With the variable CACHIX_AUTH_TOKEN or CACHIX_SIGNING_KEY, builds are uploaded to it
    default: ""
  read-cache:
    description: >-
      Whether to reuse earlier builds from the cache. Only this builder may have write access to the cache, because its
      contents change the votes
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
        # With `build`, this is only the name of the image.
        OUTPUT: ${{ inputs.flake-output || 'image' }}
        BUILD: ${{ inputs.build }}
        BUILD_SYSTEM: ${{ inputs.system }}
        RESULT: ${{ runner.temp }}/result
        SOURCE_SERVER: ${{ github.server_url }}
        SOURCE_LOGIN: x-access-token:${{ github.token }}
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
    # Forgejo and Gitea do not support the protocol of newer versions.
    - uses: actions/upload-artifact@ff15f0306b3f739f7b6fd43fb5d26cd321bd4de5 # v3.2.1
      with:
        name: ${{ inputs.keep }}
        path: ${{ runner.temp }}/quorate-images
        if-no-files-found: error
        retention-days: 1
