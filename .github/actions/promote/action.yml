name: Promote a release
description: >-
  Moves tags to a candidate, but only if a quorum of builders agrees on it. Needs `quorate` on PATH, a checkout with
  `contents: read` for the policy, and `packages: write` for ghcr.io.

inputs:
  image:
    description: The candidate, preferably by digest (`host/repository@sha256:…`). With `ready`, its repository
    required: true
  ready:
    description: >-
      If `true`, the action promotes each version that has its votes and lacks its tags, and moves tags back from withdrawn
      releases. `expect-commit` then has no effect
    default: "false"
  only:
    description: With `ready`, the output `due` of a dry run. The action writes no other tag
    default: ""
  commit-prefix:
    description: With `ready`, the text before the commit in the tags of candidates
    default: git-
  allow-pending:
    description: If `true`, the action succeeds if a version only lacks the votes of other builders
    default: "false"
  tags:
    description: >-
      The tags to move to the release, separated by commas. If empty, all tags that the policy gives the release
    default: ""
  policy:
    description: >-
      A policy file on the disk, such as a generated one. It must not come from the commit that is released. If empty, the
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
    description: >-
      The commit that the release must be built from. `any` accepts every commit. With the commit of the run, the job of a
      git tag only releases the version of this git tag
    default: ${{ github.sha }}
  wait:
    description: >-
      The maximum time to wait for missing votes, such as `30m`. A withdrawal during that time stops the promotion, unless
      you set `policy`
    default: ""
  adopt:
    description: >-
      Images from before the project used quorate, which tags such as `latest` may leave: `previous` for the release with
      the highest version tag, or digests, separated by commas
    default: ""
  dry-run:
    description: If `true`, the action moves no tag, and only reports what it would do
    default: "false"
  to:
    description: Another repository. The action copies the image to it, and moves the tags there
    default: ""
  to-username:
    description: The user name for `to-password`
    default: ${{ github.actor }}
  to-password:
    description: The password for the registry of `to`, if that is another registry than the candidate's
    default: ""
  anchor-key:
    description: >-
      The private key of the release log (`[[anchor]]` in the policy), from a secret. The release is added to the log
      before tags move
    default: ""
  record:
    description: >-
      If `true`, the action signs a record of the promotion with the job's identity. Needs `id-token: write`
    default: "false"
  record-key:
    description: >-
      The private key that signs a record of the promotion, from a secret. It must not be the key of a builder
    default: ""
  signing-config:
    description: >-
      A Sigstore SigningConfig file with the services that log and timestamp the record, instead of the public instance
    default: ""
  page-url:
    description: The URL of the release page, for the job log and the job summary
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
    description: >-
      The release by digest. It is set if every tag in `tags` names the release. If `tags` is empty, one tag is enough
    value: ${{ steps.promote.outputs.image }}
  digest:
    description: The digest of the release, if `image` is set
    value: ${{ steps.promote.outputs.digest }}
  verdict:
    description: >-
      `met` if the image is approved. Otherwise the kind of failure, such as `short` or `dissent`
    value: ${{ steps.promote.outputs.verdict }}
  outcome:
    description: The outcome of the promotion, as in the JSON field `outcome`
    value: ${{ steps.promote.outputs.outcome }}
  tags:
    description: The tags that name the release now, one per line. Tags that stay on a newer release are not listed
    value: ${{ steps.promote.outputs.tags }}
  pending:
    description: "`true` if the version only lacks the votes of other builders"
    value: ${{ steps.promote.outputs.pending }}
  due:
    description: With `ready` and `dry-run`, each tag to write with its image. It is empty if there is no work
    value: ${{ steps.promote.outputs.due }}
  versions:
    description: With `ready` and `dry-run`, the versions in `due`
    value: ${{ steps.promote.outputs.versions }}
  json:
    description: The complete result, as JSON
    value: ${{ steps.promote.outputs.json }}

runs:
  using: composite
  steps:
    - name: Check the version of quorate
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/../setup/version.sh"
    - id: promote
      name: Promote the image
      shell: bash
      env:
        GITHUB_TOKEN: ${{ github.token }}
        JOB_TOKEN: ${{ github.token }}
        IMAGE: ${{ inputs.image }}
        TAGS: ${{ inputs.tags }}
        POLICY: ${{ inputs.policy }}
        POLICY_DIGEST: ${{ inputs.policy-digest }}
        QUORUM: ${{ inputs.quorum }}
        READY: ${{ inputs.ready == 'true' && 'yes' || '' }}
        ONLY: ${{ inputs.only }}
        PREFIX: ${{ inputs.commit-prefix }}
        ALLOW_PENDING: ${{ inputs.allow-pending == 'true' && 'yes' || '' }}
        COMMIT: ${{ inputs.ready == 'true' && 'any' || inputs.expect-commit }}
        GIT_REF: ${{ inputs.ready != 'true' && inputs.expect-commit == github.sha && github.ref || 'any' }}
        WAIT: ${{ inputs.wait }}
        ADOPT: ${{ inputs.adopt }}
        DRY_RUN: ${{ inputs.dry-run != 'false' && inputs.dry-run || '' }}
        TO: ${{ inputs.to }}
        TO_LOGIN: ${{ inputs.to-password && format('{0}:{1}', inputs.to-username, inputs.to-password) }}
        ANCHOR_KEY: ${{ inputs.anchor-key }}
        RECORD: ${{ (inputs.record == 'true' || inputs.record-key != '') && 'yes' || '' }}
        PROMOTE_KEY: ${{ inputs.record-key }}
        SIGNING_CONFIG: ${{ inputs.signing-config }}
        PAGE_URL: ${{ inputs.page-url }}
        EVIDENCE_FROM: ${{ inputs.evidence-from }}
        TRUSTED_ROOT: ${{ inputs.trusted-root }}
        PROMOTE_LOGIN: ${{ inputs.registry-password && format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
      run: |
        . "$GITHUB_ACTION_PATH/../setup/git-login.sh"
        if [ -z "$POLICY${QUORATE_POLICY_REF-}" ]; then export QUORATE_FETCH_POLICY=true; fi
        if [ "$POLICY_DIGEST" = any ]; then POLICY_DIGEST="${QUORATE_POLICY_DIGEST-any}"; fi
        if [ "$QUORUM" = any ]; then QUORUM="${QUORATE_QUORUM-any}"; fi
        quorate promote \
          ${READY:+--ready "--commit-prefix=$PREFIX"} \
          ${ONLY:+"--only=$ONLY"} \
          ${ALLOW_PENDING:+--allow-pending} \
          ${TAGS:+"--tag=$TAGS"} \
          ${POLICY:+"--policy=$POLICY"} \
          "--policy-digest=$POLICY_DIGEST" \
          "--quorum=$QUORUM" \
          "--expect-commit=$COMMIT" \
          "--ref=$GIT_REF" \
          ${WAIT:+"--wait=$WAIT"} \
          ${ADOPT:+"--adopt=$ADOPT"} \
          ${DRY_RUN:+--dry-run} \
          ${TO:+"--to=$TO"} \
          ${ANCHOR_KEY:+--release-log-key=env:ANCHOR_KEY} \
          ${RECORD:+--record} \
          ${PROMOTE_KEY:+--key=env:PROMOTE_KEY} \
          ${SIGNING_CONFIG:+"--signing-config=$SIGNING_CONFIG"} \
          ${PAGE_URL:+"--page-url=$PAGE_URL"} \
          ${EVIDENCE_FROM:+"--votes-from=$EVIDENCE_FROM"} \
          ${TRUSTED_ROOT:+"--trusted-root=$TRUSTED_ROOT"} \
          ${PROMOTE_LOGIN:+"--creds-env=${TO:+${IMAGE%%/*}=}PROMOTE_LOGIN"} \
          ${TO_LOGIN:+"--creds-env=${TO%%/*}=TO_LOGIN"} \
          -- "$IMAGE"
