name: Stand-in for docker/metadata-action
description: Gives the labels that depend on the forge and on the time of the run, as the action does
inputs:
  images: { description: Not used, required: true }
outputs:
  version: { description: The git tag, value: "${{ github.ref_name }}" }
  labels: { description: The labels, value: "${{ steps.meta.outputs.labels }}" }
  annotations: { description: The labels as annotations of the manifest, value: "${{ steps.meta.outputs.annotations }}" }
runs:
  using: composite
  steps:
    - id: meta
      shell: bash
      env:
        DESCRIPTION: ${{ github.event.repository.description }}
      run: |
        values=("created=$(date -u +%FT%T.%3NZ)" "description=$DESCRIPTION" "revision=$GITHUB_SHA" "version=$GITHUB_REF_NAME")
        labels=("${values[@]/#/org.opencontainers.image.}")
        printf '%s\n' 'labels<<END' "${labels[@]}" END 'annotations<<END' "${labels[@]/#/manifest:}" END >>"$GITHUB_OUTPUT"
