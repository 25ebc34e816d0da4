on: { push: { tags: ['v*'] } }
permissions: { contents: read, packages: write }
env:
  GITHUB_TOKEN: ${{ github.token }}
  COMMIT: ${{ github.sha }}
jobs:
  build:
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v7
      - uses: cachix/install-nix-action@v32
      - uses: OWNER/quorate/.github/actions/setup@COMMIT
      - run: nix build .#app-image --out-link result-$ARCH
      - run: quorate push result-$ARCH ghcr.io/acme/app:git-$COMMIT-$ARCH
      - run: >-
          quorate attest ghcr.io/acme/app:git-$COMMIT-$ARCH --result result-$ARCH
          --target app-image --builder github --key env:BUILDER_KEY
        env:
          BUILDER_KEY: ${{ secrets.BUILDER_KEY }}
  release:
    needs: build
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
        with: { ref: main } # a release is never judged by its own policy
      - uses: OWNER/quorate/.github/actions/setup@COMMIT
      - run: quorate assemble ghcr.io/acme/app:git-$COMMIT
      - run: quorate promote ghcr.io/acme/app:git-$COMMIT --quorum 2 --wait 1h
