# The peers of the tests are not listed. tests/peers/README.md states results for their exact versions.
version: 2

updates:
  - package-ecosystem: cargo
    directories: [/, /fuzz]
    schedule:
      interval: weekly
    # The delay gives registries time to remove a malicious release.
    cooldown:
      default-days: 7
    groups:
      crates:
        patterns: ["*"]
    ignore:
      # A new version of a compressor may change the digests of images.
      - dependency-name: zlib-rs
      - dependency-name: zstd*

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/*]
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ["*"]
