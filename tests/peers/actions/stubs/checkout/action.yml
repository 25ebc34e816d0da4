name: Stand-in for actions/checkout
description: Fetches a ref from the repository $ORIGIN. act itself copies the checkout if no ref is given
inputs:
  ref: { description: What to fetch, required: true }
  path: { description: The folder of the checkout, default: . }
  sparse-checkout: { description: Not used, default: "" }
  persist-credentials: { description: Not used, default: "false" }
runs:
  using: composite
  steps:
    - shell: bash
      env:
        REF: ${{ inputs.ref }}
        FOLDER: ${{ inputs.path }}
      run: |
        mkdir -p "$FOLDER" && cd "$FOLDER"
        git init -q .
        git config remote.origin.url "$FORGE"
        # Like the real action, this leaves a local branch, or else the ref that it has fetched.
        branch="${REF#refs/heads/}"
        if git fetch -q "$ORIGIN" "+refs/heads/$branch:refs/remotes/origin/$branch" 2>/dev/null; then
          git checkout -q --force -B "$branch" "refs/remotes/origin/$branch"
        else
          if [[ $REF == refs/tags/* ]]; then REF="+$REF:$REF"; fi
          git fetch -q "$ORIGIN" "$REF"
          git checkout -q --force --detach FETCH_HEAD
        fi
        # For a later checkout, act copies over git's read-only objects, which only root could do.
        chmod -R u+w .git
