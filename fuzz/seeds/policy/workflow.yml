on:
  push:
    tags: ["v*"]
env:
  IMAGE: ghcr.io/${{ github.repository }}
jobs:
  image:
    strategy:
      matrix:
        system: [x86_64-linux, aarch64-linux]
    steps:
      - run: |
          nix build ".#packages.${{ matrix.system }}.image"
          skopeo copy docker-archive:result "docker://$IMAGE:${GITHUB_REF_NAME#v}"
      - uses: docker/build-push-action@v6
        with:
          push: true
          platforms: linux/amd64,linux/arm64
          tags: ${{ env.IMAGE }}:latest
