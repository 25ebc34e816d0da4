# shellcheck shell=bash disable=SC2153 # the job sets the variables
mkdir -p quorate-pages
failed=0 dry_run='' promoted="$(mktemp)"
if [ "$QUORATE_JOB_DRY_RUN" != false ]; then dry_run=yes; fi
policy=("--policy=$QUORATE_JOB_POLICY" "--policy-digest=$QUORATE_JOB_POLICY_DIGEST")
promote() {
  quorate promote "${policy[@]}" ${QUORATE_JOB_TAGS:+"--tag=$QUORATE_JOB_TAGS"} ${QUORATE_JOB_ADOPT:+"--adopt=$QUORATE_JOB_ADOPT"} \
    "--expect-commit=$commit" ${wait:+"--wait=$wait"} ${dry_run:+--dry-run} "$@" || failed=$?
}
# Promotes, creates the page, and sets `image` to the result. It is empty without a release: release IMAGE [OPTION…]
release() {
  local name="${1##*/}" page
  page="quorate-pages/${name%%[:@]*}.html" image="$1"
  : >"$promoted"
  promote "${@:2}" "--digest-file=$promoted" ${QUORATE_JOB_RECORD_KEY:+--record "--key=$QUORATE_JOB_RECORD_KEY"} \
    ${QUORATE_JOB_PAGE:+"--page-url=${QUORATE_PAGE_URL:-$CI_JOB_URL/artifacts/file/$page}"} -- "$1"
  if [ -n "$dry_run" ]; then return; fi
  if [ -s "$promoted" ]; then image="${1%@*}@$(cat "$promoted")"; else image=''; fi
  if [ -n "$image" ] && [ -n "$QUORATE_JOB_PAGE" ]; then
    quorate pack "--page=$QUORATE_JOB_PAGE" "--out=$page" "${policy[@]}" -- "$image" || failed=$?
  fi
}
copy() { if [ -n "$image" ] && [ -n "$QUORATE_JOB_COPY_TO" ]; then promote "--to=$QUORATE_JOB_COPY_TO" -- "$image"; fi; }

# A manual job promotes an existing release again, which moves tags away from a withdrawn release.
if [ -n "${QUORATE_JOB_MANUAL-}" ]; then
  commit=any wait=''
  if [ "${ROLL_BACK-}" = true ]; then export QUORATE_ALLOW_ROLLBACK=true; fi
  release "$QUORATE_JOB_REPOSITORY:${RELEASE:?set this variable to the image tag of a valid release}" --expect-all-tags
  copy
  exit "$failed"
fi

# If the project has overridden `needs`, this job waits for the votes itself.
commit="$CI_COMMIT_SHA" wait="$QUORATE_JOB_WAIT" has_index=''
if [ -f quorate-wait ]; then wait="$(cat quorate-wait)"; fi
# The commit may have further versions.
if [ -n "${CI_COMMIT_TAG-}" ]; then export QUORATE_PROMOTE_REF="refs/tags/$CI_COMMIT_TAG"; fi
for index in quorate-indexes/*; do
  if [ ! -f "$index" ]; then continue; fi
  repository="$QUORATE_JOB_REPOSITORY" has_index=yes
  if [ -z "$QUORATE_JOB_PACKAGE" ]; then repository="$QUORATE_JOB_REPOSITORY/${index##*/}"; fi
  QUORATE_ALLOW_PENDING="$QUORATE_JOB_ALLOW_PENDING" release "$repository@$(cat "$index")"
  copy
  # A later job that only takes the artifacts of this job gets no digest.
  if [ -z "$image" ]; then : >"$index"; fi
  if [ -z "$image" ] && [ -f quorate-index ]; then : >quorate-index; fi
done

# The source of a child pipeline is always `parent_pipeline`, so its trigger job passes on the real one.
if [ "${QUORATE_JOB_PARENT_SOURCE:-${CI_PIPELINE_SOURCE-}}" != schedule ]; then exit "$failed"; fi
# A scheduled pipeline with an index of its own is a nightly build.
if [ "$QUORATE_JOB_ALLOW_PENDING" = true ] || { [ -z "$has_index" ] && [ -n "$QUORATE_JOB_PACKAGE" ]; }; then
  commit=any wait=5m
  release "$QUORATE_JOB_REPOSITORY" --ready --ref=any "--commit-prefix=$QUORATE_JOB_PREFIX" ${QUORATE_JOB_COPY_TO:+"--to=$QUORATE_JOB_COPY_TO"}
fi
exit "$failed"
