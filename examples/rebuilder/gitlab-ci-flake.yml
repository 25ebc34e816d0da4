# .gitlab-ci.yml of a project with a pipeline schedule, and the files `quorate` and `allowed_signers`.
# It rebuilds a flake, with a runner for each platform. So it also needs the program for arm64, as `quorate-arm64`.
# Give the variable VOTES_LOGIN (`user:password`) the environment scope `quorate`, so that `build` does not get it.
workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"

variables:
  IMAGE: ghcr.io/acme/app
  QUORATE_REBUILD_SOURCE: https://github.com/acme/app
  QUORATE_BUILDER: basement
  # The package that the project's CI builds.
  QUORATE_REBUILD_PACKAGE: image
  QUORATE_REBUILD_REF: refs/tags/*
  QUORATE_SIGNED_BY: allowed_signers
  QUORATE_VOTES_TO: registry.gitlab.com/home/votes

.with-login:
  image: docker.io/library/buildpack-deps:bookworm-scm
  # A default script could read the login and the identity token, and a build can write to a default cache.
  inherit: { default: [interruptible, retry, tags, timeout] }
  environment: { name: quorate, action: access }
  variables:
    QUORATE_CREDS_ENV: registry.gitlab.com=VOTES_LOGIN

.for-each-platform:
  parallel:
    matrix:
      - ARCH: [amd64, arm64]

plan:
  extends: .with-login
  script:
    # A refused release must not stop the other ones. The job `sign` reports it.
    - ./quorate rebuild "$IMAGE" --sign-only builds --work work.json --dry-run || test -s work.json
  artifacts: { paths: [work.json], expire_in: 1 day }

build:
  extends: .for-each-platform
  needs: [plan]
  tags: [saas-linux-small-$ARCH]
  image: docker.io/nixos/nix:2.34.8
  before_script:
    - if [ -n "${VOTES_LOGIN-}" ]; then echo 'give VOTES_LOGIN the environment scope quorate'; exit 1; fi
    - test "$(uname -m)" = x86_64 || mv quorate-arm64 quorate
  script:
    - mkdir builds
    - ./quorate rebuild "$IMAGE" --build-only builds --work work.json --platform "$ARCH"
  artifacts: { paths: [builds], when: always, expire_in: 1 day }

# Each archive gets a job of its own. In a shared folder, one archive could write through the links of another.
sign:
  extends: [.with-login, .for-each-platform]
  # With its job token, a build can upload any artifact. Its files would replace those of this checkout, and a dotenv report
  # would set variables of this job. So the job downloads the results itself.
  needs: [{ job: build, artifacts: false }]
  when: always
  id_tokens:
    SIGSTORE_ID_TOKEN: { aud: sigstore }
  variables:
    GIT_STRATEGY: clone
  before_script:
    - apt-get update && apt-get install -y jq unzip
  script:
    - |
      call_api() { curl --fail --silent --show-error --header "JOB-TOKEN: $CI_JOB_TOKEN" "$CI_API_V4_URL/$1"; }
      download="$(mktemp -d)"
      call_api "projects/$CI_PROJECT_ID/pipelines/$CI_PIPELINE_ID/jobs" >"$download/jobs.json"
      job="$(jq --arg name "build: [$ARCH]" '.[] | select(.name == $name) | .id' "$download/jobs.json")"
      call_api "jobs/$job/artifacts" >"$download/artifacts.zip"
      # The build chooses the bytes of the artifact, and the messages of unzip repeat some.
      if ! unzip -q "$download/artifacts.zip" 'builds/*' -d "$download" >/dev/null 2>&1; then
        echo 'error: the artifact of the build has no results, or cannot be unpacked' >&2
        exit 1
      fi
      ./quorate rebuild "$IMAGE" --sign-only "$download/builds" --platform "$ARCH"
