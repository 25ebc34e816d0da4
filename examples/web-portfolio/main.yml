name: Build and Deploy
on: { push: { branches: ["master"] } }
permissions: {}

jobs:
  image:
    permissions: { contents: read, packages: write, id-token: write }
    uses: OWNER/quorate/.github/workflows/images.yml@COMMIT
    with:
      package-name: containerImage
      image-name: web-portfolio
      namespace: cottand
      builder: github

  release:
    needs: image
    permissions: { contents: read, packages: write }
    uses: OWNER/quorate/.github/workflows/release.yml@COMMIT
    with:
      image-name: web-portfolio
      namespace: cottand
      tags: latest
      quorate: ${{ needs.image.outputs.quorate }}
