name: nix
on:
  push: { branches: [main] }
permissions: {}

jobs:
  # Every package of the flake whose name ends in `-image`.
  images:
    permissions: { contents: read, packages: write, id-token: write }
    uses: OWNER/quorate/.github/workflows/images.yml@COMMIT
    with:
      namespace: cavinsresearch
      builder: github

  release:
    needs: images
    if: needs.images.outputs.images != '[]'
    permissions: { contents: read, packages: write }
    strategy:
      fail-fast: false
      matrix:
        image: ${{ fromJSON(needs.images.outputs.images) }}
    uses: OWNER/quorate/.github/workflows/release.yml@COMMIT
    with:
      image-name: ${{ matrix.image }}
      namespace: cavinsresearch
      tags: latest
      quorate: ${{ needs.images.outputs.quorate }}
