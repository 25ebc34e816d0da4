name: Stand-in for docker/login-action
description: The registry of the test needs no login
inputs:
  registry: { description: Not used, default: "" }
  username: { description: Not used, default: "" }
  password: { description: Not used, default: "" }
runs:
  using: composite
  steps:
    - shell: bash
      run: "true"
