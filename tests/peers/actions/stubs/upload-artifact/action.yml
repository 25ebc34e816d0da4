name: Stand-in for actions/upload-artifact
description: Copies into the folder $ARTIFACTS
inputs:
  name: { description: The artifact, required: true }
  path: { description: A folder, required: true }
  overwrite: { description: Whether one of that name is replaced, default: "false" }
runs:
  using: composite
  steps:
    - shell: bash
      env:
        NAME: ${{ inputs.name }}
        FOLDER: ${{ inputs.path }}
        OVERWRITE: ${{ inputs.overwrite }}
      run: |
        if [[ $OVERWRITE == true ]]; then rm -rf "${ARTIFACTS:?}/$NAME"; fi
        mkdir "$ARTIFACTS/$NAME"
        cp -R -- "$FOLDER"/* "$ARTIFACTS/$NAME"
