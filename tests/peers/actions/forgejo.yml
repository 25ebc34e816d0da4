# A job of a Forgejo runner.
name: forgejo
on: push
permissions: {}
jobs:
  image:
    runs-on: ubuntu-latest
    env:
      QUORATE_TRUSTED_ROOT: trusted_root.json
      QUORATE_SIGNING_CONFIG: signing_config.json
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - id: image
        uses: ./.forgejo/actions/image
        with:
          flake-output: .#packages.x86_64-linux.app-image
          image-name: acme/app
          suffix: arch
          registry: ${{ vars.REGISTRY }}
          registry-username: ${{ vars.USERNAME }}
          registry-password: ${{ secrets.PASSWORD }}
          read-cache: true
          attic-endpoint: ${{ vars.ATTIC }}
          builder: ${{ vars.BUILDER }}
          key: ${{ vars.KEY }}
        env:
          ATTIC_TOKEN: ${{ secrets.ATTIC_TOKEN }}
          BUILDER_KEY: ${{ secrets.KEY_OF_GITHUB }}
      - run: echo "pushed $IMAGE"
        env:
          IMAGE: ${{ steps.image.outputs.image }}
