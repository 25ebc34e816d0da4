# .gitea/workflows/rebuild.yml of a repository with the files `quorate` and `allowed_signers`.
# It rebuilds a flake, with a runner for each platform. So it also needs the program for arm64, as `quorate-arm64`.
# All runners need bash, find, git, node, ssh-keygen and GNU tar.
# `linux-amd64` and `linux-arm64` also need Nix, and are other machines.
name: second builder
on:
  schedule:
    - cron: 7 * * * *
  workflow_dispatch:
# A build can take the token of its job. Forgejo, and Gitea before 1.26, ignore this line: there, protect all branches and git tags.
permissions: { contents: read }
env:
  IMAGE: ghcr.io/acme/app
  QUORATE_REBUILD_SOURCE: https://github.com/acme/app
  QUORATE_BUILDER: basement
  # The package that the project's CI builds.
  QUORATE_REBUILD_PACKAGE: image
  QUORATE_REBUILD_REF: refs/tags/*
  QUORATE_SIGNED_BY: allowed_signers
  QUORATE_VOTES_TO: git.example/home/votes
  QUORATE_REBUILD_STATE: state
jobs:
  plan:
    runs-on: quorate
    outputs:
      idle: ${{ steps.plan.outputs.idle }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      # A run is idle if the plan succeeds and has no work. A refused release must not stop the other ones, so the job
      # `sign` reports it.
      - id: plan
        run: |
          mkdir plan
          if ./quorate rebuild "$IMAGE" --sign-only builds --work plan/work.json --dry-run; then
            if grep -qF '"jobs":[]' plan/work.json; then echo idle=true >>"$GITHUB_OUTPUT"; fi
          fi
          test -s plan/work.json
        env:
          QUORATE_CREDS_ENV: git.example=LOGIN
          LOGIN: ${{ secrets.VOTES_LOGIN }}
      - uses: actions/upload-artifact@ff15f0306b3f739f7b6fd43fb5d26cd321bd4de5 # v3.2.1
        with: { name: plan, path: plan, retention-days: 1 }
  build:
    needs: plan
    if: needs.plan.outputs.idle != 'true'
    strategy:
      fail-fast: false
      matrix:
        include:
          - { arch: amd64, runner: linux-amd64 }
          - { arch: arm64, runner: linux-arm64 }
    runs-on: ${{ matrix.runner }}
    # Every job of the run can replace an artifact. So each platform has an output with the SHA-256 of its archive.
    outputs:
      amd64: ${{ matrix.arch == 'amd64' && steps.pack.outputs.sum || '' }}
      arm64: ${{ matrix.arch == 'arm64' && steps.pack.outputs.sum || '' }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/download-artifact@9bc31d5ccc31df68ecc42ccf4149144866c47d8a # v3.0.2
        with: { name: plan, path: plan }
      - run: test "$(uname -m)" = x86_64 || mv quorate-arm64 quorate
      - run: |
          unset ACTIONS_RUNTIME_TOKEN GITEA_TOKEN GITHUB_TOKEN
          exec ./quorate rebuild "$IMAGE" --build-only builds --work plan/work.json
        env:
          QUORATE_BUILD_PLATFORM: ${{ matrix.arch }}
      - id: pack
        if: always()
        run: |
          mkdir -p builds results && tar -cf results/builds.tar --hard-dereference -C builds .
          echo "sum=$(sha256sum <results/builds.tar)" >>"$GITHUB_OUTPUT"
      - if: always()
        uses: actions/upload-artifact@ff15f0306b3f739f7b6fd43fb5d26cd321bd4de5 # v3.2.1
        with: { name: "results-${{ matrix.arch }}", path: results, retention-days: 1 }
      # The runner cannot remove the read-only folders of a Nix store.
      - if: always()
        run: chmod -R u+w .
  sign:
    needs: [plan, build]
    if: always() && needs.plan.outputs.idle != 'true'
    # Each archive gets a job of its own. In a shared folder, one archive could write through the links of another.
    strategy:
      fail-fast: false
      matrix:
        arch: [amd64, arm64]
    runs-on: quorate
    steps:
      # Keep this step first. If it fails, it can print a runner command of the build, and each earlier action still cleans up.
      - uses: actions/download-artifact@9bc31d5ccc31df68ecc42ccf4149144866c47d8a # v3.0.2
        with: { name: "results-${{ matrix.arch }}", path: "${{ runner.temp }}/results" }
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - run: mkdir results && mv "$DOWNLOAD/builds.tar" results
        env:
          DOWNLOAD: ${{ runner.temp }}/results
      - run: |
          if [ "$(sha256sum <results/builds.tar)" != "$BUILT" ]; then
            cause='another job of this run replaced the artifact'
            [ -n "$BUILT" ] || cause='no hash has arrived, because a job `build` ended early. Run all jobs again'
            echo "error: cannot accept the archive of the build: $cause" >&2
            exit 1
          fi
        env:
          BUILT: ${{ needs.build.outputs[matrix.arch] }}
      # The build chooses the bytes of the archive. The messages of tar repeat some, and a runner obeys commands in a step's output.
      # A hard link can lead to a file of this job, and a crafted archive can hide one from the list.
      - shell: bash
        run: |
          hash tar find cut tr
          unpack() {
            others="$(tar -tvf results/builds.tar --numeric-owner | cut -c1 | tr -d 'dl\n-')" && [ -z "$others" ] || return
            mkdir builds && tar -xf results/builds.tar -C builds --no-same-owner || return
            others="$(find builds ! -type d \( -links +1 -o ! -type f ! -type l \))" && [ -z "$others" ]
          }
          if ! unpack >/dev/null 2>&1; then
            echo 'error: the archive of the build cannot be unpacked, or has a hard link or a special file' >&2
            exit 1
          fi
      - run: ./quorate rebuild "$IMAGE" --sign-only builds --key env:BUILDER_KEY
        env:
          QUORATE_CREDS_ENV: git.example=LOGIN
          LOGIN: ${{ secrets.VOTES_LOGIN }}
          BUILDER_KEY: ${{ secrets.BUILDER_KEY }}
          QUORATE_BUILD_PLATFORM: ${{ matrix.arch }}
