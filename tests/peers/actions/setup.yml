# The ways to install the program.
name: setup
on: push
permissions: {}
jobs:
  setup:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
      - uses: ./.github/actions/setup
        with:
          path: ${{ vars.FOLDER }}
          build-with: ${{ vars.BUILD_WITH }}
          built: ${{ vars.BUILT }}
      - run: echo "found $(command -v quorate)"
  default:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
      - uses: ./.github/actions/setup
