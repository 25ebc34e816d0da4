# A flake whose images the workflow does not list. images.yml finds and builds all of them. Then one job runs per image.
name: found
on: push
permissions: {}
jobs:
  images:
    uses: ./.github/workflows/images.yml
    with:
      builder: github
      key: env:BUILDER_KEY
      trusted-root: trusted_root.json
      signing-config: signing_config.json
      registry: ${{ vars.REGISTRY }}
      namespace: acme
      github-cache: ${{ vars.KEPT == 'yes' }}
      systems: >-
        [{"system": "x86_64-linux", "runs-on": "ubuntu-latest"},
        {"system": "aarch64-linux", "runs-on": "ubuntu-latest"}]
    secrets:
      builder-key: ${{ secrets.KEY_OF_GITHUB }}
  release:
    needs: images
    if: needs.images.outputs.images != '[]'
    runs-on: ubuntu-latest
    strategy:
      matrix:
        image: ${{ fromJSON(needs.images.outputs.images) }}
    steps:
      - run: echo "releases $IMAGE"
        env:
          IMAGE: ${{ matrix.image }}
