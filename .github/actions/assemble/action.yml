name: Assemble an index
description: >-
  Assembles pushed images into one image index, the candidate. Needs `quorate` on PATH, and `packages: write` for
  ghcr.io.

inputs:
  target:
    description: The destination of the index, `host/repository:tag`
    required: true
  artifacts:
    description: A pattern for the artifacts that `prepare-image-artifact` uploaded in this run, such as `image-app-*`
    default: ""
  from-tags:
    description: >-
      The common part of the image tags, `host/repository:tag`. The action reads `tag-ARCH` for each entry of `arch`
    default: ""
  arch:
    description: The tag suffixes for `from-tags`, separated by commas, such as `amd64,arm64`
    default: ""
  digests:
    description: A folder of empty files whose names are the digests of the images
    default: ""
  descriptor:
    description: A file that names an image, or a folder of such files
    default: ""
  plan:
    description: A plan file that lists the images
    default: ""
  tags:
    description: Additional candidate tags, separated by commas
    default: ""
  platforms:
    description: The exact list of platforms that the index must have. If empty, the policy sets the platforms
    default: ""
  annotations:
    description: Annotations of the index, one `KEY=VALUE` on each line
    default: ""
  commit:
    description: The commit that every image must name as its revision
    default: ""
  commit-time:
    description: >-
      The creation time of the index, in seconds since 1970, as `git show -s --format=%ct` prints it. Tools such as
      Kargo order images by it
    default: ""
  policy:
    description: The policy file. The action writes none of its release tags, and requires its platforms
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
    description: The index by digest, `host/repository@sha256:…`
    value: ${{ steps.assemble.outputs.image }}
  digest:
    description: The digest of the index
    value: ${{ steps.assemble.outputs.digest }}
  tags:
    description: The tags of the index, one per line
    value: ${{ steps.assemble.outputs.tags }}
  json:
    description: The complete result, as JSON
    value: ${{ steps.assemble.outputs.json }}

runs:
  using: composite
  steps:
    - name: Check the version of quorate
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/../setup/version.sh"
    - if: inputs.artifacts != ''
      uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
      with:
        pattern: ${{ inputs.artifacts }}
        path: ${{ runner.temp }}/image-artifacts
        merge-multiple: true
    - id: assemble
      shell: bash
      env:
        GITHUB_TOKEN: ${{ github.token }}
        TARGET: ${{ inputs.target }}
        FROM_TAGS: ${{ inputs.from-tags }}
        ARCH: ${{ inputs.arch }}
        DIGESTS: ${{ inputs.digests }}
        ARTIFACTS: ${{ inputs.artifacts && format('{0}/image-artifacts', runner.temp) }}
        DESCRIPTOR: ${{ inputs.descriptor }}
        PLAN: ${{ inputs.plan }}
        TAGS: ${{ inputs.tags }}
        PLATFORMS: ${{ inputs.platforms }}
        ANNOTATIONS: ${{ inputs.annotations }}
        COMMIT: ${{ inputs.commit }}
        COMMIT_TIME: ${{ inputs.commit-time }}
        POLICY: ${{ inputs.policy }}
        ASSEMBLE_LOGIN: ${{ inputs.registry-password && format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
      run: >-
        quorate assemble
        ${FROM_TAGS:+"--from-tags=$FROM_TAGS"}
        ${ARCH:+"--suffix=$ARCH"}
        ${DIGESTS:+"--digests=$DIGESTS"}
        ${ARTIFACTS:+"--descriptor=$ARTIFACTS"}
        ${DESCRIPTOR:+"--descriptor=$DESCRIPTOR"}
        ${PLAN:+"--plan=$PLAN"}
        ${TAGS:+"--tag=$TAGS"}
        ${PLATFORMS:+"--platform=$PLATFORMS"}
        ${ANNOTATIONS:+"--annotation=$ANNOTATIONS"}
        ${COMMIT:+"--commit=$COMMIT"}
        ${COMMIT_TIME:+"--commit-time=$COMMIT_TIME"}
        ${POLICY:+"--policy=$POLICY"}
        ${ASSEMBLE_LOGIN:+--creds-env=ASSEMBLE_LOGIN}
        -- "$TARGET"
