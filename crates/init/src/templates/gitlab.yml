# Each commit is built; a push to __release_refs__ is also signed, and released if quorate.toml approves it.
include:
  - __include_kind__: __component__
    inputs:
      systems: [__systems__]
      job-image: __job_image__
      compile-from: __source__
      package-name: __package__
      build: __build__
      builder: __builder__
      key: 'env:BUILDER_KEY' #if has_key
      repository: __repository__
      commit-prefix: __variant_prefix__
      description: __description__
      tag-with-ref: true #if build
      adopt: __adopt__
      allow-pending: true #if allows_pending
      promote-if: __promote_if__
# An image has room for a limited number of votes, so only the refs of the policy get one.
quorate:image:
  rules:
    - { if: __is_schedule__, when: never } #if has_late_votes
    - if: __is_release__
quorate:assemble:
  rules:
    - { if: __is_schedule__, when: never } #if has_late_votes
    - if: __is_release__
# Of these jobs, a scheduled pipeline only runs `quorate:promote`. It releases each version whose last vote #if has_late_votes
# came after its own pipeline. Add a schedule when you set `quorum = 2`, and give your other jobs the first of these rules. #if has_late_votes
# The builds of a branch have no version, so they need no scheduled pipeline. #if has_no_versions
quorate:wait: #if has_late_votes
  rules: #if has_late_votes
    - { if: __is_schedule__, when: never } #if has_late_votes
    - { if: __is_release__, when: on_success } #if has_late_votes
# As in `quorate rebuild`, the build gets a new checkout, and no artifacts or caches.
quorate:build:
  dependencies: []
  cache: []
  rules: #if has_late_votes
    - { if: __is_schedule__, when: never } #if has_late_votes
    - if: $CI_COMMIT_BRANCH || $CI_COMMIT_TAG #if has_late_votes
  tags: [nix-$QUORATE_JOB_HOST] #if has_packages
  parallel: #if has_packages
    matrix: #if has_packages
  #each system
      - { QUORATE_JOB_SYSTEM: __system__, QUORATE_JOB_HOST: __host__, QUORATE_JOB_OUTPUT: __output__ }
  #end
  variables:
    GIT_STRATEGY: clone
    # The history is also the same: one commit, and no other git tags. #if build
    GIT_DEPTH: '1' #if build
    GIT_FETCH_EXTRA_FLAGS: --prune --quiet --no-tags #if build
# After a withdrawal, start this job with the project variable RELEASE: the image tag of a valid release, such as __example_tag__.
# With ROLL_BACK=true too, tags move back from a newer release that is still approved.
quorate:move-latest:
  extends: quorate:promote
  needs: []
  rules:
    - { if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH, when: manual, allow_failure: true }
  variables:
    QUORATE_JOB_MANUAL: 'true'
variables: #if has_variables
  QUORATE_TRANSPARENCY: __transparency__
  QUORATE_TRUSTED_ROOT: 'trusted_root.json' #if has_trusted_root
  QUORATE_SIGNING_CONFIG: 'signing_config.json' #if has_signing_config
