# A build inside a promoted seed image.
name: seeded
on: push
permissions: {}
jobs:
  build:
    uses: ./.github/workflows/build-in-seed.yml
    with:
      seed: ${{ vars.REGISTRY }}/acme/app:${{ vars.SEED || 'latest' }}
      run: ${{ vars.RUN }}
      keep: out
      trusted-root: trusted_root.json
      runs-on: ubuntu-latest
    secrets:
      REGISTRY_USERNAME: ci
      REGISTRY_PASSWORD: ${{ secrets.PASSWORD }}
