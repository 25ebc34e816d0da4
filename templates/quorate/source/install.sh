# shellcheck shell=bash disable=SC2154 # version.sh sets `needed_version`
# include .github/actions/setup/version.sh version
# include .github/actions/setup/setup.sh download
if ! { command -v quorate >/dev/null && accept_program "$(command -v quorate)"; }; then
  installed="$(mktemp -d)" && export PATH="$installed/bin:$PATH"
  if ! download_quorate "$installed"; then
    if [ -z "$QUORATE_JOB_SOURCE" ]; then
      echo "error: the job image has no quorate of version $needed_version or later" >&2
      echo "hint: add that version to the job image, or set the input compile-from" >&2
      exit 2
    fi
    compiled="quorate-program/$(uname -s)-$(uname -m)"
    # Only an earlier job may provide the program, not the commit.
    committed="$(git ls-files -- quorate-program)"
    if [ -n "$committed" ]; then rm -rf quorate-program; fi
    if [ -f "$compiled" ]; then
      mkdir -p "$installed/bin"
      install -m 755 "$compiled" "$installed/bin/quorate"
    else
      # Outside of the checkout, whose settings for cargo belong to the commit.
      (cd "$installed" && cargo install --locked --root . \
        "--git=https://${QUORATE_JOB_SOURCE%@*}" "--rev=${QUORATE_JOB_SOURCE##*@}" quorate)
      mkdir -p quorate-program
      cp "$installed/bin/quorate" "$compiled"
    fi
    require_program "$installed/bin/quorate" "set the input compile-from to a commit of quorate $needed_version"
  fi
fi
