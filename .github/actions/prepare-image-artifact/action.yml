name: Record a pushed image
description: >-
  Uploads the name and digest of a pushed image as an artifact, for the job that assembles the index. The artifact is a
  file with the lines `RUN_ATTR`, `IMAGE_NAME` and `IMAGE_DIGEST`. No shell evaluates this file.

inputs:
  package-name:
    description: The flake attribute that was built, such as `packages.x86_64-linux.app-image`
    required: true
  image-name:
    description: The last part of the repository name
    required: true
  digest:
    description: The digest of the pushed image, from the output of `push-images`
    required: true

outputs:
  artifact:
    description: The name of the artifact
    value: image-${{ inputs.image-name }}-${{ inputs.package-name }}

runs:
  using: composite
  steps:
    - shell: bash
      env:
        PACKAGE_NAME: ${{ inputs.package-name }}
        IMAGE_NAME: ${{ inputs.image-name }}
        DIGEST: ${{ inputs.digest }}
        FOLDER: ${{ runner.temp }}/image-artifact
      # The file name contains the digest, so that the files of several jobs fit into one folder.
      run: |
        [[ $DIGEST =~ ^sha256:[0-9a-f]{64}$ ]]
        rm -rf "$FOLDER"
        mkdir "$FOLDER"
        printf 'RUN_ATTR=#%s\nIMAGE_NAME=%s\nIMAGE_DIGEST=%s\n' \
            "$PACKAGE_NAME" "$IMAGE_NAME" "$DIGEST" >"$FOLDER/image-${DIGEST#sha256:}.env"
    - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
      with:
        name: image-${{ inputs.image-name }}-${{ inputs.package-name }}
        path: ${{ runner.temp }}/image-artifact
        if-no-files-found: error
        # A job can be repeated for this long.
        retention-days: 30
        # A job that runs again replaces its artifact.
        overwrite: true
