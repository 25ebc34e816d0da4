# .github/workflows/rebuild.yml of a repository with the files `quorate` and `allowed_signers`.
name: second builder
on:
  schedule:
    - cron: 7,37 * * * *
  workflow_dispatch:
concurrency: rebuild
permissions: {}
env:
  IMAGE: registry.gitlab.com/acme/app
  QUORATE_REBUILD_SOURCE: https://gitlab.com/acme/app
  QUORATE_BUILDER: basement
  QUORATE_REBUILD_REF: refs/tags/*
  QUORATE_SIGNED_BY: allowed_signers
  QUORATE_VOTES_TO: ghcr.io/home/votes
jobs:
  plan:
    runs-on: ubuntu-24.04
    permissions: { contents: read, packages: read }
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
          GITHUB_TOKEN: ${{ github.token }}
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with: { name: plan, path: plan, retention-days: 1 }
  build:
    needs: plan
    if: needs.plan.outputs.idle != 'true'
    runs-on: ubuntu-24.04
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with: { name: plan, path: plan }
      # The runner is logged in to Docker Hub, and `--build-only` refuses each login for the registry of the image.
      - run: docker logout
      - run: ./quorate rebuild "$IMAGE" --build-only builds --work plan/work.json --build 'sh ./build-image'
      - if: always()
        run: mkdir -p builds results && tar -cf results/builds.tar --hard-dereference -C builds .
      - if: always()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with: { name: results, path: results, retention-days: 1 }
  sign:
    needs: [plan, build]
    if: always() && needs.plan.outputs.idle != 'true'
    runs-on: ubuntu-24.04
    permissions: { contents: read, packages: write, id-token: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with: { name: results, path: results }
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
      - run: ./quorate rebuild "$IMAGE" --sign-only builds
        env:
          GITHUB_TOKEN: ${{ github.token }}
