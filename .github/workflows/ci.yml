# A published copy of the source only runs these jobs if it sets the variable RUN_TESTS, or for a pull request from a fork.
name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  gate:
    if: vars.RUN_TESTS == 'true' || github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name != github.repository
    name: ${{ matrix.group }}
    strategy:
      fail-fast: false
      matrix:
        group: [default, clocks, histories, peers, forge, dockerfiles, services, cluster, page, packages, contract, static, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    env:
      # Incremental builds and debug information would only fill the cache and the disk.
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "0"
      # Go downloads the toolchain version that tests/peers/tools requires.
      GOTOOLCHAIN: auto
      CACHED_FOLDERS: |
        ~/.cache/quorate-ci/made
        ~/.cargo/registry/cache
        ~/.cargo/registry/index
        target
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # The version is pinned, because a newer version may have more lints. publish.yml has it too.
      - name: Rust
        run: |
          rustup toolchain install 1.100.1 --profile minimal --component clippy,rustfmt
          rustup default 1.100.1
      # The sandboxes of bubblewrap and Nix, and containerd without root, need user namespaces.
      - name: User namespaces
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: The public conformance cases
        if: matrix.group == 'default'
        run: |
          cd "$RUNNER_TEMP"
          git clone --quiet https://github.com/sigstore/sigstore-conformance
          git -C sigstore-conformance checkout --quiet --detach a73de49
          mkdir vectors
          mv sigstore-conformance/test/assets/bundle-verify vectors/sigstore-conformance
          echo "QUORATE_VECTORS=$PWD/vectors" >>"$GITHUB_ENV"
      # The gate notices by itself which of the restored tools are outdated.
      - name: Tools and compiled crates
        id: cache
        uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: ${{ env.CACHED_FOLDERS }}
          key: gate-${{ matrix.group }}-${{ hashFiles('Cargo.lock', '.ci/**', '.github/workflows/ci.yml', 'tests/peers/**/go.sum', 'tests/peers/*/requirements.txt', '**/package-lock.json') }}
          restore-keys: gate-${{ matrix.group }}-
      # The groups `dockerfiles` and `services` use the runner's `sudo` for the tests that need root.
      - name: Tests and lints
        timeout-minutes: 60
        run: bash .ci/run "$GROUP"
        env:
          GROUP: ${{ matrix.group }}
      # Each commit compiles our own crates again, and the cache of a repository is limited.
      - name: Keep only dependencies
        if: ${{ !cancelled() }}
        run: if [ -d target ]; then find target -maxdepth 4 -name '*quorate*' -prune -exec rm -r {} +; fi
      # A group that runs out of time continues from its tools in the next run. A cache cannot be replaced, so a failed run
      # gets a key of its own.
      - name: Save the tools and compiled crates
        if: ${{ !cancelled() && steps.cache.outputs.cache-hit != 'true' }}
        uses: actions/cache/save@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: ${{ env.CACHED_FOLDERS }}
          key: ${{ steps.cache.outputs.cache-primary-key }}${{ job.status != 'success' && format('-{0}-{1}', github.run_id, github.run_attempt) || '' }}

  # The group `macos` only checks the types. A release does not fail if the program does not build for macOS.
  macos:
    if: vars.RUN_TESTS == 'true' || github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name != github.repository
    name: tests on macOS
    runs-on: macos-15
    timeout-minutes: 90
    env:
      CARGO_INCREMENTAL: "0"
      CARGO_PROFILE_DEV_DEBUG: "0"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Rust
        run: |
          rustup toolchain install stable --profile minimal --target x86_64-apple-darwin
          rustup default stable
      - name: The program compiles for Intel processors too
        run: cargo build --locked --bin quorate --target x86_64-apple-darwin
      # A terminal has this limit of open files.
      - name: The commands of the README
        run: |
          ulimit -Sn 256
          cargo quickstart
          cargo test --locked --no-fail-fast

  # The gate cannot fetch nixpkgs, so it uses stand-ins.
  flakes:
    if: vars.RUN_TESTS == 'true' || github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name != github.repository
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: cachix/install-nix-action@f0447bf06aa65bf41cbcb8dc59be1676534b620c # v32.1.1
      - name: The flake and the examples, with the locked inputs
        run: .ci/flakes
