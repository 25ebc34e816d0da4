name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      # The version is pinned, because a newer version may have more lints.
      - name: Rust
        run: |
          rustup toolchain install 1.95.0 --profile minimal --component clippy,rustfmt
          rustup default 1.95.0
      # The sandboxes of bubblewrap and Nix need user namespaces.
      - name: User namespaces
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: Tests and lints
        run: bash .ci/run
        env:
          # The conformance vectors are not in the repository. See tests/peers/README.md.
          QUORATE_VECTORS: ""
          # Go downloads the toolchain version that tests/peers/tools requires.
          GOTOOLCHAIN: auto

  separate:
    strategy:
      fail-fast: false
      matrix:
        stage: [kubernetes, static, arm64]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          persist-credentials: false
      - name: Rust
        run: |
          rustup toolchain install 1.95.0 --profile minimal
          rustup default 1.95.0
      # The tests run containerd in a user namespace instead of as root.
      - name: User namespaces
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: A stage with a long build
        run: bash .ci/run "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
          GOTOOLCHAIN: auto
