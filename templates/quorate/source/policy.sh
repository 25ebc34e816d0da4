# shellcheck shell=bash
# include .github/actions/setup/git-login.sh setting
# A release is never judged by its own policy. Each command fetches the branch of the policy, and follows it during a wait.
policy_ref="${QUORATE_JOB_POLICY_REF:-$CI_DEFAULT_BRANCH}"
case "$policy_ref" in refs/*) ;; *) policy_ref="refs/heads/$policy_ref" ;; esac
fetch_policy_commit() {
  GIT_TERMINAL_PROMPT=0 git fetch --quiet --depth=1 --no-tags --no-write-fetch-head "$remote" "+$policy_ref:refs/quorate/policy"
}
# Only `origin` follows the `clone_url` of the runner, but the job image may lack its login.
remote=origin
if ! fetch_policy_commit; then
  remote=gitlab
  add_git_setting "remote.$remote.url" "$CI_REPOSITORY_URL"
  fetch_policy_commit
fi
export QUORATE_FETCH_POLICY=true QUORATE_POLICY_REF="$remote/$policy_ref"
if [ "${QUORATE_JOB_POLICY_DIGEST-}" = any ]; then QUORATE_JOB_POLICY_DIGEST="${QUORATE_POLICY_DIGEST-any}"; fi
