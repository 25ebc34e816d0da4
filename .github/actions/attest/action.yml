name: Attest a build
description: >-
  Compares this job's build with the pushed image, and signs the vote of one builder. Needs `quorate` on PATH,
  `packages: write` for ghcr.io and, without a key, `id-token: write`.

inputs:
  image:
    description: The image or the index, preferably by digest (`host/repository@sha256:…`)
    required: true
  builder:
    description: The builder's name in the policy. With `key`, you can leave it out
    default: ""
  result:
    description: The path of the built image. For several systems, one line `SYSTEM=PATH` for each system
    default: result
  built-image:
    description: If `result` is a program, as with `streamLayeredImage`, the path of the image that it printed
    default: ""
  build-metadata:
    description: >-
      Replaces `result` with the config digest, from the output `metadata` of docker/build-push-action or from an
      `--iidfile`. Not every build reports it, so prefer `digests`
    default: ""
  digests:
    description: >-
      Replaces `result` if this workflow has built and pushed the image. The tool's digest file, or a folder as for
      the assemble action. Each platform gets a vote. The policy needs `agree = "image"`
    default: ""
  system:
    description: The Nix system that the image was built for
    default: ""
  target:
    description: The name of the build target. It must be the same for all systems
    default: ""
  substituters:
    description: The binary caches of the build. `attest` needs them if Nix has downloaded the result, or an input from your own cache
    default: ""
  key:
    description: >-
      The builder's private key, as a file or as `env:NAME` for an environment variable. If empty, the action signs with
      the job's identity token
    default: ""
  policy:
    description: >-
      A policy file on the disk. It only configures the vote, for example by selecting its log. If empty, the action
      fetches `quorate.toml` from the default branch, if the job has a checkout
    default: ""
  bundle-out:
    description: A file that receives a copy of the bundle
    default: ""
  trusted-root:
    description: A Sigstore trusted root file to use instead of the public Sigstore instance
    default: ""
  transparency:
    description: What confirms the vote, instead of the level of the policy. One of rekor, rekor-v2, timestamp and none
    default: ""
  only-public-source:
    description: Stop if a public log would get the name of a private repository, even if `transparency` names a log
    default: "false"
  signing-config:
    description: A Sigstore SigningConfig file with the services that certify, log and timestamp the vote
    default: ""
  registry-username:
    description: The user name for `registry-password`
    default: ${{ github.actor }}
  registry-password:
    description: >-
      The registry password. If empty, the action uses the logins of docker and podman, and the job's token for ghcr.io
    default: ""

outputs:
  manifest:
    description: The digests of the attested manifests, one per line
    value: ${{ steps.attest.outputs.manifest }}
  bundle:
    description: The digests of the bundles, one per line
    value: ${{ steps.attest.outputs.bundle }}
  json:
    description: The complete result, as JSON
    value: ${{ steps.attest.outputs.json }}

runs:
  using: composite
  steps:
    - name: Check the version of quorate
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/../setup/version.sh"
    - id: attest
      shell: bash
      env:
        GITHUB_TOKEN: ${{ github.token }}
        JOB_TOKEN: ${{ github.token }}
        IMAGE: ${{ inputs.image }}
        BUILDER: ${{ inputs.builder }}
        RESULT: ${{ (inputs.build-metadata == '' && inputs.digests == '' || inputs.result != 'result') && inputs.result || '' }}
        BUILT_IMAGE: ${{ inputs.built-image }}
        METADATA: ${{ inputs.build-metadata }}
        METADATA_FILE: ${{ runner.temp }}/quorate-build-metadata.json
        DIGESTS: ${{ inputs.digests }}
        SYSTEM: ${{ inputs.system }}
        BUILD_TARGET: ${{ inputs.target }}
        SUBSTITUTERS: ${{ inputs.substituters }}
        KEY: ${{ inputs.key }}
        POLICY: ${{ inputs.policy }}
        BUNDLE_OUT: ${{ inputs.bundle-out }}
        TRUSTED_ROOT: ${{ inputs.trusted-root }}
        TRANSPARENCY: ${{ inputs.transparency }}
        ONLY_PUBLIC_SOURCE: ${{ inputs.only-public-source == 'true' && 'true' || '' }}
        SIGNING_CONFIG: ${{ inputs.signing-config }}
        ATTEST_LOGIN: ${{ inputs.registry-password && format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
      run: |
        . "$GITHUB_ACTION_PATH/../setup/git-login.sh"
        results=()
        while IFS= read -r result; do
          if [ -n "$result" ]; then results+=("--result=$result"); fi
        done <<<"$RESULT"
        # An output of a step is the JSON itself, not a file.
        if [[ $METADATA == '{'* ]]; then
          printf %s "$METADATA" >"$METADATA_FILE"
          METADATA="$METADATA_FILE"
        fi
        quorate attest \
          ${BUILDER:+"--builder=$BUILDER"} \
          "${results[@]}" \
          ${BUILT_IMAGE:+"--built-image=$BUILT_IMAGE"} \
          ${METADATA:+"--build-metadata=$METADATA"} \
          ${DIGESTS:+"--digests=$DIGESTS"} \
          ${SYSTEM:+"--platform=$SYSTEM"} \
          ${BUILD_TARGET:+"--target=$BUILD_TARGET"} \
          ${SUBSTITUTERS:+"--substituters=$SUBSTITUTERS"} \
          ${KEY:+"--key=$KEY"} \
          ${POLICY:+"--policy=$POLICY"} \
          ${BUNDLE_OUT:+"--vote-out=$BUNDLE_OUT"} \
          ${TRUSTED_ROOT:+"--trusted-root=$TRUSTED_ROOT"} \
          ${TRANSPARENCY:+"--transparency=$TRANSPARENCY"} \
          ${ONLY_PUBLIC_SOURCE:+--only-public-source} \
          ${SIGNING_CONFIG:+"--signing-config=$SIGNING_CONFIG"} \
          ${ATTEST_LOGIN:+--creds-env=ATTEST_LOGIN} \
          -- "$IMAGE"
