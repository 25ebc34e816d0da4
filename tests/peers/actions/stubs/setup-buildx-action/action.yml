name: Stand-in for docker/setup-buildx-action
description: Saves the options of the driver. The stand-in for docker/build-push-action starts BuildKit with them
inputs:
  driver-opts: { description: "`image=` and `env.NAME=`, one on each line", default: "" }
runs:
  using: composite
  steps:
    - shell: bash
      env:
        DRIVER_OPTS: ${{ inputs.driver-opts }}
      run: echo "$DRIVER_OPTS" >"$RUNNER_TEMP/driver-opts"
