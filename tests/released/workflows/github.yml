# A push to the tags `v*` is built, signed, and released if quorate.toml approves it.
name: release images
on:
  push:
    tags:
      - v*
  # Promotes each version whose last vote came after its own run.
  # Turn this on when you set `quorum = 2`. It costs 240 runs a month.
  # schedule: [{ cron: '17 */3 * * *' }]
  # On a git tag, this builds and releases it. Release bots need that, because their git tags start no workflow.
  workflow_dispatch:
    inputs:
      release:
        description: Only after a withdrawal, the image tag of a valid release, such as 1.4.1. `latest` moves at once
        required: false
permissions: {}
# While a scheduled run waits for a reviewer, no further runs pile up.
concurrency: ${{ github.event_name == 'schedule' && github.workflow_ref || format('{0} {1}', github.workflow_ref, github.run_id) }}
jobs:
  images:
    if: github.event_name == 'push' || !inputs.release && startsWith(github.ref, 'refs/tags/')
    uses: ./.github/workflows/quorate-images.yml
    permissions: { contents: read, packages: write, id-token: write }
    with:
      package-name: 'app'
      build: 'cp builds/x86_64-linux "$RESULT"'
      image-name: 'app'
      namespace: 'acme'
      registry: 'registry.example'
      systems: '[{"system": "x86_64-linux", "runs-on": "ubuntu-24.04"}]'
      builder: 'github'
      key: 'env:BUILDER_KEY'
      trusted-root: 'trusted_root.json'
      signing-config: 'signing_config.json'
    secrets:
      # Optional read-only logins for the build: HOST=USER:PASSWORD, and the BuildKit secret `pull`.
      PULL_LOGIN: ${{ secrets.PULL_LOGIN }}
      PULL_SECRET: ${{ secrets.PULL_SECRET }}
      builder-key: ${{ secrets.BUILDER_KEY }}
      REGISTRY_USERNAME: ${{ secrets.REGISTRY_USERNAME }}
      REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
  release:
    needs: images
    if: success() || needs.images.result == 'skipped'
    uses: ./.github/workflows/quorate-release.yml
    permissions: { contents: read, packages: write }
    with:
      image-name: 'app'
      namespace: 'acme'
      registry: 'registry.example'
      description: '${{ github.event.repository.description }}'
      policy: 'quorate.toml'
      trusted-root: 'trusted_root.json'
      signing-config: 'signing_config.json'
      tag-with-ref: true
      wait: 2h # for the votes of other builders
      late-votes: ${{ needs.images.result == 'skipped' && !inputs.release }}
      release: ${{ inputs.release }}
      quorate: '${{ needs.images.outputs.quorate }}'
    secrets:
      REGISTRY_USERNAME: ${{ secrets.REGISTRY_USERNAME }}
      REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
