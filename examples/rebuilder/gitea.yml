# .gitea/workflows/rebuild.yml of a repository with the files `quorate` and `allowed_signers`.
# Both runners need bash, find, git, node, ssh-keygen and GNU tar.
# `linux-amd64` also needs Docker or BuildKit, and is another machine.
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
    runs-on: linux-amd64
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/download-artifact@9bc31d5ccc31df68ecc42ccf4149144866c47d8a # v3.0.2
        with: { name: plan, path: plan }
      - run: |
          unset ACTIONS_RUNTIME_TOKEN GITEA_TOKEN GITHUB_TOKEN
          exec ./quorate rebuild "$IMAGE" --build-only builds --work plan/work.json --build 'sh ./build-image'
      - if: always()
        run: mkdir -p builds results && tar -cf results/builds.tar --hard-dereference -C builds .
      - if: always()
        uses: actions/upload-artifact@ff15f0306b3f739f7b6fd43fb5d26cd321bd4de5 # v3.2.1
        with: { name: results, path: results, retention-days: 1 }
  sign:
    needs: [plan, build]
    if: always() && needs.plan.outputs.idle != 'true'
    runs-on: quorate
    steps:
      # Keep this step first. If it fails, it can print a runner command of the build, and each earlier action still cleans up.
      - uses: actions/download-artifact@9bc31d5ccc31df68ecc42ccf4149144866c47d8a # v3.0.2
        with: { name: results, path: "${{ runner.temp }}/results" }
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - run: mkdir results && mv "$DOWNLOAD/builds.tar" results
        env:
          DOWNLOAD: ${{ runner.temp }}/results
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
