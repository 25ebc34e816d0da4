name: Push an image
description: >-
  Pushes the result of `nix build` to a registry, without a daemon. The default candidate tag is `git-<commit>-<arch>`.
  Needs `quorate` on PATH, and `packages: write` for ghcr.io.

inputs:
  result:
    description: The path of the built image
    default: result
  registry:
    description: The registry host
    default: ghcr.io
  namespace:
    description: The repository path before the image name, in lower case. `""` if there is none
    default: ${{ github.repository }}
  image-name:
    description: The last part of the repository name
    required: true
  tags:
    description: Additional candidate tags, separated by commas
    default: ""
  tag-commit:
    description: The commit for the tag `git-<commit>`
    default: ${{ github.sha }}
  tag-pr:
    description: The pull request number for the tag `pr-<n>`
    default: ${{ github.event.pull_request.number }}
  suffix:
    description: The suffix of each tag, `arch` (`-amd64`) or `system` (`-x86_64-linux`)
    default: arch
  system:
    description: The Nix system that the image was built for. It must match the platform of the image
    default: ""
  policy:
    description: The policy file. The action writes none of its release tags
    default: ""
  registry-username:
    description: The user name for `registry-password`
    default: ${{ github.actor }}
  registry-password:
    description: >-
      The registry password. If empty, the action uses the logins of docker and podman, and the job's token for ghcr.io
    default: ""

outputs:
  image:
    description: The image by digest, `host/repository@sha256:…`
    value: ${{ steps.push.outputs.image }}
  digest:
    description: The digest of the image's manifest
    value: ${{ steps.push.outputs.digest }}
  tags:
    description: The tags of the image, one per line
    value: ${{ steps.push.outputs.tags }}
  system:
    description: The Nix system of the image
    value: ${{ steps.push.outputs.system }}
  json:
    description: The complete result, as JSON
    value: ${{ steps.push.outputs.json }}

runs:
  using: composite
  steps:
    - name: Check the version of quorate
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/../setup/version.sh"
    - id: push
      shell: bash
      env:
        GITHUB_TOKEN: ${{ github.token }}
        RESULT: ${{ inputs.result }}
        REGISTRY: ${{ inputs.registry }}
        NAMESPACE: ${{ inputs.namespace }}
        IMAGE_NAME: ${{ inputs.image-name }}
        TAGS: ${{ inputs.tags }}
        COMMIT: ${{ inputs.tag-commit }}
        PULL_REQUEST: ${{ inputs.tag-pr }}
        SUFFIX: ${{ inputs.suffix }}
        SYSTEM: ${{ inputs.system }}
        POLICY: ${{ inputs.policy }}
        PUSH_LOGIN: ${{ inputs.registry-password && format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
        TAKEN: ${{ runner.temp }}/quorate-build
      # A result of `take-build` may only name the files of its artifact.
      run: >-
        if [[ $RESULT == "$TAKEN"/* ]]; then export QUORATE_STORE_ROOT="${QUORATE_STORE_ROOT:-$TAKEN}"; fi;
        quorate push
        ${TAGS:+"--tag=$TAGS"}
        ${COMMIT:+"--tag-commit=$COMMIT"}
        ${PULL_REQUEST:+"--tag-pr=$PULL_REQUEST"}
        ${SUFFIX:+"--suffix=$SUFFIX"}
        ${SYSTEM:+"--platform=$SYSTEM"}
        ${POLICY:+"--policy=$POLICY"}
        ${PUSH_LOGIN:+--creds-env=PUSH_LOGIN}
        -- "$RESULT" "$REGISTRY/${NAMESPACE:+$NAMESPACE/}$IMAGE_NAME"
