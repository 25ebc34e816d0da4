name: download-artifact
description: Stand-in for actions/download-artifact v3, with its library. The file `library` has the path of that package.
inputs:
  name: { description: The name of the artifact, required: true }
  path: { description: The folder for its files, required: true }
runs:
  using: composite
  steps:
    - shell: bash
      env:
        NAME: ${{ inputs.name }}
        FOLDER: ${{ inputs.path }}
      run: |
        node --eval 'const [library, name, folder] = process.argv.slice(1);
          require(library).create().downloadArtifact(name, folder)' \
          "$(cat "$GITHUB_ACTION_PATH/library")" "$NAME" "$FOLDER"
