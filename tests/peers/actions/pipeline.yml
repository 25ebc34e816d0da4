# A typical release. `github` builds and votes in images.yml, and `garnix` votes on its own build. release.yml assembles
# and promotes the release. A deployment verifies it again.
name: pipeline
on: push
permissions: {}
jobs:
  images:
    uses: ./.github/workflows/images.yml
    with:
      package-name: app-image
      build: ${{ vars.BUILD }}
      image-name: app
      builder: github
      key: ${{ vars.KEY }}
      trusted-root: trusted_root.json
      signing-config: signing_config.json
      registry: ${{ vars.REGISTRY }}
      namespace: acme
      tags: ${{ vars.CANDIDATE }}
      runs-on: ${{ vars.SIGNER }}
      systems: >-
        [{"system": "x86_64-linux", "runs-on": "ubuntu-latest"},
        {"system": "aarch64-linux", "runs-on": "ubuntu-latest"}]
    secrets:
      builder-key: ${{ secrets.KEY_OF_GITHUB }}
  rebuild:
    needs: images
    runs-on: ubuntu-latest
    strategy:
      matrix:
        include:
          - { system: x86_64-linux, arch: amd64 }
          - { system: aarch64-linux, arch: arm64 }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/attest
        if: vars.REBUILT == 'yes'
        with:
          image: ${{ vars.REGISTRY }}/acme/app:${{ vars.CANDIDATE }}-${{ matrix.arch }}
          builder: garnix
          result: builds/${{ matrix.system }}
          system: ${{ matrix.system }}
          target: app-image
          key: env:BUILDER_KEY
          trusted-root: trusted_root.json
          signing-config: signing_config.json
        env:
          BUILDER_KEY: ${{ secrets.KEY_OF_GARNIX }}
  release:
    needs: [images, rebuild]
    uses: ./.github/workflows/release.yml
    with:
      image-name: app
      registry: ${{ vars.REGISTRY }}
      namespace: acme
      tags: latest,1.4.2
      trusted-root: trusted_root.json
      quorate: ${{ needs.images.outputs.quorate }}
      wait: 1s
      policy-ref: ${{ vars.POLICY_REF }}
      runs-on: ubuntu-latest
      page: ${{ vars.PAGE }}
      page-url: ${{ vars.PAGE_URL }}
      signing-config: signing_config.json
    secrets:
      record-key: ${{ secrets.RECORD_KEY }}
      release-token: ${{ secrets.RELEASE_TOKEN }}
  deploy:
    needs: release
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - id: verify
        uses: ./.github/actions/verify
        with:
          image: ${{ vars.REGISTRY }}/acme/app:1.4.2
          expect-commit: ${{ github.sha }}
          trusted-root: trusted_root.json
      - run: echo "may run $IMAGE, and the release is $RELEASED"
        env:
          IMAGE: ${{ steps.verify.outputs.image }}
          RELEASED: ${{ needs.release.outputs.image }}
