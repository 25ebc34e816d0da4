name: Verify a release
description: >-
  Verifies an image before it runs, by the same rules as a cluster. Needs `quorate` on PATH, and `packages: read` for
  private images on ghcr.io.

inputs:
  image:
    description: The image, `host/repository:tag` or `host/repository@sha256:…`
    required: true
  policy:
    description: The policy file
    default: quorate.toml
  policy-digest:
    description: The SHA-256 digest that the policy must have. `any` accepts every policy
    default: any
  quorum:
    description: >-
      The number of operators that must agree, if it is higher than in the policy. `any` keeps the quorum of the policy
    default: any
  expect-commit:
    description: The commit that the release must be built from. `any` accepts every commit
    default: any
  report:
    description: A file that receives an HTML report
    default: ""
  evidence-from:
    description: Further repositories with votes, separated by commas
    default: ""
  trusted-root:
    description: A Sigstore trusted root file to use instead of the public Sigstore instance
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
    description: The image by digest, if it is approved. Run this reference instead of the tag
    value: ${{ steps.verify.outputs.image }}
  digest:
    description: The digest of the image, if it is approved
    value: ${{ steps.verify.outputs.digest }}
  verdict:
    description: >-
      `met` if the image is approved. Otherwise the kind of failure, such as `short` or `dissent`
    value: ${{ steps.verify.outputs.verdict }}
  json:
    description: The complete result, as JSON
    value: ${{ steps.verify.outputs.json }}

runs:
  using: composite
  steps:
    - id: verify
      shell: bash
      env:
        GITHUB_TOKEN: ${{ github.token }}
        IMAGE: ${{ inputs.image }}
        POLICY: ${{ inputs.policy }}
        POLICY_DIGEST: ${{ inputs.policy-digest }}
        QUORUM: ${{ inputs.quorum }}
        COMMIT: ${{ inputs.expect-commit }}
        REPORT: ${{ inputs.report }}
        EVIDENCE_FROM: ${{ inputs.evidence-from }}
        TRUSTED_ROOT: ${{ inputs.trusted-root }}
        LOGIN: ${{ inputs.registry-password && format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
      run: >-
        quorate verify
        "--policy=$POLICY"
        "--policy-digest=$POLICY_DIGEST"
        "--quorum=$QUORUM"
        "--expect-commit=$COMMIT"
        ${REPORT:+"--report=$REPORT"}
        ${EVIDENCE_FROM:+"--evidence-from=$EVIDENCE_FROM"}
        ${TRUSTED_ROOT:+"--trusted-root=$TRUSTED_ROOT"}
        ${LOGIN:+--creds-env=LOGIN}
        -- "$IMAGE"
