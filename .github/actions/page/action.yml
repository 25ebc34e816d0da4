name: Publish a release page
description: >-
  Writes one HTML file that verifies an approved image in a browser, and attaches it to a release on GitHub, Forgejo or
  Gitea. Needs `quorate` on PATH, and a checkout. Attaching also needs `curl`, `jq` and a token with `contents: write`.

inputs:
  image:
    description: The approved image, preferably by digest
    required: true
  page:
    description: >-
      The file with the empty release page. Like the policy, it must not come from the commit that is released
    required: true
  name:
    description: The file name of the release page
    default: release.html
  release:
    description: The git tag of the release. A missing release is created. If empty, the action only writes the file
    default: ${{ startsWith(github.ref, 'refs/tags/') && github.ref_name || '' }}
  token:
    description: The token that attaches the file
    default: ${{ github.token }}
  current-url:
    description: The URL of the newest release's page. The release page links to it
    default: ""
  policy:
    description: >-
      A policy file on the disk, such as a generated one. If empty, the action fetches `quorate.toml`, or the path in
      QUORATE_POLICY, from the default branch. The page contains the policy, with its comments
    default: ""
  policy-digest:
    description: The SHA-256 digest that the policy must have. With `any`, only the job's QUORATE_POLICY_DIGEST applies
    default: any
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
  folder:
    description: A folder that contains only the release page
    value: ${{ steps.pack.outputs.folder }}

runs:
  using: composite
  steps:
    - name: Check the version of quorate
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/../setup/version.sh"
    - id: pack
      name: Write the page
      shell: bash
      env:
        GITHUB_TOKEN: ${{ github.token }}
        JOB_TOKEN: ${{ github.token }}
        TEMP: ${{ runner.temp }}
        IMAGE: ${{ inputs.image }}
        PAGE: ${{ inputs.page }}
        NAME: ${{ inputs.name }}
        CURRENT_URL: ${{ inputs.current-url }}
        POLICY: ${{ inputs.policy }}
        POLICY_DIGEST: ${{ inputs.policy-digest }}
        EVIDENCE_FROM: ${{ inputs.evidence-from }}
        TRUSTED_ROOT: ${{ inputs.trusted-root }}
        PAGE_LOGIN: ${{ inputs.registry-password && format('{0}:{1}', inputs.registry-username, inputs.registry-password) }}
      run: |
        . "$GITHUB_ACTION_PATH/../setup/git-login.sh"
        if [ -z "$POLICY${QUORATE_POLICY_REF-}" ]; then export QUORATE_FETCH_POLICY=true; fi
        if [ "$POLICY_DIGEST" = any ]; then POLICY_DIGEST="${QUORATE_POLICY_DIGEST-any}"; fi
        folder="$(mktemp -d "$TEMP/quorate-page.XXXXXX")"
        quorate pack "--page=$PAGE" "--out=$folder/${NAME//\//-}" ${POLICY:+"--policy=$POLICY"} "--policy-digest=$POLICY_DIGEST" \
          ${CURRENT_URL:+"--current-url=$CURRENT_URL"} ${TRUSTED_ROOT:+"--trusted-root=$TRUSTED_ROOT"} \
          ${EVIDENCE_FROM:+"--votes-from=$EVIDENCE_FROM"} ${PAGE_LOGIN:+--creds-env=PAGE_LOGIN} -- "$IMAGE"
        echo "folder=$folder" >>"$GITHUB_OUTPUT"
    - if: inputs.release != ''
      shell: bash
      env:
        FOLDER: ${{ steps.pack.outputs.folder }}
        RELEASES: ${{ github.api_url }}/repos/${{ github.repository }}/releases
        TAG: ${{ inputs.release }}
        TOKEN: ${{ inputs.token }}
      run: bash "$GITHUB_ACTION_PATH/attach.sh" "$FOLDER"/*
