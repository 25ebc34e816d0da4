# shellcheck shell=bash
# With all votes, the next job only has to outlast an outage.
echo 5m >quorate-wait
if [ -n "${CI_COMMIT_TAG-}" ]; then export QUORATE_PROMOTE_REF="refs/tags/$CI_COMMIT_TAG"; fi
invalid='' judged=''
for index in quorate-indexes/*; do
  if [ ! -f "$index" ]; then continue; fi
  repository="$QUORATE_JOB_REPOSITORY"
  if [ -z "$QUORATE_JOB_PACKAGE" ]; then repository="$QUORATE_JOB_REPOSITORY/${index##*/}"; fi
  status=0
  quorate promote --dry-run ${QUORATE_JOB_TAGS:+"--tag=$QUORATE_JOB_TAGS"} "--policy=$QUORATE_JOB_POLICY" \
    "--policy-digest=$QUORATE_JOB_POLICY_DIGEST" "--expect-commit=$CI_COMMIT_SHA" "--wait=$QUORATE_JOB_WAIT" \
    ${QUORATE_JOB_ADOPT:+"--adopt=$QUORATE_JOB_ADOPT"} -- "$repository@$(cat "$index")" || status=$?
  if [ "$status" != 0 ]; then : >quorate-wait; fi
  if [ "$status" = 2 ]; then invalid=yes; else judged=yes; fi
done
# An invalid request for one image must not stop the other images.
if [ -n "$invalid" ] && [ -z "$judged" ]; then exit 2; fi
