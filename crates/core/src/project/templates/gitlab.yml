# Each commit is built and signed; a git tag `__tag_pattern__` is released if quorate.toml approves it.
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
      policy: 'quorate.toml'
      adopt: __adopt__
      promote-if: '$CI_COMMIT_TAG'
variables: #if has_sigstore
  QUORATE_TRUSTED_ROOT: 'trusted_root.json' #if has_trusted_root
  QUORATE_SIGNING_CONFIG: 'signing_config.json' #if has_signing_config
