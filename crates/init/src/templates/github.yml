# A push to __release_refs__ is built, signed, and released if quorate.toml approves it.
name: release images
on:
  push:
    branches: [__branch__]
    tags: #if has_git_tags
      - __trigger__ #if has_git_tags
  workflow_dispatch:
    inputs:
      release:
        description: After a withdrawal, the image tag of a valid release, such as __example_tag__. `latest` moves at once
        required: true
permissions: {}
jobs:
  images:
    if: github.event_name == 'push'
    # quorate.toml names this commit. Before you update it, add the new one to the builder's `identities`. #if has_pinned_signer
    uses: __images_workflow__
    permissions: { contents: read, packages: write, id-token: write }
    with:
      package-name: __package__
      build: __build__
      image-name: __name__
      namespace: __namespace__
      registry: __registry__
      systems: __runners__
      builder: __builder__
      key: 'env:BUILDER_KEY' #if has_key
      # Public logs would keep the name of a private repository. To accept this, add `transparency: rekor`. #if publishes_name
      only-public-source: true #if publishes_name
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
    if: success() || github.event_name == 'workflow_dispatch'
    uses: __release_workflow__
    permissions: { contents: read, packages: write }
    with:
      image-name: __name__
      namespace: __namespace__
      registry: __registry__
      policy: 'quorate.toml'
      trusted-root: 'trusted_root.json' #if has_trusted_root
      signing-config: 'signing_config.json' #if has_signing_config
      tag-with-ref: true #if build
      adopt: __adopt__
      wait: 2h # for the votes of other builders
      release: ${{ inputs.release }}
      quorate: '${{ needs.images.outputs.quorate }}'
    secrets: #if registry
      REGISTRY_USERNAME: ${{ secrets.REGISTRY_USERNAME }} #if registry
      REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }} #if registry
