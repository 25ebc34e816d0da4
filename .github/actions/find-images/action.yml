name: Find the images of a flake
description: >-
  Lists the flake packages whose names end in `-image`, for a job matrix. Builds nothing. Needs `nix`, and the flake in
  the working directory.

inputs:
  systems:
    description: A JSON list of objects. Each object has a `system`, and may have more fields for the job matrix
    default: '[{"system": "x86_64-linux"}, {"system": "aarch64-linux"}]'

outputs:
  jobs:
    description: >-
      A JSON list with one entry for each system and image. Each entry has the fields from `systems`, the `package`, and
      `image`, which is the package name without `-image`
    value: ${{ steps.find.outputs.jobs }}
  builds:
    description: >-
      A JSON list of the entries in `systems` that have images. Each entry also has `outputs`, the flake outputs for the
      input `output` of the `build` action
    value: ${{ steps.find.outputs.builds }}
  images:
    description: A JSON list of all image names. `[]` if the flake has no images
    value: ${{ steps.find.outputs.images }}

runs:
  using: composite
  steps:
    - id: find
      shell: bash
      env:
        SYSTEMS: ${{ inputs.systems }}
      # The evaluation is impure, because the expression reads SYSTEMS.
      run: |
        find="$(cat "$GITHUB_ACTION_PATH/find.nix")"
        nix --extra-experimental-features 'nix-command flakes' \
            eval --impure --raw .#packages --apply "$find" | tee -a "$GITHUB_OUTPUT"
