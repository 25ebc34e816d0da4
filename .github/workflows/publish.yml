name: publish

# Builds a version tag, releases its image with quorate, and then publishes the archives and packages.
# It needs no secret, so it also runs in a public copy of the source.
on:
  push:
    tags: ["v*"]

permissions: {}

# Releases run one at a time, and are never cancelled.
concurrency:
  group: publish
  cancel-in-progress: false
  queue: max

env:
  # The version that ci.yml tests.
  RUST_VERSION: 1.100.1

jobs:
  # Builds the program that signs and promotes: the last finished release. This job cannot write to the repository.
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
    outputs:
      # Every job of the run can replace an artifact, but not an output of another job.
      sha256: ${{ steps.gate.outputs.sha256 }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # with the tags
          persist-credentials: false
      - name: Install Rust
        run: |
          rustup toolchain install "$RUST_VERSION" --profile minimal
          rustup default "$RUST_VERSION"
      - id: gate
        name: Build the last finished release
        run: |
          .ci/publish gate gate
          echo "sha256=$(sha256sum gate/bin/quorate | cut -d' ' -f1)" >>"$GITHUB_OUTPUT"
        env:
          SELF_SIGNED_TAG: ${{ vars.SELF_SIGNED_TAG }}
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: gate
          path: gate/bin
          if-no-files-found: error
          retention-days: 7 # `promote` may wait for a review

  # The build scripts of dependencies run here, so this job has no write permission.
  build:
    strategy:
      matrix:
        include:
          - runner: ubuntu-24.04
            name: linux-amd64
            target: x86_64-unknown-linux-musl
          - runner: ubuntu-24.04-arm
            name: linux-arm64
            target: aarch64-unknown-linux-musl
          - runner: macos-26-intel
            name: macos-amd64
            target: x86_64-apple-darwin
          - runner: macos-15
            name: macos-arm64
            target: aarch64-apple-darwin
    runs-on: ${{ matrix.runner }}
    # A failed build uploads nothing, and the release then has no files for that target.
    continue-on-error: ${{ startsWith(matrix.name, 'macos-') }}
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Install Rust
        run: |
          rustup toolchain install "$RUST_VERSION" --profile minimal --target "$TARGET"
          rustup default "$RUST_VERSION"
        env:
          TARGET: ${{ matrix.target }}
      - if: runner.os == 'Linux'
        name: Install musl
        run: |
          sudo apt-get update -qq
          sudo apt-get install -y -qq --no-install-recommends musl-tools
      - name: Build the archive
        run: .ci/dist archive dist
        # This limit fails the job. The limit of the job would cancel it, which `continue-on-error` does not cover.
        timeout-minutes: 60
      - if: runner.os == 'Linux'
        name: Build the image
        run: .ci/dist image "dist/quorate-$(uname -m)" "$ARCH" "dist/image-$ARCH"
        env:
          ARCH: ${{ runner.arch == 'X64' && 'amd64' || 'arm64' }}
      - if: matrix.name == 'linux-amd64'
        name: Build the empty release page
        run: |
          sudo apt-get install -y -qq --no-install-recommends clang llvm
          rustup target add wasm32-wasip1
          .ci/page build "dist/quorate-$GITHUB_REF_NAME-page.html"
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: dist-${{ matrix.name }}
          path: dist
          if-no-files-found: error
          retention-days: 7

  # Runs no code of dependencies. It starts after all jobs that run such code, because they could replace its artifact.
  packages:
    needs: [build, gate]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          pattern: dist-*
          merge-multiple: true
          path: dist
      - name: Create wheels, npm packages, Debian packages and checksums
        run: .ci/dist packages dist
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: release
          path: dist
          if-no-files-found: error
          retention-days: 7

  candidate:
    needs: [packages, gate]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
      # For the certificate that identifies the builder `github` of .ci/release.toml.
      id-token: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: release
          path: dist
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: gate
          path: gate
      # The policy comes from the default branch, so that a release cannot change its own policy.
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: ${{ github.event.repository.default_branch }}
          path: policy
          persist-credentials: false
      - name: Push, assemble, attest
        run: |
          echo "$SHA256  gate/quorate" | sha256sum --check
          chmod +x gate/quorate
          PATH="$PWD/gate:$PATH" .ci/publish candidate dist
        env:
          GITHUB_TOKEN: ${{ github.token }}
          POLICY: policy/.ci/release.toml
          SHA256: ${{ needs.gate.outputs.sha256 }}

  promote:
    needs: [candidate, gate]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: gate
          path: gate
      # The policy comes from the default branch, so that a release cannot change its own policy.
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: ${{ github.event.repository.default_branch }}
          path: policy
          persist-credentials: false
      - name: Promote
        run: |
          echo "$SHA256  gate/quorate" | sha256sum --check
          chmod +x gate/quorate
          PATH="$PWD/gate:$PATH" .ci/publish promote
        env:
          GITHUB_TOKEN: ${{ github.token }}
          POLICY: policy/.ci/release.toml
          SHA256: ${{ needs.gate.outputs.sha256 }}

  # A repeated job finishes the work. It has the same files, because `promote` has released their checksums.
  archives:
    needs: promote
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: release
          path: dist
      - name: Create the release on GitHub
        run: |
          (cd dist && sha256sum --check SHA256SUMS ./*.sha256)
          case $GITHUB_REF_NAME in *-*) prerelease=true ;; *) prerelease=false ;; esac
          files=(dist/*.tar.gz dist/*.sha256 dist/*.{whl,tgz,deb,html} dist/SHA256SUMS)
          release() { gh release "$1" "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" "${@:2}"; }
          if ! is_draft="$(release view --json isDraft --jq .isDraft)"; then
            release create "${files[@]}" --verify-tag --generate-notes --prerelease="$prerelease"
          elif [ "$is_draft" = true ]; then
            # An earlier job was stopped during the upload.
            release upload "${files[@]}" --clobber
            release edit --draft=false
          fi
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Push a tag whose CI jobs download these programs
        run: |
          .ci/dist pin "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME" dist/SHA256SUMS
          # With a fixed time, a repeated job pushes the same commit.
          GIT_COMMITTER_DATE="$(git log -1 --format=%cI)"
          export GIT_COMMITTER_DATE GIT_AUTHOR_DATE="$GIT_COMMITTER_DATE"
          git -c "user.name=$GITHUB_ACTOR" -c "user.email=$GITHUB_ACTOR@users.noreply.github.com" \
            commit --all --message "Download the programs of $GITHUB_REF_NAME"
          gh auth setup-git
          git push origin "HEAD:refs/tags/ci-$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}

  # Uses tokens. Trusted publishing needs the identity of this workflow, with which a job could also vote.
  indexes:
    needs: archives
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: read
    # A condition cannot read secrets.
    env:
      HAS_PYPI_TOKEN: ${{ secrets.PYPI_TOKEN != '' }}
      HAS_NPM_TOKEN: ${{ secrets.NPM_TOKEN != '' }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: release
          path: dist
      - if: env.HAS_PYPI_TOKEN == 'true'
        name: Upload to PyPI
        run: pipx run twine upload --skip-existing dist/*.whl # zizmor: ignore[use-trusted-publishing]
        env:
          TWINE_PASSWORD: ${{ secrets.PYPI_TOKEN }}
      # npm bundles its dependencies, so this version pins all of its code.
      - if: env.HAS_NPM_TOKEN == 'true'
        name: Install an npm that can stage packages
        run: npm install --global --ignore-scripts npm@11.21.3 # zizmor: ignore[adhoc-packages]
      - if: env.HAS_NPM_TOKEN == 'true'
        name: Stage the packages on npm
        run: |
          echo "//registry.npmjs.org/:_authToken=$NPM_TOKEN" >.npmrc
          .ci/publish npm dist
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
