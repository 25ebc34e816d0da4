name: Push and attest an image
description: >-
  Pushes an image without a daemon, and signs it with the builder's key or the job's identity. Needs `quorate` on the
  runner. The image comes from the action `build` in an earlier job. Without one, this action builds an output of a flake
  itself, which needs `nix`.

inputs:
  built:
    description: The output `built` of the action `build`, as an output of its job
    default: ""
  keep:
    description: The name of the artifact with the image, as the action `build` was told
    default: build
  flake-output:
    description: >-
      The output of the flake, such as `.#app-image`, if there is no earlier job. Nix builds as another user, so the build
      does not see the key; programs that the flake chooses for its caches could
    default: ""
  build:
    description: >-
      Refused: a command in this job could read the key and the login. Give it to the action `build`, in a job of its own
    default: ""
  image-name:
    description: The repository, such as `acme/app`
    required: true
  registry-password:
    description: The password or token for the registry
    required: true
  image-tag:
    description: A candidate tag; `latest` and the tags of releases are moved by `quorate promote` alone
    default: main
  policy:
    description: The policy of the commit. Its release tags are not written, and it chooses the log of the vote
    default: ""
  system:
    description: The system of the image, such as `aarch64-linux`. An image for another system is refused
    default: ""
  suffix:
    description: How the tag ends where there are several systems, `arch` (`-amd64`) or `system`
    default: ""
  registry:
    description: The host of the registry; without it, that of the forge
    default: ""
  registry-username:
    description: Who logs in to it
    default: ${{ github.actor }}
  cache-name:
    description: The cache of Attic; it is used if the variable ATTIC_TOKEN is set
    default: ci
  attic-endpoint:
    description: Where Attic is
    default: ""
  cachix-name:
    description: >-
      A cache of Cachix. It is written if the variable CACHIX_AUTH_TOKEN is set, or CACHIX_SIGNING_KEY
    default: ""
  read-cache:
    description: >-
      Whether to take from the cache, too, what was built before. Then it must be for this builder only: any account that can
      write to it has a say in what this builder votes for
    default: "false"
  builder:
    description: The builder's name in the policy; without it, nothing is signed
    default: ""
  key:
    description: >-
      The builder's key, `env:NAME` for the variable that holds it, or a file. With `""` the job's
      identity signs; the workflow needs `enable-openid-connect: true`
    default: env:BUILDER_KEY

outputs:
  image:
    description: The image by digest, `host/repository@sha256:…`
    value: ${{ steps.push.outputs.image }}
  digest:
    description: The digest of its manifest
    value: ${{ steps.push.outputs.digest }}

runs:
  using: composite
  steps:
    - if: inputs.build != ''
      shell: bash
      run: >-
        echo '::error title=quorate::The command in `build` could read the key and the login, because this job has both.
        Move the line `build:` to the action .forgejo/actions/build in a job of its own, and give this action `built:`, the
        output of that job. `quorate init` writes both jobs' && exit 2
    - if: inputs.registry-password == github.token
      shell: bash
      run: >-
        echo '::warning title=quorate::`registry-password` is the token of this job, and the registry of Gitea does not accept
        it (401). Create an access token that may write packages, and store it as the secret REGISTRY_TOKEN'
    - if: inputs.built != ''
      uses: actions/download-artifact@9bc31d5ccc31df68ecc42ccf4149144866c47d8a # v3.0.2
      with:
        name: ${{ inputs.keep }}
        path: ${{ runner.temp }}/quorate-images
    - if: inputs.built != ''
      shell: bash
      env:
        BUILT: ${{ inputs.built }}
        NAME: ""
        FOLDER: ${{ runner.temp }}/quorate-images
        PLACE: ${{ runner.temp }}/quorate-build
      run: bash "$GITHUB_ACTION_PATH/../../../.github/actions/take-build/take.sh"
    - if: inputs.built == ''
      shell: bash
      env:
        OUTPUT: ${{ inputs.flake-output }}
        BUILD: ""
        RESULT: ${{ runner.temp }}/result
        KEEP: ""
        KEY: ${{ inputs.key || 'env:BUILDER_KEY' }}
        CACHIX_NAME: ${{ inputs.cachix-name }}
        CACHE_NAME: ${{ inputs.cache-name }}
        ATTIC_ENDPOINT: ${{ inputs.attic-endpoint }}
        FOLDER: ""
        TAKE: ${{ inputs.read-cache == 'true' && 'yes' || '' }}
      run: exec env --unset="${KEY#env:}" bash "$GITHUB_ACTION_PATH/../../../.github/actions/build/build.sh"
    - id: push
      shell: bash
      env:
        RESULT: ${{ runner.temp }}/${{ inputs.built && 'quorate-build/result' || 'result' }}
        QUORATE_STORE_ROOT: ${{ inputs.built && format('{0}/quorate-build', runner.temp) || '/' }}
        POLICY: ${{ inputs.policy }}
        REGISTRY: ${{ inputs.registry }}
        IMAGE_NAME: ${{ inputs.image-name }}
        IMAGE_TAG: ${{ inputs.image-tag }}
        SUFFIX: ${{ inputs.suffix }}
        SYSTEM: ${{ inputs.system }}
        LOGIN: ${{ format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
      run: >-
        quorate push
        "--tag=$IMAGE_TAG"
        ${SUFFIX:+"--suffix=$SUFFIX"}
        ${SYSTEM:+"--system=$SYSTEM"}
        ${POLICY:+"--policy=$POLICY"}
        --creds-env=LOGIN
        -- "$RESULT" "${REGISTRY:-${GITHUB_SERVER_URL#*://}}/$IMAGE_NAME"
    - if: inputs.builder != ''
      shell: bash
      env:
        RESULT: ${{ runner.temp }}/${{ inputs.built && 'quorate-build/result' || 'result' }}
        IMAGE: ${{ steps.push.outputs.image }}
        SYSTEM: ${{ steps.push.outputs.system }}
        BUILDER: ${{ inputs.builder }}
        KEY: ${{ inputs.key }}
        POLICY: ${{ inputs.policy }}
        LOGIN: ${{ format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
      run: >-
        quorate attest
        "--builder=$BUILDER"
        ${KEY:+"--key=$KEY"}
        ${POLICY:+"--policy=$POLICY"}
        "--result=$RESULT"
        "--system=$SYSTEM"
        --creds-env=LOGIN
        -- "$IMAGE"
