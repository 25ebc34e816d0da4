name: upload-artifact
description: Stand-in for actions/upload-artifact v3, with its library. The file `library` has the path of that package.
inputs:
  name: { description: The name of the artifact, required: true }
  path: { description: A folder with files, required: true }
  if-no-files-found: { description: Ignored, default: error }
  retention-days: { description: Ignored, default: "1" }
runs:
  using: composite
  steps:
    - shell: bash
      env:
        NAME: ${{ inputs.name }}
        FOLDER: ${{ inputs.path }}
      run: |
        node --eval 'const [library, name, folder, ...files] = process.argv.slice(1);
          require(library).create().uploadArtifact(name, files, folder, { continueOnError: false })
            .then((sent) => process.exit(sent.failedItems.length))' \
          "$(cat "$GITHUB_ACTION_PATH/library")" "$NAME" "$FOLDER" "$FOLDER"/*
