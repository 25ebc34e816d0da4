name: Verify a release
description: >-
  Verifies an image before it runs, by the same rules as a cluster. Needs `quorate` on PATH, and `packages: read` for
  private images on ghcr.io.

inputs:
  image:
    description: The image, `host/repository:tag` or `host/repository@sha256:…`
    required: true
  policy:
    description: >-
      The policy file. It must come from the default branch, so check out that branch in this job. The policy of a git tag
      lacks later withdrawals, and the author of a pull request can change it
    default: quorate.toml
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
    - name: Check where the policy comes from
      shell: bash
      env:
        POLICY: ${{ inputs.policy }}
        RUN_COMMIT: ${{ (startsWith(github.ref, 'refs/tags/') || startsWith(github.ref, 'refs/pull/')) && github.sha || '' }}
        PULL_REQUEST_COMMIT: ${{ github.event.pull_request.head.sha }}
        DEFAULT_BRANCH: ${{ github.event.repository.default_branch }}
      run: |
        # In a job container, the checkout can belong to another user.
        git_at_policy() { git -c "safe.directory=$GITHUB_WORKSPACE" -C "$(dirname -- "$POLICY")" "$@" 2>/dev/null; }
        if [ -n "${QUORATE_POLICY_REF-}" ] || ! git_at_policy ls-files --error-unmatch -- "${POLICY##*/}" >/dev/null; then exit 0; fi
        head="$(git_at_policy rev-parse HEAD)" || exit 0
        if [[ $head != "$RUN_COMMIT" && $head != "$PULL_REQUEST_COMMIT" ]]; then exit 0; fi
        # The default branch is often still at the commit of a new git tag.
        if [ "$(git_at_policy rev-parse "refs/remotes/origin/$DEFAULT_BRANCH")" = "$head" ]; then exit 0; fi
        if grep -qsF "$head"$'\t\t'"branch '$DEFAULT_BRANCH' of " "$(git_at_policy rev-parse --absolute-git-dir)/FETCH_HEAD"; then exit 0; fi
        echo '::warning title=quorate::The policy comes from the git tag or pull request of this job, so it can approve a withdrawn' \
          'release. Check out the default branch before this action'
    - id: verify
      name: Verify the image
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
        VERIFY_LOGIN: ${{ inputs.registry-password && format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
      run: |
        if [[ $POLICY == quorate.toml && ${QUORATE_POLICY:-$POLICY} != "$POLICY" && ! $QUORATE_POLICY -ef $POLICY ]]; then
          echo '::warning title=quorate::This action reads quorate.toml, and not the file in QUORATE_POLICY. Set its input `policy`'
        fi
        if [ "$POLICY_DIGEST" = any ]; then POLICY_DIGEST="${QUORATE_POLICY_DIGEST-any}"; fi
        if [ "$QUORUM" = any ]; then QUORUM="${QUORATE_QUORUM-any}"; fi
        if [ "$COMMIT" = any ]; then COMMIT="${QUORATE_EXPECT_COMMIT-any}"; fi
        quorate verify \
          "--policy=$POLICY" \
          "--policy-digest=$POLICY_DIGEST" \
          "--quorum=$QUORUM" \
          "--expect-commit=$COMMIT" \
          ${REPORT:+"--report=$REPORT"} \
          ${EVIDENCE_FROM:+"--votes-from=$EVIDENCE_FROM"} \
          ${TRUSTED_ROOT:+"--trusted-root=$TRUSTED_ROOT"} \
          ${VERIFY_LOGIN:+--creds-env=VERIFY_LOGIN} \
          -- "$IMAGE"
