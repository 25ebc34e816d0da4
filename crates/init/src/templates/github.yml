# __event__ __release_refs__ is built, signed, and released if quorate.toml approves it.
name: release images
on:
  release: { types: [__release_types__] }
  push: #if has_push
    branches: [__branch__]
    tags: #if has_git_tags
      - __trigger__ #if has_git_tags
  # Promotes each version whose last vote came after its own run. #if has_late_votes
  # Turn this on when you set `quorum = 2`. It costs 240 runs a month. #if lacks_schedule
  # schedule: [{ cron: '17 */3 * * *' }] #if lacks_schedule
  schedule: [{ cron: '17 */3 * * *' }] #if has_schedule
  # On a git tag, this builds and releases it. Release bots need that, because their git tags start no workflow.
  workflow_dispatch:
    inputs:
      release:
        description: The image tag of a valid release, such as __example_tag__. The run fails unless `__latest_tag__` ends on it
        required: false
      roll-back:
        description: Move `__latest_tag__` back to that release, although a newer one is approved
        type: boolean
        default: false
permissions: {}
# While a scheduled run waits for a reviewer, no further runs pile up. #if has_late_votes
concurrency: ${{ github.event_name == 'schedule' && github.workflow_ref || format('{0} {1}', github.workflow_ref, github.run_id) }} #if has_late_votes
jobs:
  images:
    if: __is_build__
    # quorate.toml names this commit. Before you update it, add the new one to `identities`, and roll out the policy. #if has_pinned_signer
    uses: __images_workflow__
    permissions: { contents: read, packages: write, id-token: write }
    with:
      package-name: __package__
      build: __build__
      image-name: __name__
      namespace: __namespace__
      registry: __registry__
      commit-prefix: __variant_prefix__
      systems: __runners__
      builder: __builder__
      key: 'env:BUILDER_KEY' #if has_key
      transparency: __transparency__
      trusted-root: 'trusted_root.json' #if has_trusted_root
      signing-config: 'signing_config.json' #if has_signing_config
    secrets:
      # Optional read-only logins for the build: HOST=USER:PASSWORD, and the BuildKit secret `pull`. #if build
      # Optional read-only logins for private inputs and submodules: HOST=USER:PASSWORD. #if is_flake
      PULL_LOGIN: ${{ secrets.PULL_LOGIN }}
      PULL_SECRET: ${{ secrets.PULL_SECRET }} #if build
      builder-key: ${{ secrets.BUILDER_KEY }} #if has_key
      REGISTRY_USERNAME: ${{ secrets.REGISTRY_USERNAME }} #if registry
      REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }} #if registry
  release:
    needs: images
    if: success() || needs.images.result == 'skipped'
    uses: __release_workflow__
    permissions: { contents: read, packages: write }
    with:
      image-name: __name__
      namespace: __namespace__
      registry: __registry__
      commit-prefix: __variant_prefix__
      description: __description__
      trusted-root: 'trusted_root.json' #if has_trusted_root
      signing-config: 'signing_config.json' #if has_signing_config
      tag-with-ref: true #if build
      adopt: __adopt__
      wait: 2h # for the votes of other builders
      allow-pending: true #if allows_pending
      late-votes: false # the builds of a branch have no version #if has_no_versions
      late-votes: ${{ needs.images.result == 'skipped' && !inputs.release }} #if has_late_votes
      release: ${{ inputs.release }}
      roll-back: ${{ inputs.roll-back == true }}
      quorate: '${{ needs.images.outputs.quorate }}'
    secrets: #if registry
      REGISTRY_USERNAME: ${{ secrets.REGISTRY_USERNAME }} #if registry
      REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }} #if registry
