# Assembles the images that earlier jobs of the run pushed into one index, and moves tags to it when the quorum is there. To
# be called by a workflow of your own; docs/github-actions.md says how.
#
# Both jobs check out the default branch, not the commit that is released: a release is never judged by its own policy.
name: release

on:
  workflow_call:
    inputs:
      image-name:
        description: The last part of the repository's name
        type: string
        required: true
      tags:
        description: >-
          The tags that shall name the release, with commas between them; without them, all that the policy
          gives it
        type: string
        default: ""
      registry:
        description: The host of the registry
        type: string
        default: ghcr.io
      namespace:
        description: The path before the name of the image, in lower case; `""` if there is none
        type: string
        default: ${{ github.repository }}
      arch:
        description: >-
          Assembles the images with the tags `git-<commit>-<arch>`, such as `amd64,arm64`, instead of those of `images.yml`
        type: string
        default: ""
      digest:
        description: The digest of an index that an earlier job pushed. Then nothing is assembled
        type: string
        default: ""
      release:
        description: >-
          The image tag of an existing release, which is promoted again. Then nothing is assembled. After a withdrawal, this
          moves `latest` to the newest valid release
        type: string
        default: ""
      commit-time:
        description: Writes the time of the commit into the index, as its creation time
        type: boolean
        default: true
      adopt:
        description: >-
          The digest of an image from before the project used quorate. Tags such as `latest` may move away from this image
        type: string
        default: ""
      dry-run:
        description: Moves no tag, and only reports what it would do
        type: boolean
        default: false
      policy:
        description: The policy, a file of the default branch
        type: string
        default: quorate.toml
      policy-ref:
        description: >-
          Another branch, tag or commit that has the policy and the files that it names. It must not be the commit that
          is released
        type: string
        default: ""
      policy-digest:
        description: Refuse any other policy than the one with this SHA-256; `any` refuses none
        type: string
        default: any
      quorum:
        description: Require more operators than the policy does; `any` requires no more
        type: string
        default: any
      trusted-root:
        description: >-
          The Sigstore trusted root, a file next to the policy, instead of that of the public instance
        type: string
        default: ""
      signing-config:
        description: The Sigstore services that log and timestamp the record, a file of the default branch
        type: string
        default: ""
      page:
        description: The empty release page, a file of the default branch. The job fills it, and keeps it as an artifact
        type: string
        default: ""
      page-url:
        description: The address of the release page, for the log and the summary of the job
        type: string
        default: ""
      current-url:
        description: The address of the page of the newest release, to which the release page links
        type: string
        default: ""
      wait:
        description: Wait for missing votes, for this long at most
        type: string
        default: 30m
      environment:
        description: The environment of GitHub in which tags are moved, with its reviewers
        type: string
        default: ""
      runs-on:
        description: The runner
        type: string
        default: ubuntu-24.04
      quorate:
        description: >-
          The output `quorate` of `images.yml`, whose program is then taken. Without it, one is built here
        type: string
        default: ""
    secrets:
      REGISTRY_USERNAME:
        description: Who logs in to another registry than ghcr.io
        required: false
      REGISTRY_PASSWORD:
        description: With which password
        required: false
      anchor-key:
        description: The private key of the log of releases, where the policy names one (`[[anchor]]`)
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
          The release by digest, if every tag in `tags` names it now; without `tags`, if at least one tag does
        value: >-
          ${{ jobs.promote.outputs.digest && format('{0}/{1}{2}@{3}', inputs.registry,
          inputs.namespace && format('{0}/', inputs.namespace) || '', inputs.image-name, jobs.promote.outputs.digest)
          || '' }}
      digest:
        description: The digest of the release, if `image` is set
        value: ${{ jobs.promote.outputs.digest }}
      tags:
        description: The tags that name it now, a line each
        value: ${{ jobs.promote.outputs.tags }}

permissions: {}

jobs:
  assemble:
    name: assemble ${{ inputs.image-name }}
    runs-on: ${{ inputs.runs-on }}
    permissions:
      contents: read
      packages: write # to write the index
    # GitHub drops an output that contains a secret, as the name of an image can contain that of a user.
    outputs:
      digest: ${{ inputs.digest || steps.index.outputs.digest }}
      quorate: ${{ steps.setup.outputs.built }}
    steps:
      # Only the time is read from this commit. The next checkout replaces its files.
      - if: inputs.commit-time && inputs.digest == '' && inputs.release == ''
        uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          ref: ${{ github.sha }}
          persist-credentials: false
      - id: commit
        if: inputs.commit-time && inputs.digest == '' && inputs.release == ''
        run: |
          time="$(git show --no-patch --format=%ct HEAD)"
          echo "time=$time" >>"$GITHUB_OUTPUT"
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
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
        if: inputs.digest == '' && inputs.release == ''
        uses: $/.github/actions/assemble
        with:
          target: ${{ inputs.registry }}/${{ inputs.namespace && format('{0}/', inputs.namespace) }}${{ inputs.image-name }}:git-${{ github.sha }}
          artifacts: ${{ inputs.arch == '' && format('image-{0}-*', inputs.image-name) || '' }}
          from-tags: >-
            ${{ inputs.arch && format('{0}/{1}{2}:git-{3}', inputs.registry,
            inputs.namespace && format('{0}/', inputs.namespace) || '', inputs.image-name, github.sha) || '' }}
          arch: ${{ inputs.arch }}
          commit-time: ${{ steps.commit.outputs.time }}
          policy: ${{ inputs.policy }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
  promote:
    name: promote ${{ inputs.image-name }}
    needs: assemble
    runs-on: ${{ inputs.runs-on }}
    environment: ${{ inputs.environment }}
    permissions:
      contents: read
      packages: write # to move tags
    # One after another; a run that moves tags is never cut short, and none that waits is dropped for
    # a later one.
    concurrency:
      group: quorate-promote-${{ inputs.registry }}/${{ inputs.namespace }}/${{ inputs.image-name }}
      cancel-in-progress: false
      queue: max
    outputs:
      digest: ${{ steps.promote.outputs.digest }}
      tags: ${{ steps.promote.outputs.tags }}
    steps:
      - uses: actions/checkout@9c091bb21b7c1c1d1991bb908d89e4e9dddfe3e0 # v7.0.0
        with:
          ref: ${{ inputs.policy-ref || github.event.repository.default_branch }}
          persist-credentials: false
      - uses: $/.github/actions/setup
        with:
          built: ${{ needs.assemble.outputs.quorate }}
      - id: promote
        uses: $/.github/actions/promote
        with:
          image: ${{ inputs.registry }}/${{ inputs.namespace && format('{0}/', inputs.namespace) }}${{ inputs.image-name }}${{ inputs.release && ':' || '@' }}${{ inputs.release || needs.assemble.outputs.digest }}
          expect-commit: ${{ inputs.release && 'any' || github.sha }}
          tags: ${{ inputs.tags }}
          policy: ${{ inputs.policy }}
          policy-digest: ${{ inputs.policy-digest }}
          quorum: ${{ inputs.quorum }}
          adopt: ${{ inputs.adopt }}
          dry-run: ${{ inputs.dry-run }}
          trusted-root: ${{ inputs.trusted-root }}
          wait: ${{ inputs.release == '' && inputs.wait || '' }}
          anchor-key: ${{ secrets.anchor-key }}
          record-key: ${{ secrets.record-key }}
          signing-config: ${{ inputs.signing-config }}
          page-url: ${{ inputs.page-url }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
      - id: page
        if: inputs.page != '' && steps.promote.outputs.image != ''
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
          trusted-root: ${{ inputs.trusted-root }}
          registry-username: ${{ secrets.REGISTRY_USERNAME || github.actor }}
          registry-password: ${{ secrets.REGISTRY_PASSWORD }}
      - if: steps.page.outputs.folder != ''
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: page-${{ inputs.image-name }}
          path: ${{ steps.page.outputs.folder }}
          if-no-files-found: error
          overwrite: true
