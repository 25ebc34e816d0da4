name: Download a build
description: >-
  Downloads an image that the `build` action uploaded in an earlier job of the run. The job that pushes and signs the
  image then runs no code from the commit.

inputs:
  keep:
    description: The name of the artifact, as in the input `keep` of the `build` action
    required: true
  built:
    description: >-
      The output `built` of the `build` action, passed as a job output. Separate the outputs of several jobs by spaces.
      Each of these jobs can replace the image, so leave out the builds of other platforms
    required: true
  name:
    description: The image to download, named by the last part of its flake output, such as `app-image`
    required: true

outputs:
  result:
    description: The path of the build's result, for the input `result` of the `attest` action
    value: ${{ runner.temp }}/quorate-build/result
  built-image:
    description: >-
      The path of the image, for `result` of `push-images` and `built-image` of `attest`. It differs from `result` only if
      that is a program, as with `streamLayeredImage`
    value: ${{ runner.temp }}/quorate-build/image
  store-root:
    description: >-
      The folder with the store paths of the image. `push-images` finds it. If you run `quorate push` yourself, pass it
      as `--store-root`, so that the build can name no other file of this job
    value: ${{ runner.temp }}/quorate-build

runs:
  using: composite
  steps:
    - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
      with:
        pattern: ${{ inputs.keep }}
        path: ${{ runner.temp }}/quorate-images
        merge-multiple: true
    - shell: bash
      env:
        BUILT: ${{ inputs.built }}
        NAME: ${{ inputs.name }}
        FOLDER: ${{ runner.temp }}/quorate-images
        PLACE: ${{ runner.temp }}/quorate-build
      run: bash "$GITHUB_ACTION_PATH/take.sh"
