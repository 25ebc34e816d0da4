# .gitlab-ci.yml of a project with a pipeline schedule, and the files `quorate` and `allowed_signers`.
# Give the variable VOTES_LOGIN (`user:password`) the environment scope `quorate`, so that `build` does not get it.
workflow:
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"

variables:
  IMAGE: ghcr.io/acme/app
  QUORATE_REBUILD_SOURCE: https://github.com/acme/app
  QUORATE_BUILDER: basement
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

plan:
  extends: .with-login
  script:
    # A refused release must not stop the other ones. The job `sign` reports it.
    - ./quorate rebuild "$IMAGE" --sign-only builds --work work.json --dry-run || test -s work.json
  artifacts: { paths: [work.json], expire_in: 1 day }

build:
  needs: [plan]
  image: { name: "docker.io/moby/buildkit:v0.35.1", entrypoint: [""] }
  before_script:
    - if [ -n "${VOTES_LOGIN-}" ]; then echo 'give VOTES_LOGIN the environment scope quorate'; exit 1; fi
    - apk add coreutils git git-lfs gnupg openssh-keygen
  script:
    - mkdir builds
    - ./quorate rebuild "$IMAGE" --build-only builds --work work.json --build 'sh ./build-image'
  artifacts: { paths: [builds], when: always, expire_in: 1 day }

sign:
  extends: .with-login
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
      call_api "jobs/$(jq '.[] | select(.name == "build") | .id' "$download/jobs.json")/artifacts" >"$download/artifacts.zip"
      # The build chooses the bytes of the artifact, and the messages of unzip repeat some.
      if ! unzip -q "$download/artifacts.zip" 'builds/*' -d "$download" >/dev/null 2>&1; then
        echo 'error: the artifact of the build has no results, or cannot be unpacked' >&2
        exit 1
      fi
      ./quorate rebuild "$IMAGE" --sign-only "$download/builds"
