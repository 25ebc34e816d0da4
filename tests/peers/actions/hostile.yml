# Passes each hostile text to every input of every action. Such texts can come from the name of a branch.
name: hostile
on: push
permissions: {}
jobs:
  actions:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        text: ${{ fromJSON(vars.TEXTS) }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - id: setup
        continue-on-error: true
        uses: ./.github/actions/setup
        with:
          path: ${{ matrix.text }}
          build-with: ${{ matrix.text }}
      - id: push
        continue-on-error: true
        uses: ./.github/actions/push-images
        with:
          result: builds/x86_64-linux
          registry: ${{ vars.REGISTRY }}
          namespace: acme
          image-name: app
          tags: ${{ matrix.text }}
      - id: name
        continue-on-error: true
        uses: ./.github/actions/push-images
        with:
          result: builds/x86_64-linux
          registry: ${{ vars.REGISTRY }}
          image-name: ${{ matrix.text }}
          namespace: ${{ matrix.text }}
          system: ${{ matrix.text }}
          registry-username: ${{ matrix.text }}
          registry-password: ${{ matrix.text }}
      # The build is a stand-in that accepts any output.
      - continue-on-error: true
        uses: ./.github/actions/build
        with:
          output: ${{ matrix.text }}
          cachix-name: ${{ matrix.text }}
          cache-name: ${{ matrix.text }}
          attic-endpoint: ${{ matrix.text }}
        env:
          ATTIC_TOKEN: ${{ matrix.text }}
      - id: artifact
        continue-on-error: true
        uses: ./.github/actions/prepare-image-artifact
        with:
          package-name: ${{ matrix.text }}
          image-name: ${{ matrix.text }}
          digest: ${{ matrix.text }}
      - id: assemble
        continue-on-error: true
        uses: ./.github/actions/assemble
        with:
          target: ${{ matrix.text }}
          from-tags: ${{ matrix.text }}
          arch: ${{ matrix.text }}
          digests: ${{ matrix.text }}
          descriptor: ${{ matrix.text }}
          plan: ${{ matrix.text }}
          tags: ${{ matrix.text }}
          platforms: ${{ matrix.text }}
          commit: ${{ matrix.text }}
          policy: ${{ matrix.text }}
      - id: attest
        continue-on-error: true
        uses: ./.github/actions/attest
        with:
          image: ${{ matrix.text }}
          builder: ${{ matrix.text }}
          result: ${{ matrix.text }}
          system: ${{ matrix.text }}
          target: ${{ matrix.text }}
          key: ${{ matrix.text }}
          bundle-out: ${{ matrix.text }}
          trusted-root: ${{ matrix.text }}
          signing-config: ${{ matrix.text }}
      - id: promote
        continue-on-error: true
        uses: ./.github/actions/promote
        with:
          image: ${{ vars.REGISTRY }}/acme/app:git-1
          tags: ${{ matrix.text }}
          policy: ${{ matrix.text }}
          policy-digest: ${{ matrix.text }}
          quorum: ${{ matrix.text }}
          expect-commit: ${{ matrix.text }}
          wait: ${{ matrix.text }}
          to: ${{ matrix.text }}
          trusted-root: ${{ matrix.text }}
      - id: verify
        continue-on-error: true
        uses: ./.github/actions/verify
        with:
          image: ${{ matrix.text }}
          report: ${{ matrix.text }}
          trusted-root: ${{ matrix.text }}
      - id: forgejo
        continue-on-error: true
        uses: ./.forgejo/actions/image
        with:
          flake-output: ${{ matrix.text }}
          image-name: ${{ matrix.text }}
          image-tag: ${{ matrix.text }}
          suffix: ${{ matrix.text }}
          registry: ${{ matrix.text }}
          registry-username: ${{ matrix.text }}
          registry-password: ${{ matrix.text }}
          cache-name: ${{ matrix.text }}
          attic-endpoint: ${{ matrix.text }}
          builder: ${{ matrix.text }}
          key: ${{ matrix.text }}
      - run: 'printf "%s" "$STEPS" >"$SEEN/$RANDOM$RANDOM.json"'
        env:
          STEPS: ${{ toJSON(steps) }}
