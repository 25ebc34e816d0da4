# Assembles the images of earlier jobs into one index, and moves tags to the index when it has a quorum. Call this workflow
# from your own workflow, as described in docs/reference/actions.md.
#
# Both jobs check out the default branch, not the commit that is released: a release is never judged by its own policy.
# Each decision fetches the policy again, and follows it during a wait.
name: release

on:
  workflow_call:
    inputs:
      image-name:
        description: The last part of the repository name
        type: string
        required: true
      tags:
        description: >-
          The tags to move to the release, separated by commas. If empty, all tags that the policy gives the release
        type: string
        default: ""
      registry:
        description: The registry host
        type: string
        default: ghcr.io
      namespace:
        description: The repository path before the image name, in lower case. `""` if there is none
        type: string
        default: ${{ github.repository }}
      arch:
        description: >-
          Architectures, such as `amd64,arm64`. The workflow then assembles the images with the tags
          `git-<commit>-<arch>`, instead of the images from `images.yml`
        type: string
        default: ""
      digest:
        description: The digest of an index that an earlier job pushed. The workflow then assembles nothing
        type: string
        default: ""
      release:
        description: >-
          The image tag of an existing release to promote again. The workflow then assembles nothing. After a
          withdrawal, this moves `latest` to the newest valid release. The run fails unless `latest` ends on this release
        type: string
        default: ""
      roll-back:
        description: With `release`, lets tags such as `latest` move back from a newer release, and keeps them away from it
        type: boolean
        default: false
      late-votes:
        description: >-
          For a scheduled run. The workflow assembles nothing, and promotes each approved version that has a git tag and
          lacks its version tag. It also moves tags back from withdrawn releases. It fails if a builder dissents, or if a tag
          such as `latest` is behind a released version
        type: boolean
        default: false
      allow-pending:
        description: >-
          If a version still lacks the votes of other builders after `wait`, the workflow succeeds and moves no tag. Later
          jobs must then check the output `image`. Only set this together with a scheduled run
        type: boolean
        default: false
      commit-prefix:
        description: The text before the commit in the tags of candidates. Each variant of an image needs its own
        type: string
        default: git-
      description:
        description: One line for the annotation `org.opencontainers.image.description` of the index
        type: string
        default: ""
      copy-to:
        description: >-
          A second repository, such as `docker.io/acme/app`. It gets each release with its votes and tags. The policy
          needs a rule for it, with the first repository in `names`
        type: string
        default: ""
      commit-time:
        description: Whether the index gets the time of the commit as its creation time
        type: boolean
        default: true
      tag-with-ref:
        description: >-
          Whether the index also gets the tag `git-<commit>-<ref>`. With it, a second builder finds the image of each
          ref of a commit
        type: boolean
        default: false
      adopt:
        description: >-
          Images from before the project used quorate, which tags such as `latest` may leave: `previous` for the release
          with the highest version tag, or digests, separated by commas
        type: string
        default: ""
      dry-run:
        description: If `true`, the workflow moves no tag, and only reports what it would do
        type: boolean
        default: false
      policy:
        description: The policy file, on the default branch
        type: string
        default: quorate.toml
      policy-ref:
        description: >-
          The branch, commit or full ref such as `refs/tags/policy` with the policy and the files that it names, instead of
          the default branch. It must not be the commit that is released
        type: string
        default: ""
      policy-digest:
        description: The SHA-256 digest that the policy must have. `any` accepts every policy
        type: string
        default: any
      quorum:
        description: >-
          The number of operators that must agree, if it is higher than in the policy. `any` keeps the quorum of the
          policy
        type: string
        default: any
      evidence-from:
        description: Further repositories with votes, separated by commas
        type: string
        default: ""
      trusted-root:
        description: >-
          A Sigstore trusted root file to use instead of the public Sigstore instance. It is read from the same branch
          as the policy
        type: string
        default: ""
      signing-config:
        description: >-
          A Sigstore SigningConfig file with the services that log and timestamp the record, on the default branch
        type: string
        default: ""
      page:
        description: >-
          The file with the empty release page, on the default branch. The job fills the page, and uploads it as an
          artifact
        type: string
        default: ""
      page-url:
        description: The URL of the release page, for the job log and the job summary
        type: string
        default: ""
      current-url:
        description: The URL of the newest release's page. The release page links to it
        type: string
        default: ""
      wait:
        description: The maximum time to wait for missing votes
        type: string
        default: 30m
      environment:
        description: The GitHub environment of the job that moves tags. Its required reviewers apply
        type: string
        default: ""
      runs-on:
        description: The label of the runner
        type: string
        default: ubuntu-24.04
      quorate:
        description: >-
          The output `quorate` of `images.yml`, to use the same program. If empty, this workflow sets up its own program
        type: string
        default: ""
    secrets:
      REGISTRY_USERNAME:
        description: The user name for a registry other than ghcr.io
        required: false
      REGISTRY_PASSWORD:
        description: The password for `REGISTRY_USERNAME`
        required: false
      COPY_USERNAME:
        description: The user name for the registry of `copy-to`, unless that is ghcr.io or the first registry
        required: false
      COPY_PASSWORD:
        description: The password for `COPY_USERNAME`
        required: false
      anchor-key:
        description: The private key of the release log, if the policy has one (`[[anchor]]`)
        required: false
      record-key:
        description: The private key that signs a record of the promotion, for cosign. It must not be the key of a builder
        required: false
      release-token:
        description: A token that may write releases. It attaches the release page to the release of the git tag
        required: false
    outputs:
      image:
        description: >-
          The release by digest. It is set if every tag in `tags` names the release. If `tags` is empty, one tag is
          enough. If a run has several late versions, and one is for `latest`, the outputs describe only that one
        value: >-
          ${{ startsWith(jobs.promote.outputs.digest, 'sha256:') && format('{0}/{1}{2}@{3}', inputs.registry,
          inputs.namespace && format('{0}/', inputs.namespace) || '', inputs.image-name, jobs.promote.outputs.digest)
          || '' }}
      digest:
        description: The digest of the release, if `image` is set
        value: ${{ jobs.promote.outputs.digest }}
      tags:
        description: The tags that name the release now, one per line
        value: ${{ jobs.promote.outputs.tags }}

permissions: {}

jobs:
  assemble:
    name: assemble ${{ inputs.image-name }}
    runs-on: ${{ inputs.runs-on }}
    permissions:
      contents: read
      packages: write # to write the index
    # The outputs have no image name. It may contain a user name, and GitHub drops an output that contains a secret.
    outputs:
      digest: ${{ inputs.digest || steps.index.outputs.digest }}
      quorate: ${{ steps.setup.outputs.built }}
      votes: ${{ steps.votes.outcome }}
      pending: ${{ inputs.allow-pending && steps.votes.outputs.pending || '' }}
      due: ${{ steps.late.outputs.due }}
      versions: ${{ steps.late.outputs.versions }}
    steps:
      # Only the time is read from this commit. The next checkout replaces its files.
      - if: inputs.commit-time && inputs.digest == '' && inputs.release == '' && !inputs.late-votes
        uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: ${{ github.sha }}
          persist-credentials: false
      - id: commit
        if: inputs.commit-time && inputs.digest == '' && inputs.release == '' && !inputs.late-votes
        run: |
          time="$(git show --no-patch --no-show-signature --format=%ct HEAD)"
          echo "time=$time" >>"$GITHUB_OUTPUT"
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: ${{ inputs.policy-ref || github.event.repository.default_branch }}
          persist-credentials: false
      - env:
          POLICY: ${{ inputs.policy }}
        run: |
          if [ ! -e "$POLICY" ]; then
            echo '::error title=quorate::The default branch does not have the policy. Merge it there, or name its branch in `policy-ref`'
            exit 2
          fi
      - id: setup
        uses: $/.github/actions/setup
        with:
          built: ${{ inputs.quorate }}
          keep: ${{ inputs.image-name }}-release
      - id: index
        if: inputs.digest == '' && inputs.release == '' && !inputs.late-votes
        uses: $/.github/actions/assemble
        with:
          target: ${{ inputs.registry }}/${{ inputs.namespace && format('{0}/', inputs.namespace) }}${{ inputs.image-name }}:${{ inputs.commit-prefix }}${{ github.sha }}
          artifacts: ${{ inputs.arch == '' && format('image-{0}-*', inputs.image-name) || '' }}
          from-tags: >-
            ${{ inputs.arch && format('{0}/{1}{2}:{3}{4}', inputs.registry,
            inputs.namespace && format('{0}/', inputs.namespace) || '', inputs.image-name, inputs.commit-prefix, github.sha) || '' }}
          arch: ${{ inputs.arch }}
          tags: ${{ inputs.tag-with-ref && format('{0}{1}-{2}', inputs.commit-prefix, github.sha, '{ref}') || '' }}
          annotations: ${{ inputs.description && format('org.opencontainers.image.description={0}', inputs.description) }}
          commit-time: ${{ steps.commit.outputs.time }}
          policy: ${{ inputs.policy }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
      # In the next job, a release without votes would hold up hotfixes and withdrawals. That job reports a failure.
      - id: votes
        name: Wait for the votes
        if: inputs.release == '' && !inputs.late-votes && (inputs.wait != '' || inputs.allow-pending)
        continue-on-error: true
        uses: $/.github/actions/promote
        with:
          image: ${{ inputs.registry }}/${{ inputs.namespace && format('{0}/', inputs.namespace) }}${{ inputs.image-name }}@${{ inputs.digest || steps.index.outputs.digest }}
          expect-commit: ${{ github.sha }}
          tags: ${{ inputs.tags }}
          policy: ${{ inputs.policy }}
          policy-digest: ${{ inputs.policy-digest }}
          quorum: ${{ inputs.quorum }}
          adopt: ${{ inputs.adopt }}
          dry-run: true
          evidence-from: ${{ inputs.evidence-from }}
          trusted-root: ${{ inputs.trusted-root }}
          wait: ${{ inputs.wait }}
          allow-pending: ${{ inputs.allow-pending }}
          anchor-key: ${{ secrets.anchor-key }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
        env:
          QUORATE_FETCH_POLICY: "true"
          QUORATE_POLICY_REF: origin/${{ inputs.policy-ref || 'HEAD' }}
          QUORATE_CI: ${{ inputs.allow-pending && 'auto' || 'none' }}
      # Reviewers are only asked if there is something to promote.
      - id: late
        name: Find late versions
        if: inputs.late-votes
        uses: $/.github/actions/promote
        with:
          image: ${{ inputs.registry }}/${{ inputs.namespace && format('{0}/', inputs.namespace) }}${{ inputs.image-name }}
          ready: true
          commit-prefix: ${{ inputs.commit-prefix }}
          tags: ${{ inputs.tags }}
          policy: ${{ inputs.policy }}
          policy-digest: ${{ inputs.policy-digest }}
          quorum: ${{ inputs.quorum }}
          adopt: ${{ inputs.adopt }}
          dry-run: true
          evidence-from: ${{ inputs.evidence-from }}
          trusted-root: ${{ inputs.trusted-root }}
          anchor-key: ${{ secrets.anchor-key }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
        env:
          QUORATE_FETCH_POLICY: "true"
          QUORATE_POLICY_REF: origin/${{ inputs.policy-ref || 'HEAD' }}
  # Late versions pass through this job too, so they need the same reviewers.
  promote:
    name: promote ${{ inputs.image-name }} ${{ needs.assemble.outputs.versions }}
    needs: assemble
    # A dissent fails the scheduled run, but does not hold up other versions.
    if: >-
      ${{ !cancelled() && (needs.assemble.outputs.due != ''
      || !inputs.late-votes && needs.assemble.result == 'success' && needs.assemble.outputs.pending != 'true') }}
    runs-on: ${{ inputs.runs-on }}
    environment: ${{ inputs.environment }}
    permissions:
      contents: read
      packages: write # to move tags
    # Promotions run one after another. A later run cancels neither a running nor a waiting promotion.
    concurrency:
      group: quorate-promote-${{ inputs.registry }}/${{ inputs.namespace }}/${{ inputs.image-name }}
      cancel-in-progress: false
      queue: max
    outputs:
      digest: ${{ steps.promote.outputs.digest }}
      tags: ${{ steps.promote.outputs.tags }}
    env:
      QUORATE_FETCH_POLICY: "true"
      QUORATE_POLICY_REF: origin/${{ inputs.policy-ref || 'HEAD' }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: ${{ inputs.policy-ref || github.event.repository.default_branch }}
          persist-credentials: false
      - uses: $/.github/actions/setup
        with:
          built: ${{ needs.assemble.outputs.quorate }}
      - id: promote
        uses: $/.github/actions/promote
        with:
          image: ${{ inputs.registry }}/${{ inputs.namespace && format('{0}/', inputs.namespace) }}${{ inputs.image-name }}${{ !inputs.late-votes && (inputs.release && format(':{0}', inputs.release) || format('@{0}', needs.assemble.outputs.digest)) || '' }}
          expect-commit: ${{ inputs.release && 'any' || github.sha }}
          ready: ${{ inputs.late-votes }}
          only: ${{ needs.assemble.outputs.due }}
          commit-prefix: ${{ inputs.commit-prefix }}
          to: ${{ inputs.late-votes && inputs.copy-to || '' }}
          to-username: ${{ secrets.COPY_USERNAME || github.actor }}
          to-password: ${{ inputs.late-votes && inputs.copy-to && secrets.COPY_PASSWORD || '' }}
          tags: ${{ inputs.tags }}
          policy: ${{ inputs.policy }}
          policy-digest: ${{ inputs.policy-digest }}
          quorum: ${{ inputs.quorum }}
          adopt: ${{ inputs.adopt }}
          dry-run: ${{ inputs.dry-run }}
          evidence-from: ${{ inputs.evidence-from }}
          trusted-root: ${{ inputs.trusted-root }}
          # The votes are there, so this only outlasts an outage.
          wait: ${{ (inputs.late-votes || needs.assemble.outputs.votes == 'success') && '5m' || '' }}
          anchor-key: ${{ secrets.anchor-key }}
          record-key: ${{ secrets.record-key }}
          signing-config: ${{ inputs.signing-config }}
          page-url: ${{ inputs.page-url }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
        env:
          QUORATE_ALLOW_ROLLBACK: ${{ inputs.release != '' && inputs.roll-back && 'true' || 'false' }}
          # Otherwise, a later job would deploy another release than the one that a person has entered.
          QUORATE_EXPECT_ALL_TAGS: ${{ inputs.release != '' }}
      # A run that fails can still have released a version.
      - id: page
        if: ${{ !cancelled() && inputs.page != '' && steps.promote.outputs.image != '' }}
        uses: $/.github/actions/page
        with:
          image: ${{ steps.promote.outputs.image }}
          page: ${{ inputs.page }}
          name: ${{ inputs.image-name }}.html
          release: ${{ secrets.release-token != '' && inputs.release == '' && github.ref_type == 'tag' && github.ref_name || '' }}
          token: ${{ secrets.release-token }}
          current-url: ${{ inputs.current-url }}
          policy: ${{ inputs.policy }}
          policy-digest: ${{ inputs.policy-digest }}
          evidence-from: ${{ inputs.evidence-from }}
          trusted-root: ${{ inputs.trusted-root }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
      - if: ${{ !cancelled() && steps.page.outputs.folder != '' }}
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: page-${{ inputs.image-name }}
          path: ${{ steps.page.outputs.folder }}
          if-no-files-found: error
          overwrite: true
      - name: Copy the release
        if: ${{ !cancelled() && !inputs.late-votes && inputs.copy-to != '' && steps.promote.outputs.image != '' }}
        uses: $/.github/actions/promote
        with:
          image: ${{ inputs.release && format('{0}/{1}{2}:{3}', inputs.registry, inputs.namespace && format('{0}/', inputs.namespace) || '', inputs.image-name, inputs.release) || steps.promote.outputs.image }}
          to: ${{ inputs.copy-to }}
          expect-commit: ${{ inputs.release && 'any' || github.sha }}
          tags: ${{ inputs.tags }}
          policy: ${{ inputs.policy }}
          policy-digest: ${{ inputs.policy-digest }}
          quorum: ${{ inputs.quorum }}
          adopt: ${{ inputs.adopt }}
          dry-run: ${{ inputs.dry-run }}
          evidence-from: ${{ inputs.evidence-from }}
          trusted-root: ${{ inputs.trusted-root }}
          anchor-key: ${{ secrets.anchor-key }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
          to-username: ${{ secrets.COPY_USERNAME || github.actor }}
          to-password: ${{ secrets.COPY_PASSWORD }}
        env:
          QUORATE_ALLOW_ROLLBACK: ${{ inputs.release != '' && inputs.roll-back && 'true' || 'false' }}
