name: Build Docker Image
on:
  push:
    branches: [main]

# A build can take the token of its job. Forgejo, and Gitea before 1.26, ignore this line: there, protect all branches and git tags.
permissions: { contents: read }

jobs:
  build:
    runs-on: nix
    outputs:
      built: ${{ steps.build.outputs.built }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - id: build
        uses: https://github.com/OWNER/quorate/.forgejo/actions/build@COMMIT
        with:
          flake-output: .#dojo-image
          attic-endpoint: ${{ vars.ATTIC_ENDPOINT }}
        env:
          ATTIC_TOKEN: ${{ secrets.ATTIC_TOKEN }}

  image:
    needs: build
    runs-on: quorate
    steps:
      # Keep this step first. If it fails, it can print a runner command of the build, and each earlier action still cleans up.
      - uses: actions/download-artifact@9bc31d5ccc31df68ecc42ccf4149144866c47d8a # v3.0.2
        with:
          name: build
          path: ${{ runner.temp }}/quorate-artifacts/build
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: https://github.com/OWNER/quorate/.forgejo/actions/image@COMMIT
        with:
          built: ${{ needs.build.outputs.built }}
          image-name: toph/dojo
          image-tag: git-${{ github.sha }}
          suffix: arch
          registry-password: ${{ secrets.REGISTRY_TOKEN }}
          builder: forge
        env:
          BUILDER_KEY: ${{ secrets.BUILDER_KEY }}
          QUORATE_TARGET: dojo-image

  release:
    needs: image
    runs-on: quorate
    env:
      CANDIDATE: git.toph.so/toph/dojo:git-${{ github.sha }}
      COMMIT: ${{ github.sha }}
      QUORATE_CREDS_ENV: LOGIN
      LOGIN: ${{ github.actor }}:${{ secrets.REGISTRY_TOKEN }}
    steps:
      # The checkout keeps its login, with which `promote` follows the policy of the default branch.
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: ${{ github.event.repository.default_branch }}
      - run: quorate assemble "$CANDIDATE" --from-tags "$CANDIDATE" --suffix amd64
      - run: quorate promote "$CANDIDATE" --tag main --expect-commit "$COMMIT" --wait 1h
        id: promote
