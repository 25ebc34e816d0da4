# shellcheck shell=bash disable=SC2154 # policy.sh sets `policy_ref`
# The other files, such as the empty release page, do not come from the release either.
git checkout --quiet --force --detach refs/quorate/policy
if [ ! -e "$QUORATE_JOB_POLICY" ]; then
  echo "error: $policy_ref does not have the policy $QUORATE_JOB_POLICY" >&2
  echo "hint: merge it there, or name its branch in the input \`policy-ref\`" >&2
  exit 2
fi
