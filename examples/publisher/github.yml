# .github/workflows/publish.yml of a private repository with the files `quorate` and `quorate.toml`, and the public keys of
# the builders. The project's CI must have no access to this repository.
name: publisher
on:
  schedule:
    - cron: 23 * * * *
    - cron: 53 4 * * 1
  workflow_dispatch:
concurrency: publish
permissions: {}
env:
  SOURCE: https://github.com/acme/app
  BUILD: ghcr.io/acme/app-build
  PUBLIC: ghcr.io/acme/app
  QUORATE_POLICY: quorate.toml
jobs:
  publish:
    runs-on: ubuntu-24.04
    timeout-minutes: 50
    permissions: { contents: read, packages: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - run: ./quorate publish "$BUILD" --to "$PUBLIC" --source "$SOURCE"
        env:
          GITHUB_TOKEN: ${{ github.token }}
          # The weekly run, and each run that you start by hand, has `--all`. Keep this time equal to the hourly `cron`.
          QUORATE_PUBLISH_ALL: ${{ github.event.schedule != '23 * * * *' }}
