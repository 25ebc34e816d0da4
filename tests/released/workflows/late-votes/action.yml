name: Set up late-votes
description: >-
  Puts the script `late-votes` on PATH. It finds the versions whose last vote came after their release job. The script needs
  `quorate`, git and jq.

runs:
  using: composite
  steps:
    - name: Check the version of quorate
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/../setup/version.sh"
    - shell: bash
      run: | # zizmor: ignore[github-env] the folder has only this script
        folder="$(mktemp -d "$RUNNER_TEMP/late-votes.XXXXXX")"
        install -m 755 "$GITHUB_ACTION_PATH/late-votes.sh" "$folder/late-votes"
        echo "$folder" >>"$GITHUB_PATH"
