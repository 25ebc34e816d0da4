# The ways to install the program.
name: setup
on: push
permissions: {}
jobs:
  setup:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/setup
        with:
          path: ${{ vars.FOLDER }}
          build-with: ${{ vars.BUILD_WITH }}
          built: ${{ vars.BUILT }}
      - run: echo "found $(command -v quorate)"
  default:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: ./.github/actions/setup
