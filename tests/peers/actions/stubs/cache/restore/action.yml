name: Stand-in for actions/cache/restore
description: Restores the newest matching entry from the folder $ARTIFACTS
inputs:
  path: { description: A file or a folder, required: true }
  key: { description: The name, required: true }
  restore-keys: { description: Prefixes of other acceptable names, default: "" }
outputs:
  cache-matched-key:
    description: The name of the restored entry
    value: ${{ steps.restore.outputs.cache-matched-key }}
runs:
  using: composite
  steps:
    - id: restore
      shell: bash
      env:
        FILE: ${{ inputs.path }}
        PREFIX: ${{ inputs.restore-keys || inputs.key }}
      run: |
        kept="$(find "$ARTIFACTS" -maxdepth 1 -name "cache-$PREFIX*" | sort | tail -n 1)"
        if [[ $kept ]]; then
            cp -r -- "$kept" "$FILE"
            echo "cache-matched-key=${kept#"$ARTIFACTS/cache-"}" >>"$GITHUB_OUTPUT"
        fi
