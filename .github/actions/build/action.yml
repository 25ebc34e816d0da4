name: Build an image
description: >-
  Builds an image at `result`. A command gets submodules and LFS files; a flake needs `nix`. The action runs the code of
  the commit, so use it in a job without write permissions. The variable PULL_LOGIN can have read-only logins, as
  HOST=USER:PASSWORD. Only this builder may have write access to its caches, because their contents change the votes.

inputs:
  output:
    description: >-
      The installables, separated by spaces, such as `.#app-image` or `./deploy?submodules=1#packages.x86_64-linux.image`.
      Their last part is the name of the image for `take-build`, also with `build`
    default: ""
  build:
    description: >-
      For a project without a flake, a bash command that writes the image to `$RESULT`. It gets SYSTEM, and the time of
      the commit as SOURCE_DATE_EPOCH
    default: ""
  keep:
    description: The name of an artifact that passes the images to the action `take-build` in the signing job
    default: ""
  cachix-name:
    description: >-
      The name of a Cachix cache. With the variable CACHIX_AUTH_TOKEN or CACHIX_SIGNING_KEY, builds are uploaded to it
    default: ""
  cache-name:
    description: The name of an Attic cache. It is used if the variable ATTIC_TOKEN is set
    default: ci
  attic-endpoint:
    description: The URL of the Attic server
    default: ""
  github-cache:
    description: Whether to use the GitHub cache of the repository
    default: "false"

outputs:
  built:
    description: A SHA-256 for each kept image, for the input `built` of `take-build`
    value: ${{ steps.keep.outputs.built }}

runs:
  using: composite
  steps:
    - id: before
      if: inputs.github-cache == 'true'
      uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        path: ${{ runner.temp }}/quorate-builds
        key: quorate-builds-${{ inputs.keep || inputs.output }}-
        restore-keys: quorate-builds-${{ inputs.keep || inputs.output }}-
    - shell: bash
      env:
        OUTPUT: ${{ inputs.output }}
        BUILD: ${{ inputs.build }}
        RESULT: result
        SOURCE_SERVER: ${{ github.server_url }}
        SOURCE_LOGIN: x-access-token:${{ github.token }}
        KEEP: ${{ inputs.keep && format('{0}/quorate-images', runner.temp) }}
        TAKE: "yes"
        CACHIX_NAME: ${{ inputs.cachix-name }}
        CACHE_NAME: ${{ inputs.cache-name }}
        ATTIC_ENDPOINT: ${{ inputs.attic-endpoint }}
        FOLDER: ${{ inputs.github-cache == 'true' && format('{0}/quorate-builds', runner.temp) || '' }}
      run: exec bash "$GITHUB_ACTION_PATH/build.sh"
    # If one image failed, the other images are still kept.
    - id: keep
      if: ${{ !cancelled() && inputs.keep != '' }}
      shell: bash
      env:
        FOLDER: ${{ runner.temp }}/quorate-images
      run: bash "$GITHUB_ACTION_PATH/sums.sh" >>"$GITHUB_OUTPUT"
    - if: ${{ !cancelled() && steps.keep.outputs.built }}
      uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
      with:
        name: ${{ inputs.keep }}
        path: ${{ runner.temp }}/quorate-images
        if-no-files-found: error
        retention-days: 1
        # A repeated job replaces its artifact.
        overwrite: true
    # The key depends on the content, so the cache is only uploaded if it has new paths.
    - id: cache
      if: inputs.github-cache == 'true'
      shell: bash
      env:
        FOLDER: ${{ runner.temp }}/quorate-builds
      run: |
        # shellcheck disable=SC2012 # the names are hashes
        if [ -d "$FOLDER" ]; then echo "content=$(ls "$FOLDER" | sha256sum | head -c 32)" >>"$GITHUB_OUTPUT"; fi
    - if: >-
        steps.cache.outputs.content != '' && steps.before.outputs.cache-matched-key
        != format('quorate-builds-{0}-{1}', inputs.keep || inputs.output, steps.cache.outputs.content)
      uses: actions/cache/save@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        path: ${{ runner.temp }}/quorate-builds
        key: quorate-builds-${{ inputs.keep || inputs.output }}-${{ steps.cache.outputs.content }}
