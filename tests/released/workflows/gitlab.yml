# Each commit is built; a push to the tags `v*` is also signed, and released if quorate.toml approves it.
include:
  - local: .gitlab/quorate.yml
    inputs:
      systems: [x86_64-linux]
      job-image: 'a.example/ci:1'
      package-name: 'app'
      build: 'cp builds/x86_64-linux "$RESULT"'
      builder: 'gitlab'
      key: 'env:BUILDER_KEY'
      repository: 'registry.example/acme/app'
      policy: 'quorate.toml'
      tag-with-ref: true
      promote-if: '$CI_COMMIT_TAG =~ /^v.*$/ || $CI_PIPELINE_SOURCE == "schedule"'
# An image has room for a limited number of votes, so only the refs of the policy get one.
quorate:image:
  tags: [] # This job signs, so it stays off the runners that build.
  rules:
    - { if: $CI_PIPELINE_SOURCE == "schedule", when: never }
    - if: '$CI_COMMIT_TAG =~ /^v.*$/'
quorate:assemble:
  rules:
    - { if: $CI_PIPELINE_SOURCE == "schedule", when: never }
    - if: '$CI_COMMIT_TAG =~ /^v.*$/'
# Of these jobs, a scheduled pipeline only runs `quorate:promote`. Its script `late-votes` finds each version whose last vote
# came after its own pipeline. Add a schedule when you set `quorum = 2`, and give your other jobs the first of these rules.
quorate:wait:
  rules:
    - { if: $CI_PIPELINE_SOURCE == "schedule", when: never }
    - { if: '$CI_COMMIT_TAG =~ /^v.*$/', when: on_success }
# As in `quorate rebuild`, the build gets a new checkout, and no artifacts or caches.
quorate:build:
  dependencies: []
  cache: []
  rules:
    - { if: $CI_PIPELINE_SOURCE == "schedule", when: never }
    - if: $CI_COMMIT_BRANCH || $CI_COMMIT_TAG
  variables:
    GIT_STRATEGY: clone
    # The history is also the same: one commit, and no other git tags.
    GIT_DEPTH: '1'
    GIT_FETCH_EXTRA_FLAGS: --prune --quiet --no-tags
# After a withdrawal, start this job with the project variable RELEASE: the image tag of a valid release, such as 1.4.1.
quorate:move-latest:
  extends: quorate:promote
  needs: []
  rules:
    - { if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH, when: manual, allow_failure: true }
  variables:
    QUORATE_JOB_MANUAL: 'true'
variables:
  QUORATE_TRUSTED_ROOT: 'trusted_root.json'
  QUORATE_SIGNING_CONFIG: 'signing_config.json'
