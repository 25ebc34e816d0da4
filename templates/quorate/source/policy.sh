# shellcheck shell=bash
# A release is never judged by its own policy: all files are those of the default branch.
policy_ref="${QUORATE_JOB_POLICY_REF:-$CI_DEFAULT_BRANCH}"
case "$policy_ref" in refs/*) ;; *) policy_ref="refs/heads/$policy_ref" ;; esac
check_out_policy() {
  # Only `origin` follows the `clone_url` of the runner, but the job image may lack its login.
  remote=origin
  if ! GIT_TERMINAL_PROMPT=0 git fetch --quiet --depth=1 "$remote" "$policy_ref"; then
    remote="$CI_REPOSITORY_URL"
    git fetch --quiet --depth=1 "$remote" "$policy_ref"
  fi
  git checkout --quiet --force --detach FETCH_HEAD
  if [ ! -e "$QUORATE_JOB_POLICY" ]; then
    echo "error: $policy_ref does not have the policy $QUORATE_JOB_POLICY" >&2
    echo "hint: merge it there, or name its branch in the input \`policy-ref\`" >&2
    exit 2
  fi
}
check_out_policy
if [ "${QUORATE_JOB_POLICY_DIGEST-}" = any ]; then QUORATE_JOB_POLICY_DIGEST="${QUORATE_POLICY_DIGEST-any}"; fi
