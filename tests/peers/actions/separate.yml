# Jobs of a Forgejo runner, for a project without a flake.
name: separate
on: push
permissions: {}
jobs:
  build:
    runs-on: ubuntu-latest
    outputs:
      built: ${{ steps.build.outputs.built }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - id: build
        if: vars.WHERE == 'build'
        uses: ./.forgejo/actions/build
        with:
          build: ${{ vars.BUILD }}
  image:
    needs: build
    runs-on: ubuntu-latest
    env:
      QUORATE_TRUSTED_ROOT: trusted_root.json
      QUORATE_SIGNING_CONFIG: signing_config.json
    steps:
      - if: vars.WHERE == 'build' && vars.DOWNLOADS != 'no'
        uses: actions/download-artifact@9bc31d5ccc31df68ecc42ccf4149144866c47d8a # v3.0.2
        with:
          name: build
          path: ${{ runner.temp }}/quorate-artifacts/build
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.forgejo/actions/image
        with:
          built: ${{ needs.build.outputs.built }}
          build: ${{ vars.WHERE == 'image' && vars.BUILD || '' }}
          image-name: acme/app
          system: ${{ vars.SYSTEM }}
          suffix: arch
          registry: ${{ vars.REGISTRY }}
          registry-username: ci
          registry-password: ${{ secrets.PASSWORD }}
          builder: github
        env:
          BUILDER_KEY: ${{ secrets.KEY_OF_GITHUB }}
