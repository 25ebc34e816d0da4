name: Push and attest an image
description: >-
  Pushes an image without a daemon, and signs it with the builder's key or the job's identity. Needs `quorate` on the
  runner. The image comes from the action `build` in an earlier job. Without that job, this action builds a flake
  output, which needs `nix`.

inputs:
  built:
    description: The output `built` of the action `build`, as an output of its job
    default: ""
  keep:
    description: >-
      The input `keep` of the action `build`. Download that artifact in the first step of the job, with version 3 of
      actions/download-artifact, to the folder `quorate-artifacts/KEEP` in `runner.temp`
    default: build
  flake-output:
    description: >-
      If there is no earlier job, the flake output, such as `.#app-image`. Nix builds as another user, so the build does
      not see the key. Cache clients from the flake can see it. `streamLayeredImage` needs the earlier job.
      Leave it out if you pass `built`
    default: ""
  build:
    description: >-
      Refused, because a command in this job could read the key and the login. Pass it to the action `build`, in a
      separate job
    default: ""
  image-name:
    description: The repository, such as `acme/app`
    required: true
  registry-password:
    description: The password or token for the registry
    required: true
  image-tag:
    description: A candidate tag. Only `quorate promote` moves `latest` and the tags of releases
    default: main
  policy:
    description: >-
      A policy file on the disk. It selects the log of the vote, and its release tags are refused as candidate tags. If
      empty, `quorate.toml` of the default branch selects the log
    default: ""
  system:
    description: The system of the image, such as `aarch64-linux`. An image for another system is refused
    default: ""
  suffix:
    description: The suffix of the tag if there are several systems, `arch` (`-amd64`) or `system`
    default: ""
  registry:
    description: The host of the registry. The default is the host of the forge
    default: ""
  registry-username:
    description: The user for `registry-password`
    default: ${{ github.actor }}
  cache-name:
    description: The name of an Attic cache. It is used if the variable ATTIC_TOKEN is set
    default: ci
  attic-endpoint:
    description: The URL of the Attic server
    default: ""
  cachix-name:
    description: >-
      The name of a Cachix cache. With the variable CACHIX_AUTH_TOKEN or CACHIX_SIGNING_KEY, builds are uploaded to it
    default: ""
  read-cache:
    description: >-
      Whether to reuse earlier builds from the cache. Only this builder may have write access to the cache, because its
      contents change the votes
    default: "false"
  builder:
    description: The builder's name in the policy. If empty, nothing is signed
    default: ""
  key:
    description: >-
      The builder's key, as `env:NAME` or a file. With `""`, the job signs with its identity, and the workflow needs
      `enable-openid-connect: true`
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
    # A build can empty its output `built`, and this job would then build the commit.
    - if: inputs.built == '' && inputs.flake-output == ''
      shell: bash
      run: >-
        echo '::error title=quorate::There is no image to sign, because `built` and `flake-output` are both empty. Give this
        action `built:`, the output of the job that builds. If it has that line, the build may have removed its output' && exit 2
    - if: inputs.registry-password == github.token
      shell: bash
      run: >-
        echo '::warning title=quorate::`registry-password` is the token of this job, and the registry of Gitea does not accept
        it (401). Create an access token that may write packages, and store it as the secret REGISTRY_TOKEN'
    - name: Check the version of quorate
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/../../../.github/actions/setup/version.sh"
    # A failed download can print a runner command of the build, and earlier actions such as the checkout still clean up.
    - name: Look for the downloaded build
      if: inputs.built != ''
      shell: bash
      env:
        FOLDER: ${{ runner.temp }}/quorate-artifacts/${{ inputs.keep }}
      run: |
        if [ -d "$FOLDER" ]; then exit 0; fi
        echo '::error title=quorate::This job has not downloaded the build. After the checkout, a download could let the build run' \
          'code beside the key. Make actions/download-artifact the first step of the job: see the input `keep` of this action'
        exit 2
    - if: inputs.built != ''
      shell: bash
      env:
        BUILT: ${{ inputs.built }}
        NAME: ""
        FOLDER: ${{ runner.temp }}/quorate-artifacts/${{ inputs.keep }}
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
        RESULT: ${{ runner.temp }}/${{ inputs.built && 'quorate-build/image' || 'result' }}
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
        ${SYSTEM:+"--platform=$SYSTEM"}
        ${POLICY:+"--policy=$POLICY"}
        --creds-env=LOGIN
        -- "$RESULT" "${REGISTRY:-${GITHUB_SERVER_URL#*://}}/$IMAGE_NAME"
    - if: inputs.builder != ''
      shell: bash
      env:
        RESULT: ${{ runner.temp }}/${{ inputs.built && 'quorate-build/result' || 'result' }}
        BUILT_IMAGE: ${{ inputs.built && format('{0}/quorate-build/image', runner.temp) || '' }}
        IMAGE: ${{ steps.push.outputs.image }}
        SYSTEM: ${{ steps.push.outputs.system }}
        BUILDER: ${{ inputs.builder }}
        KEY: ${{ inputs.key }}
        POLICY: ${{ inputs.policy }}
        LOGIN: ${{ format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
        JOB_TOKEN: ${{ github.token }}
      run: >-
        . "$GITHUB_ACTION_PATH/../../../.github/actions/setup/git-login.sh";
        quorate attest
        "--builder=$BUILDER"
        ${KEY:+"--key=$KEY"}
        ${POLICY:+"--policy=$POLICY"}
        "--result=$RESULT"
        ${BUILT_IMAGE:+"--built-image=$BUILT_IMAGE"}
        "--platform=$SYSTEM"
        --creds-env=LOGIN
        -- "$IMAGE"
