# The end of a release job on Forgejo, or a job of its own on GitHub.
name: page
on: push
permissions: {}
jobs:
  release:
    runs-on: ubuntu-latest
    env:
      QUORATE_TRUSTED_ROOT: trusted_root.json
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/page
        with:
          image: ${{ vars.REGISTRY }}/acme/app:1.4.2
          page: empty.html
          token: ${{ secrets.RELEASE_TOKEN }}
