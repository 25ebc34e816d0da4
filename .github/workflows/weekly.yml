# Checks whose result can change without a commit, or that take too long for each commit. As in ci.yml, the variable
# RUN_TESTS turns them on.
name: weekly

on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:
    inputs:
      all-mutants:
        description: Run the mutation tests on the whole verifier, instead of the changes of the last week
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  advisories:
    if: vars.RUN_TESTS == 'true' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Known vulnerabilities of dependencies
        run: |
          python3 -m venv "$RUNNER_TEMP/deny"
          "$RUNNER_TEMP/deny/bin/pip" install --require-hashes --only-binary=:all: -r .ci/requirements.txt
          PATH="$RUNNER_TEMP/deny/bin:$PATH" cargo deny check advisories

  oldest-rust:
    if: vars.RUN_TESTS == 'true' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: The Rust version of Cargo.toml
        run: |
          version="$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)"
          rustup toolchain install "$version" --profile minimal
          rustup default "$version"
      - name: All code compiles, and the tests pass with new cases for the property tests
        run: |
          cargo check --locked --workspace --all-targets --all-features
          PROPTEST_RNG_SEED=$((1 + GITHUB_RUN_NUMBER)) cargo test --locked

  new-histories:
    if: vars.RUN_TESTS == 'true' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Rust
        run: |
          rustup toolchain install 1.100.1 --profile minimal --component clippy,rustfmt
          rustup default 1.100.1
      - name: A thousand seeds that no earlier run has played
        run: |
          first=$((100000 + 1000 * GITHUB_RUN_NUMBER))
          PROPTEST_RNG_SEED=$first HISTORY_SEEDS="$first..$((first + 1000))" bash .ci/run histories

  fuzz:
    if: vars.RUN_TESTS == 'true' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Nightly Rust and cargo-fuzz
        run: |
          rustup toolchain install nightly --profile minimal
          cargo +nightly install --locked cargo-fuzz@0.13.2
      - name: Each target for two minutes
        run: bash .ci/fuzz
      - if: failure()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: fuzz-findings
          path: fuzz/artifacts

  mutants:
    if: vars.RUN_TESTS == 'true' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        shard: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      # In a repository that is younger than a week, each line would be a change. That is a whole run, which needs a request.
      - name: The changes of the last week
        id: changes
        run: |
          base="$(git rev-list --max-count=1 --first-parent --before='1 week ago' HEAD)"
          git diff "${base:-HEAD}" HEAD -- 'crates/verify/src/*.rs' >"$RUNNER_TEMP/week.diff"
          if [ -s "$RUNNER_TEMP/week.diff" ]; then echo found=true >>"$GITHUB_OUTPUT"; fi
      - name: Rust and cargo-mutants
        if: inputs.all-mutants || steps.changes.outputs.found
        run: |
          rustup toolchain install 1.100.1 --profile minimal
          rustup default 1.100.1
          cargo install --locked cargo-mutants@27.1.0
      - name: A test notices each mutant
        if: inputs.all-mutants || steps.changes.outputs.found
        run: |
          selection=(--shard "$SHARD/16")
          if [ "$ALL_MUTANTS" != true ]; then selection+=(--in-diff "$RUNNER_TEMP/week.diff"); fi
          bash .ci/mutants --in-place "${selection[@]}"
        env:
          ALL_MUTANTS: ${{ inputs.all-mutants }}
          SHARD: ${{ matrix.shard }}
      - if: failure()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: mutants-${{ matrix.shard }}
          path: target/mutants.out
