# shellcheck shell=bash disable=SC2153,SC2154 # the job and policy.sh set the variables
mkdir -p quorate-pages
failed=0 dry_run='' source_tag='' commit="$CI_COMMIT_SHA"
# If the project has overridden `needs`, this job waits for the votes itself.
wait="$QUORATE_JOB_WAIT"
if [ -f quorate-wait ]; then wait="$(cat quorate-wait)"; fi
# The commit may have further versions. `late_votes` needs the git tag too.
if [ -n "${CI_COMMIT_TAG-}" ]; then export QUORATE_PROMOTE_REF="refs/tags/$CI_COMMIT_TAG"; fi
# A manual job promotes an existing release again, which moves tags away from a withdrawn release.
if [ -n "${QUORATE_JOB_MANUAL-}" ]; then
  commit=any wait=''
  mkdir -p quorate-indexes
  quorate resolve -- "$QUORATE_JOB_REPOSITORY:${RELEASE:?set this variable to the image tag of a valid release}" \
    >quorate-indexes/image
  source_tag=":${RELEASE%@*}"
  unset QUORATE_PROMOTE_REF
  if [ "${ROLL_BACK-}" = true ]; then export QUORATE_ALLOW_ROLLBACK=true; fi
fi
if [ "$QUORATE_JOB_DRY_RUN" != false ]; then dry_run=yes; fi
# Promotes a release, creates its page, and copies it: promote_release IMAGE COMMIT TAGS [late]
promote_release() {
  local name="${1##*/}" page url options tags="$3"
  page="quorate-pages/${name%%[:@]*}.html"
  url="${QUORATE_PAGE_URL:-$CI_JOB_URL/artifacts/file/$page}"
  options=("--policy=$QUORATE_JOB_POLICY" "--policy-digest=$QUORATE_JOB_POLICY_DIGEST"
    "--expect-commit=$2" ${wait:+"--wait=$wait"} ${QUORATE_JOB_ADOPT:+"--adopt=$QUORATE_JOB_ADOPT"} ${dry_run:+--dry-run})
  quorate promote ${tags:+"--tag=$tags"} "${options[@]}" ${QUORATE_JOB_RECORD_KEY:+--record "--key=$QUORATE_JOB_RECORD_KEY"} \
    ${QUORATE_JOB_PAGE:+"--page-url=$url"} -- "$1" || return
  if [ -n "$QUORATE_JOB_PAGE" ] && [ -z "$dry_run" ]; then
    quorate pack "--page=$QUORATE_JOB_PAGE" "--out=$page" "--policy=$QUORATE_JOB_POLICY" \
      "--policy-digest=$QUORATE_JOB_POLICY_DIGEST" -- "$1" || return
  fi
  if [ -z "$QUORATE_JOB_COPY_TO" ]; then return 0; fi
  if [ -n "${4-}" ]; then
    tags="$(late_votes copy-tags "$1" "$2" "$3" "$QUORATE_JOB_COPY_TO")" || return
    # Without tags, the copy would move all tags that the policy gives the release.
    if [ -z "$tags" ]; then return 0; fi
  fi
  quorate promote ${tags:+"--tag=$tags"} "${options[@]}" "--to=$QUORATE_JOB_COPY_TO" -- "$1"
}
# Fails if a tag such as `latest` names another release than the one that a person has entered: check_entered_release IMAGE
check_entered_release() {
  local plan
  if [ -z "${QUORATE_JOB_MANUAL-}" ]; then return 0; fi
  plan="$(quorate promote ${QUORATE_JOB_TAGS:+"--tag=$QUORATE_JOB_TAGS"} "--policy=$QUORATE_JOB_POLICY" \
    "--policy-digest=$QUORATE_JOB_POLICY_DIGEST" ${QUORATE_JOB_ADOPT:+"--adopt=$QUORATE_JOB_ADOPT"} --expect-commit=any \
    --dry-run --quiet --output=json -- "$1")" || return
  if [[ $plan != *'"action": "skipped"'* ]]; then return 0; fi
  echo "error: the promotion and any copy have finished, but a tag such as \`latest\` names another release" >&2
  echo "hint: to move back to $RELEASE, also set the variable ROLL_BACK to \`true\`" >&2
  return 1
}
late_votes() {
  QUORATE_POLICY="$QUORATE_JOB_POLICY" QUORATE_POLICY_DIGEST="$QUORATE_JOB_POLICY_DIGEST" \
    QUORATE_PROMOTE_TAG="$QUORATE_JOB_TAGS" QUORATE_ADOPT="${QUORATE_JOB_ADOPT:-${QUORATE_ADOPT-}}" \
    LATE_VOTES_REMOTE="$remote" bash -c "$QUORATE_JOB_LATE_VOTES" late-votes "$@"
}
# Succeeds if the version of this pipeline only waits for votes, and prints the next step: check_pending COMMAND IMAGE
check_pending() { [ -z "${QUORATE_JOB_MANUAL-}" ] && late_votes "$1" "$2" "$commit"; }
has_index=''
for index in quorate-indexes/*; do
  if [ ! -f "$index" ]; then continue; fi
  repository="$QUORATE_JOB_REPOSITORY" has_index=yes
  if [ -z "$QUORATE_JOB_PACKAGE" ]; then repository="$QUORATE_JOB_REPOSITORY/${index##*/}"; fi
  image="$repository$source_tag@$(cat "$index")"
  promote_release "$image" "$commit" "$QUORATE_JOB_TAGS" && check_entered_release "$image" && continue
  status=$?
  if [ "$QUORATE_JOB_ALLOW_PENDING" = true ] && check_pending is-pending "$image"; then
    # A later job that only takes the artifacts of this job gets no digest.
    : >"$index"
    if [ -f quorate-index ]; then : >quorate-index; fi
    continue
  fi
  failed=$status
  check_pending explain-pending "$image" 2>/dev/null || :
done
if [ -n "${QUORATE_JOB_MANUAL-}" ]; then
  rm -r quorate-indexes
  exit "$failed"
fi
# The source of a child pipeline is always `parent_pipeline`, so its trigger job passes on the real one.
if [ "${QUORATE_JOB_PARENT_SOURCE:-${CI_PIPELINE_SOURCE-}}" != schedule ]; then exit "$failed"; fi
# A scheduled pipeline with an index of its own is a nightly build.
if [ "$QUORATE_JOB_ALLOW_PENDING" = true ] || { [ -z "$has_index" ] && [ -n "$QUORATE_JOB_PACKAGE" ]; }; then
  releases="$(late_votes list "$QUORATE_JOB_REPOSITORY" "$QUORATE_JOB_PREFIX")" || failed=$?
  wait=5m
  unset QUORATE_PROMOTE_REF
  while read -r image commit tags version && [ -n "$image" ]; do
    promote_release "$image" "$commit" "$tags" late </dev/null && continue
    failed=$?
    echo "hint: to complete $version with its page and its copy, run the pipeline of its git tag again" >&2
  done <<<"$releases"
fi
exit "$failed"
