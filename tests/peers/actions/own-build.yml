# A project that builds and pushes with docker/build-push-action. Two steps vote for each image. One job releases them.
name: own build
on: push
permissions: {}
jobs:
  build:
    runs-on: ubuntu-latest
    strategy:
      matrix:
        include:
          - { system: x86_64-linux, arch: amd64 }
          - { system: aarch64-linux, arch: arm64 }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      # Stand-in for docker/build-push-action. It pushes the image and sets the same outputs.
      - id: build
        env:
          SYSTEM: ${{ matrix.system }}
          REPOSITORY: ${{ vars.REGISTRY }}/acme/app
          TAG: git-${{ github.sha }}-${{ matrix.arch }}
          CONFIG: ${{ fromJSON(vars.CONFIGS)[matrix.arch] }}
        run: |
          quorate push "builds/$SYSTEM" "$REPOSITORY" --tag "$TAG" --digest-file digest
          echo "digest=$(cat digest)" >>"$GITHUB_OUTPUT"
          printf 'metadata<<END\n{\n  "buildx.build.ref": "a/b/c",\n  "containerimage.config.digest": "%s"\n}\nEND\n' \
            "$CONFIG" >>"$GITHUB_OUTPUT"
      - uses: ./.github/actions/setup
      - uses: ./.github/actions/attest
        with:
          image: ${{ vars.REGISTRY }}/acme/app@${{ steps.build.outputs.digest }}
          target: app
          system: ${{ matrix.system }}
          build-metadata: ${{ steps.build.outputs.metadata }}
          key: env:BUILDER_KEY
          trusted-root: trusted_root.json
          signing-config: signing_config.json
        env:
          BUILDER_KEY: ${{ secrets.KEY_OF_GITHUB }}
  release:
    needs: build
    uses: ./.github/workflows/release.yml
    with:
      image-name: app
      registry: ${{ vars.REGISTRY }}
      namespace: acme
      arch: amd64,arm64
      tags: latest
      adopt: ${{ vars.ADOPT }}
      dry-run: ${{ vars.DRY_RUN == 'yes' }}
      trusted-root: trusted_root.json
      wait: 1s
      runs-on: ubuntu-latest
