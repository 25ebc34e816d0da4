name: Set up quorate
description: >-
  Puts `quorate` on PATH. If `built` is set, the action uses the program from an earlier job of the run. Otherwise it
  uses a program that is on PATH already, or downloads the release whose SHA-256 it contains. If there is no release, it
  compiles the commit that it is pinned to. It skips each program that is older than the action.

inputs:
  path:
    description: A folder that contains the program
    default: ""
  build-with:
    description: >-
      The tool that builds the program if necessary, `cargo` or `nix`. With `cargo`, Cargo.lock pins all dependencies.
      With `nix`, flake.lock also pins the compiler
    default: cargo
  keep:
    description: >-
      Uploads the program for later jobs of the run, as an artifact with this name suffix. Each job needs its own suffix
    default: ""
  built:
    description: >-
      The outputs `built` of this action in earlier jobs of the run, separated by spaces. The action then uses exactly
      that program. If the artifact has expired, it takes a program with the same SHA-256 from PATH, or else builds it again
    default: ""

  cache:
    description: >-
      If `true`, the action stores the built program in the repository's cache, for later runs. Do not use this in jobs
      that sign or promote, because every job of the branch can write to the cache
    default: "false"

outputs:
  built:
    description: The value for the input `built` in later jobs
    value: ${{ steps.setup.outputs.built }}

runs:
  using: composite
  steps:
    # Every job of the run can replace an artifact, but not an output of another job. So the outputs have the SHA-256 of
    # each program.
    - if: inputs.built != ''
      uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
      with:
        pattern: quorate-${{ runner.os }}-${{ runner.arch }}-*
        path: ${{ runner.temp }}/quorate-built
        merge-multiple: true
    # The cache key is a hash of the source, so that each version is built again.
    - id: source
      if: inputs.cache == 'true' && inputs.built == ''
      shell: bash
      env:
        SOURCE: ${{ github.action_path }}/../../..
      run: |
        cd "$SOURCE"
        if command -v sha256sum >/dev/null; then hash=(sha256sum); else hash=(shasum -a 256); fi
        files="$(find . -type f -not -path './.git/*' -not -path './target/*' -print0 | sort -z | xargs -0 "${hash[@]}")"
        echo "sum=$("${hash[@]}" <<<"$files" | head -c 32)" >>"$GITHUB_OUTPUT"
    - if: steps.source.outputs.sum
      uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        path: ${{ runner.temp }}/quorate-cached
        key: quorate-${{ runner.os }}-${{ runner.arch }}-${{ steps.source.outputs.sum }}
    - id: setup
      shell: bash
      env:
        FOLDER: ${{ inputs.path }}
        BUILD_WITH: ${{ inputs.build-with }}
        EARLIER: ${{ inputs.built }}
        KEEP: ${{ inputs.keep }}
        CACHE: ${{ steps.source.outputs.sum && format('{0}/quorate-cached', runner.temp) || '' }}
        SOURCE: ${{ github.action_path }}/../../..
        TEMP: ${{ runner.temp }}
      run: bash "$GITHUB_ACTION_PATH/setup.sh"
    - if: steps.setup.outputs.cached
      uses: actions/cache/save@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
      with:
        path: ${{ runner.temp }}/quorate-cached
        key: quorate-${{ runner.os }}-${{ runner.arch }}-${{ steps.source.outputs.sum }}
    - if: steps.setup.outputs.keep
      uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
      with:
        name: quorate-${{ runner.os }}-${{ runner.arch }}-${{ inputs.keep }}
        path: ${{ steps.setup.outputs.keep }}
        if-no-files-found: error
        retention-days: 1
        # A job that runs again replaces its artifact.
        overwrite: true
