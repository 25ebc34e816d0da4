name: Stand-in for actions/download-artifact
description: Copies from the folder $ARTIFACTS, with merge-multiple
inputs:
  name: { description: The artifact, default: "" }
  pattern: { description: Which artifacts, default: "" }
  path: { description: A folder, required: true }
runs:
  using: composite
  steps:
    - shell: bash
      env:
        PATTERN: ${{ inputs.name || inputs.pattern }}
        FOLDER: ${{ inputs.path }}
      run: |
        mkdir -p "$FOLDER"
        find "$ARTIFACTS" -mindepth 2 -maxdepth 2 -path "$ARTIFACTS/$PATTERN/*" -exec cp -R -- {} "$FOLDER" \;
