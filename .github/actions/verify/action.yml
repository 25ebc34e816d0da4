name: Verify a release
description: >-
  Verifies an image before it runs, by the same rules as a cluster. Needs `quorate` on PATH, a checkout with
  `contents: read` for the policy, and `packages: read` for private images on ghcr.io.

inputs:
  image:
    description: The image, `host/repository:tag` or `host/repository@sha256:…`
    required: true
  policy:
    description: >-
      A policy file on the disk, such as a generated one. It must not come from a git tag or a pull request. If empty, the
      action fetches `quorate.toml`, or the path in QUORATE_POLICY, from the default branch
    default: ""
  policy-digest:
    description: The SHA-256 digest that the policy must have. With `any`, only the job's QUORATE_POLICY_DIGEST applies
    default: any
  quorum:
    description: >-
      The number of operators that must agree, if it is higher than in the policy. With `any`, only the policy and the job's
      QUORATE_QUORUM apply
    default: any
  expect-commit:
    description: The commit that the release must be built from. With `any`, only the job's QUORATE_EXPECT_COMMIT applies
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
    - name: Check the version of quorate
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/../setup/version.sh"
    - id: verify
      name: Verify the image
      shell: bash
      env:
        GITHUB_TOKEN: ${{ github.token }}
        JOB_TOKEN: ${{ github.token }}
        IMAGE: ${{ inputs.image }}
        POLICY: ${{ inputs.policy }}
        POLICY_DIGEST: ${{ inputs.policy-digest }}
        QUORUM: ${{ inputs.quorum }}
        COMMIT: ${{ inputs.expect-commit }}
        REPORT: ${{ inputs.report }}
        EVIDENCE_FROM: ${{ inputs.evidence-from }}
        TRUSTED_ROOT: ${{ inputs.trusted-root }}
        VERIFY_LOGIN: ${{ inputs.registry-password && format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
      run: |
        . "$GITHUB_ACTION_PATH/../setup/git-login.sh"
        if [ -z "$POLICY${QUORATE_POLICY_REF-}" ]; then export QUORATE_FETCH_POLICY=true; fi
        if [ "$POLICY_DIGEST" = any ]; then POLICY_DIGEST="${QUORATE_POLICY_DIGEST-any}"; fi
        if [ "$QUORUM" = any ]; then QUORUM="${QUORATE_QUORUM-any}"; fi
        if [ "$COMMIT" = any ]; then COMMIT="${QUORATE_EXPECT_COMMIT-any}"; fi
        quorate verify \
          ${POLICY:+"--policy=$POLICY"} \
          "--policy-digest=$POLICY_DIGEST" \
          "--quorum=$QUORUM" \
          "--expect-commit=$COMMIT" \
          ${REPORT:+"--report=$REPORT"} \
          ${EVIDENCE_FROM:+"--votes-from=$EVIDENCE_FROM"} \
          ${TRUSTED_ROOT:+"--trusted-root=$TRUSTED_ROOT"} \
          ${VERIFY_LOGIN:+--creds-env=VERIFY_LOGIN} \
          -- "$IMAGE"
