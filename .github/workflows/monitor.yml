# Reports unexpected signatures in the name of a policy's builders. Call this workflow from a scheduled workflow in a
# repository of its own, as described in docs/guides/monitor.md.
name: monitor

on:
  workflow_call:
    inputs:
      policy:
        description: The policy file
        type: string
        default: quorate.toml
      record:
        description: The files in which operators record their own signatures, separated by commas
        type: string
        default: ""
      repository:
        description: The repositories of the policy's rules with `/*`, separated by commas
        type: string
        default: ""
      registry:
        description: The host that gets `REGISTRY_PASSWORD`. Required for that login if the policy has several registries
        type: string
        default: ""
      trusted-root:
        description: A Sigstore trusted root file to use instead of the public Sigstore instance
        type: string
        default: ""
      timeout:
        description: The time limit for reading new log entries, in seconds
        type: number
        default: 3600
      runs-on:
        description: The label of the runner
        type: string
        default: ubuntu-24.04
    secrets:
      REGISTRY_USERNAME:
        description: The user name for a registry other than ghcr.io
        required: false
      REGISTRY_PASSWORD:
        description: The password for `REGISTRY_USERNAME`. Use a read-only login
        required: false
    outputs:
      outcome:
        description: >-
          `clear`, `found` or `unread`. `unread` means that there is no finding, but the monitor could not read
          everything
        value: ${{ jobs.monitor.outputs.outcome }}

permissions: {}

jobs:
  monitor:
    name: monitor
    runs-on: ${{ inputs.runs-on }}
    permissions:
      contents: read
      packages: read # to read the attached votes
    # Each run continues from the state of the previous run.
    concurrency:
      group: quorate-monitor-${{ inputs.policy }}
      cancel-in-progress: false
    outputs:
      outcome: ${{ steps.monitor.outputs.outcome }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # Each job of the default branch can replace the cached program and state, so the repository must have no other jobs.
      - uses: $/.github/actions/setup
        with:
          cache: "true"
      # A run on the default branch never receives the cache of a pull request.
      - uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: quorate-monitor.json
          key: quorate-monitor-${{ inputs.policy }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: quorate-monitor-${{ inputs.policy }}-
      - id: monitor
        shell: bash
        env:
          GITHUB_TOKEN: ${{ github.token }}
          POLICY: ${{ inputs.policy }}
          RECORD: ${{ inputs.record }}
          REPOSITORY: ${{ inputs.repository }}
          REGISTRY: ${{ inputs.registry }}
          TRUSTED_ROOT: ${{ inputs.trusted-root }}
          TIMEOUT: ${{ inputs.timeout }}
          LOGIN: ${{ secrets.REGISTRY_PASSWORD && format('{0}:{1}', secrets.REGISTRY_USERNAME, secrets.REGISTRY_PASSWORD) }}
        run: >-
          quorate monitor
          --state=quorate-monitor.json
          "--policy=$POLICY"
          "--timeout=${TIMEOUT}s"
          ${RECORD:+"--signature-list=$RECORD"}
          ${REPOSITORY:+"--repository=$REPOSITORY"}
          ${TRUSTED_ROOT:+"--trusted-root=$TRUSTED_ROOT"}
          ${LOGIN:+"--creds-env=${REGISTRY:+$REGISTRY=}LOGIN"}
      # The state is also saved if a finding fails the job.
      - if: always() && hashFiles('quorate-monitor.json') != ''
        uses: actions/cache/save@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: quorate-monitor.json
          key: quorate-monitor-${{ inputs.policy }}-${{ github.run_id }}-${{ github.run_attempt }}
