name: checkout
description: Stand-in for actions/checkout. Fetches one commit from the forge with the token of the job, without LFS files.
inputs:
  ref: { description: The git ref instead of the ref of the run, default: "" }
  path: { description: The folder of the checkout, default: . }
  sparse-checkout: { description: The only folder to check out, default: "" }
  persist-credentials: { description: Whether later steps can use the token, default: "true" }
runs:
  using: composite
  steps:
    - shell: bash
      env:
        REF: ${{ inputs.ref }}
        FOLDER: ${{ inputs.path }}
        SPARSE: ${{ inputs.sparse-checkout }}
        TOKEN: ${{ github.token }}
        KEEPS_LOGIN: ${{ inputs.persist-credentials }}
        GIT_LFS_SKIP_SMUDGE: "1"
      run: |
        mkdir -p "$FOLDER" && cd "$FOLDER"
        git init --quiet .
        if [ -n "$SPARSE" ]; then git sparse-checkout set "$SPARSE"; fi
        git config remote.origin.url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
        login="Authorization: Basic $(printf 'x-access-token:%s' "$TOKEN" | base64 --wrap=0)"
        git config "http.$GITHUB_SERVER_URL/.extraheader" "$login"
        # Like the real action, this leaves a local branch or a git tag.
        ref="${REF:-$GITHUB_REF}" branch="${REF:-${GITHUB_REF#refs/heads/}}"
        if [[ $ref == refs/tags/* ]]; then
          refspec="+$ref:$ref" head=(--detach)
        else
          refspec="+refs/heads/$branch:refs/remotes/origin/$branch" head=(-B "$branch")
        fi
        git fetch --quiet --depth=1 --no-tags origin "$refspec"
        if [ "$KEEPS_LOGIN" != true ]; then git config --unset "http.$GITHUB_SERVER_URL/.extraheader"; fi
        git checkout --quiet --force "${head[@]}" "${refspec#*:}"
