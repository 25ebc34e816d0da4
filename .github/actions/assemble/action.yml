name: Assemble an index
description: >-
  Puts images that are pushed already together into one image index, a candidate. Needs `quorate` on
  PATH, and `packages: write` for ghcr.io.

inputs:
  target:
    description: Where the index goes, `host/repository:tag`
    required: true
  artifacts:
    description: >-
      Which artifacts of this run name the images, such as `image-app-*`, as `prepare-image-artifact`
      left them
    default: ""
  from-tags:
    description: Take `host/repository:tag-ARCH` for each of `arch`
    default: ""
  arch:
    description: How those tags end, with commas between them, `amd64,arm64`
    default: ""
  digests:
    description: A folder of empty files that are named by digests
    default: ""
  descriptor:
    description: A file that names an image, or a folder of such files
    default: ""
  plan:
    description: A plan, a file
    default: ""
  tags:
    description: Further candidate tags, with commas between them
    default: ""
  platforms:
    description: The platforms that there must be, and no others; otherwise those of the policy
    default: ""
  commit:
    description: The commit that every image must say it was built from
    default: ""
  commit-time:
    description: >-
      The creation time of the index, in seconds since 1970, as `git show -s --format=%ct` prints it. Tools such as
      Kargo order images by it
    default: ""
  policy:
    description: The policy whose tags are not to be written, and whose platforms there must be
    default: ""
  registry-username:
    description: Who logs in with `registry-password`
    default: ${{ github.actor }}
  registry-password:
    description: >-
      The password. Without it: the logins of docker and podman, and the job's token for ghcr.io
    default: ""

outputs:
  image:
    description: The index by digest, `host/repository@sha256:…`
    value: ${{ steps.assemble.outputs.image }}
  digest:
    description: The digest of the index
    value: ${{ steps.assemble.outputs.digest }}
  tags:
    description: Its tags, one a line
    value: ${{ steps.assemble.outputs.tags }}
  json:
    description: The whole result
    value: ${{ steps.assemble.outputs.json }}

runs:
  using: composite
  steps:
    - if: inputs.artifacts != ''
      uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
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
        COMMIT: ${{ inputs.commit }}
        COMMIT_TIME: ${{ inputs.commit-time }}
        POLICY: ${{ inputs.policy }}
        LOGIN: ${{ inputs.registry-password && format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
      run: >-
        quorate assemble
        ${FROM_TAGS:+"--from-tags=$FROM_TAGS"}
        ${ARCH:+"--arch=$ARCH"}
        ${DIGESTS:+"--digests=$DIGESTS"}
        ${ARTIFACTS:+"--descriptor=$ARTIFACTS"}
        ${DESCRIPTOR:+"--descriptor=$DESCRIPTOR"}
        ${PLAN:+"--plan=$PLAN"}
        ${TAGS:+"--tag=$TAGS"}
        ${PLATFORMS:+"--platforms=$PLATFORMS"}
        ${COMMIT:+"--commit=$COMMIT"}
        ${COMMIT_TIME:+"--commit-time=$COMMIT_TIME"}
        ${POLICY:+"--policy=$POLICY"}
        ${LOGIN:+--creds-env=LOGIN}
        -- "$TARGET"
