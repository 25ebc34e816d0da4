# A GitLab CI/CD component. It builds a candidate for each system, assembles the index, and moves the tags when the quorum
# is met. docs/guides/other-ci.md describes how to include it.
#
# The job `quorate:build` runs the code of the commit. The jobs after it have the environment `quorate`, so the builder's
# key can be a variable for this environment only. The variable PULL_LOGIN can have read-only logins for the build.
spec:
  inputs:
    job-image:
      description: >-
        A container image with bash, git, jq, curl or wget, unzip or Nix, and the tools of the build. If it has no `quorate`, or
        one that is older than this component, it needs curl
    compile-from:
      description: >-
        The source of `quorate`, as `HOST/OWNER/quorate@COMMIT`. cargo compiles it if the job image has no `quorate` or an
        older one, and this version of the component has no released program. A pipeline compiles it once for each kind of
        machine
      default: ""
    package-name:
      description: >-
        The flake package. The job builds `packages.<system>.<package-name>`. With `build`, the target of the votes. If
        empty, all packages whose names end in `-image` are built, each for a repository below `repository`
      default: ""
    build:
      description: >-
        For a project without a flake, a bash command that writes the image to `$RESULT`. It gets SYSTEM, and the time
        of the commit as SOURCE_DATE_EPOCH
      default: ""
    builder:
      description: The builder's name in the policy
    key:
      description: >-
        The builder's key, as `env:NAME`. The variable must have the environment scope `quorate`. If empty, the job
        signs with its ID token
      default: ""
    cachix-name:
      description: >-
        The name of a Cachix cache. With the variable CACHIX_AUTH_TOKEN or CACHIX_SIGNING_KEY, builds are uploaded to
        it. Only this builder may have write access to the cache, because its contents change the votes
      default: ""
    cache-name:
      description: The name of an Attic cache. It is used if the variable ATTIC_TOKEN is set
      default: ci
    attic-endpoint:
      description: The URL of the Attic server
      default: ""
    tags:
      description: The tags of the release, separated by commas. If empty, the tag rules of the policy apply
      default: ""
    repository:
      description: The repository of the image
      default: $CI_REGISTRY_IMAGE
    systems:
      description: The Nix systems to build for. Each needs a runner with the tag `nix-<system>`, which only builds
      type: array
      default: [x86_64-linux, aarch64-linux]
    policy:
      description: The policy, a file of the default branch
      default: quorate.toml
    policy-ref:
      description: >-
        Another branch that has the policy and the files that it names, or a full ref such as `refs/tags/policy`
      default: ""
    policy-digest:
      description: Accept only the policy with this SHA-256 digest. With `any`, only the variable QUORATE_POLICY_DIGEST applies
      default: any
    wait:
      description: The longest time to wait for missing votes
      default: 30m
    allow-pending:
      description: >-
        If a version still lacks the votes of other builders after `wait`, the pipeline succeeds and moves no tag. Later
        jobs with `dependencies: ["quorate:promote"]` then get an empty file `quorate-index`. Only set this together with a
        scheduled pipeline
      type: boolean
      default: false
    commit-prefix:
      description: The text before the commit in the tags of candidates. Each variant of an image needs its own
      default: git-
    description:
      description: One line for the annotation `org.opencontainers.image.description` of the index
      default: ""
    copy-to:
      description: >-
        A second repository, such as `docker.io/acme/app`. It gets each release with its votes and tags. The policy needs
        a rule for it, with the first repository in `names`
      default: ""
    adopt:
      description: >-
        Images from before the project used quorate, which tags such as `latest` may leave: `previous` for the release
        with the highest version tag, or digests, separated by commas
      default: ""
    commit-time:
      description: Writes the time of the commit into the index, as its creation time
      type: boolean
      default: true
    tag-with-ref:
      description: >-
        Whether the index also gets the tag `git-<commit>-<ref>`. With it, a second builder finds the image of each ref of
        a commit
      type: boolean
      default: false
    dry-run:
      description: Only reports the planned changes, and moves no tag
      type: boolean
      default: false
    page:
      description: >-
        The empty release page, a file of the default branch. The job `quorate:promote` fills it, and keeps it as the
        artifact `quorate-pages/NAME.html`
      default: ""
    record-key:
      description: >-
        The key that signs a record of the promotion, for cosign: `env:NAME` of a variable with the environment scope
        `quorate`. It must not be the key of a builder
      default: ""
    promote-if:
      description: >-
        The condition for pipelines that move tags. In a scheduled pipeline without `quorate:assemble`, `quorate:promote`
        releases the versions whose last vote was late. That needs `package-name`
      default: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
    build-stage:
      description: The stage of the builds
      default: build
    release-stage:
      description: The stage of the jobs that assemble and promote
      default: deploy
---
# Inputs are text: they go into variables that GitLab does not expand, and from there into arguments. The names of these
# variables begin with QUORATE_JOB, because a variable of the project with the same name would override the input.
quorate:build:
  stage: $[[ inputs.build-stage ]]
  image: $[[ inputs.job-image ]]
  tags: [nix-$QUORATE_JOB_SYSTEM]
  parallel:
    matrix:
      - QUORATE_JOB_SYSTEM: $[[ inputs.systems ]]
  variables:
    QUORATE_JOB_PACKAGE: { value: "$[[ inputs.package-name ]]", expand: false }
    QUORATE_JOB_BUILD: { value: "$[[ inputs.build ]]", expand: false }
    QUORATE_JOB_KEY: { value: "$[[ inputs.key ]]", expand: false }
    QUORATE_JOB_CACHIX: { value: "$[[ inputs.cachix-name ]]", expand: false }
    QUORATE_JOB_CACHE: { value: "$[[ inputs.cache-name ]]", expand: false }
    QUORATE_JOB_ATTIC: { value: "$[[ inputs.attic-endpoint ]]", expand: false }
    # The checkout then belongs to the user of the job image, who can reset its modes.
    FF_DISABLE_UMASK_FOR_DOCKER_EXECUTOR: "true"
    # Lists the image packages without building them.
    QUORATE_JOB_FIND:
      value: >-
        packages: builtins.concatStringsSep " " (map (name: ".#packages.SYSTEM.${name}") (builtins.filter
        (name: builtins.match ".+-image" name != null) (builtins.attrNames (packages.SYSTEM or { }))))
      expand: false
    QUORATE_JOB_SCRIPT:
      value: |
        # include .github/actions/build/build.sh
      expand: false
  script:
    - |
      # include templates/quorate/source/build.sh
  artifacts:
    paths: [quorate-builds]
    expire_in: 1 day

quorate:image:
  stage: $[[ inputs.build-stage ]]
  image: $[[ inputs.job-image ]]
  # This job signs, so it has no tag of a runner that builds.
  # With its job token, a build can upload any artifact, and write any cache. Their files would replace those of this
  # checkout, and a dotenv report would set variables of this job. So the job downloads the images itself.
  needs: [{ job: "quorate:build", artifacts: false }]
  cache: []
  # A `before_script` or `after_script` under `default` or at the top level, such as `npm ci`, could read the key.
  # So could a default service, which shares folders with the job.
  # A script or service that the project gives this job by name, or with `extends`, still runs.
  inherit: &defaults-without-scripts
    default: [hooks, id_tokens, interruptible, retry, tags, timeout]
  environment: { name: quorate, action: access }
  parallel:
    matrix:
      - QUORATE_JOB_SYSTEM: $[[ inputs.systems ]]
  id_tokens:
    SIGSTORE_ID_TOKEN:
      aud: sigstore
  variables:
    # A checkout that the runner kept can have settings of git that a build left there.
    GIT_STRATEGY: clone
    QUORATE_JOB_SOURCE: { value: "$[[ inputs.compile-from ]]", expand: false }
    QUORATE_JOB_REPOSITORY: $[[ inputs.repository ]]
    QUORATE_JOB_LOGIN: $CI_REGISTRY_USER:$CI_REGISTRY_PASSWORD
    QUORATE_CREDS_ENV: $CI_REGISTRY=QUORATE_JOB_LOGIN
    QUORATE_JOB_PACKAGE: { value: "$[[ inputs.package-name ]]", expand: false }
    QUORATE_JOB_PREFIX: { value: "$[[ inputs.commit-prefix ]]", expand: false }
    QUORATE_JOB_BUILDER: { value: "$[[ inputs.builder ]]", expand: false }
    QUORATE_JOB_KEY: { value: "$[[ inputs.key ]]", expand: false }
    QUORATE_JOB_POLICY: { value: "$[[ inputs.policy ]]", expand: false }
    QUORATE_JOB_POLICY_REF: { value: "$[[ inputs.policy-ref ]]", expand: false }
  # A failed image fails the job, after the other images are pushed.
  script:
    # This job passes the program that it compiles to the later jobs. It takes none from the commit or from the build.
    - rm -rf quorate-program
    - &install |
      # include templates/quorate/source/install.sh
    - &registry |
      # include templates/quorate/source/registry.sh
    - &policy |
      # include templates/quorate/source/policy.sh
    - |
      # include templates/quorate/source/download-images.sh
    - |
      # include templates/quorate/source/push-images.sh
  artifacts:
    paths: [quorate-images, quorate-program]
    # The later jobs need their artifacts again if they are repeated after a late vote, or wait for a review.
    expire_in: 30 days

quorate:assemble:
  stage: $[[ inputs.release-stage ]]
  image: $[[ inputs.job-image ]]
  needs: ["quorate:image"]
  cache: []
  inherit: *defaults-without-scripts
  environment: { name: quorate, action: access }
  variables:
    GIT_STRATEGY: clone
    QUORATE_JOB_SOURCE: { value: "$[[ inputs.compile-from ]]", expand: false }
    QUORATE_JOB_REPOSITORY: $[[ inputs.repository ]]
    QUORATE_JOB_LOGIN: $CI_REGISTRY_USER:$CI_REGISTRY_PASSWORD
    QUORATE_CREDS_ENV: $CI_REGISTRY=QUORATE_JOB_LOGIN
    QUORATE_JOB_PACKAGE: { value: "$[[ inputs.package-name ]]", expand: false }
    QUORATE_JOB_POLICY: { value: "$[[ inputs.policy ]]", expand: false }
    QUORATE_JOB_POLICY_REF: { value: "$[[ inputs.policy-ref ]]", expand: false }
    QUORATE_JOB_PREFIX: { value: "$[[ inputs.commit-prefix ]]", expand: false }
    QUORATE_JOB_DESCRIPTION: { value: "$[[ inputs.description ]]", expand: false }
    QUORATE_JOB_TAG_WITH_REF: { value: "$[[ inputs.tag-with-ref ]]", expand: false }
    QUORATE_JOB_COMMIT_TIME: { value: "$[[ inputs.commit-time ]]", expand: false }
  script:
    - *install
    - *registry
    - *policy
    - &check-out |
      # include templates/quorate/source/check-out.sh
    - |
      # include templates/quorate/source/assemble.sh
  artifacts:
    paths: [quorate-index, quorate-indexes, quorate-program]
    expire_in: 30 days

quorate:promote:
  stage: $[[ inputs.release-stage ]]
  image: $[[ inputs.job-image ]]
  # Of these jobs, a scheduled pipeline has only this one. So late versions pass the same reviewers as all others.
  needs: [{ job: "quorate:assemble", optional: true }, { job: "quorate:wait", optional: true }]
  cache: []
  inherit: *defaults-without-scripts
  environment: { name: quorate, action: access }
  rules:
    - if: $[[ inputs.promote-if ]]
  # These jobs run one at a time, and are never interrupted.
  resource_group: quorate-promote
  interruptible: false
  variables:
    GIT_STRATEGY: clone
    QUORATE_JOB_SOURCE: { value: "$[[ inputs.compile-from ]]", expand: false }
    QUORATE_JOB_REPOSITORY: $[[ inputs.repository ]]
    QUORATE_JOB_LOGIN: $CI_REGISTRY_USER:$CI_REGISTRY_PASSWORD
    QUORATE_CREDS_ENV: $CI_REGISTRY=QUORATE_JOB_LOGIN
    QUORATE_JOB_PACKAGE: { value: "$[[ inputs.package-name ]]", expand: false }
    QUORATE_JOB_TAGS: { value: "$[[ inputs.tags ]]", expand: false }
    QUORATE_JOB_POLICY: { value: "$[[ inputs.policy ]]", expand: false }
    QUORATE_JOB_POLICY_REF: { value: "$[[ inputs.policy-ref ]]", expand: false }
    QUORATE_JOB_POLICY_DIGEST: { value: "$[[ inputs.policy-digest ]]", expand: false }
    QUORATE_JOB_WAIT: { value: "$[[ inputs.wait ]]", expand: false }
    QUORATE_JOB_ADOPT: { value: "$[[ inputs.adopt ]]", expand: false }
    QUORATE_JOB_DRY_RUN: { value: "$[[ inputs.dry-run ]]", expand: false }
    QUORATE_JOB_PAGE: { value: "$[[ inputs.page ]]", expand: false }
    QUORATE_JOB_RECORD_KEY: { value: "$[[ inputs.record-key ]]", expand: false }
    QUORATE_JOB_COPY_TO: { value: "$[[ inputs.copy-to ]]", expand: false }
    QUORATE_JOB_PREFIX: { value: "$[[ inputs.commit-prefix ]]", expand: false }
    QUORATE_JOB_ALLOW_PENDING: { value: "$[[ inputs.allow-pending ]]", expand: false }
  script:
    - *install
    - *registry
    - *policy
    - *check-out
    - |
      # include templates/quorate/source/promote.sh
  artifacts:
    paths: [quorate-pages, quorate-index, quorate-indexes]
    when: always
    expire_in: never

# In `quorate:promote`, a release without votes would hold up hotfixes and withdrawals. That job reports a refusal.
quorate:wait:
  extends: quorate:promote
  needs: ["quorate:assemble"]
  inherit: *defaults-without-scripts
  environment: { name: quorate, action: access }
  rules:
    - if: $[[ inputs.promote-if ]]
      when: on_success
  # Each pipeline has its own group. GitLab has not set CI_PIPELINE_ID yet when it expands this name.
  resource_group: quorate-wait-$CI_PIPELINE_IID
  # These are repeated for tools that do not resolve `extends`.
  variables:
    QUORATE_JOB_SOURCE: { value: "$[[ inputs.compile-from ]]", expand: false }
    QUORATE_JOB_REPOSITORY: $[[ inputs.repository ]]
    QUORATE_JOB_PACKAGE: { value: "$[[ inputs.package-name ]]", expand: false }
    QUORATE_JOB_TAGS: { value: "$[[ inputs.tags ]]", expand: false }
    QUORATE_JOB_POLICY: { value: "$[[ inputs.policy ]]", expand: false }
    QUORATE_JOB_POLICY_REF: { value: "$[[ inputs.policy-ref ]]", expand: false }
    QUORATE_JOB_POLICY_DIGEST: { value: "$[[ inputs.policy-digest ]]", expand: false }
    QUORATE_JOB_WAIT: { value: "$[[ inputs.wait ]]", expand: false }
    QUORATE_JOB_ADOPT: { value: "$[[ inputs.adopt ]]", expand: false }
  script:
    - *install
    - *registry
    - *policy
    - *check-out
    - |
      # include templates/quorate/source/wait.sh
  after_script: []
  artifacts:
    paths: [quorate-wait]
    expire_in: 30 days
