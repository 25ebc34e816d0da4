# shellcheck shell=bash
mkdir -p quorate-indexes
failed=0 seconds='' ref=''
if [ "$QUORATE_JOB_TAG_WITH_REF" = true ]; then ref='{ref}'; fi
if [ "$QUORATE_JOB_COMMIT_TIME" != false ]; then seconds="$(git show --no-patch --no-show-signature --format=%ct "$CI_COMMIT_SHA")"; fi
for images in quorate-images/*; do
  if [ ! -d "$images" ]; then continue; fi
  name="${images##*/}" repository="$QUORATE_JOB_REPOSITORY"
  if [ -z "$QUORATE_JOB_PACKAGE" ]; then repository="$QUORATE_JOB_REPOSITORY/$name"; fi
  quorate assemble "--descriptor=$images" "--policy=$QUORATE_JOB_POLICY" "--digest-file=quorate-indexes/$name" \
    ${seconds:+"--commit-time=$seconds"} ${ref:+"--tag=$QUORATE_JOB_PREFIX$CI_COMMIT_SHA-$ref"} \
    ${QUORATE_JOB_DESCRIPTION:+"--annotation=org.opencontainers.image.description=$QUORATE_JOB_DESCRIPTION"} \
    -- "$repository:$QUORATE_JOB_PREFIX$CI_COMMIT_SHA" || failed=$?
done
# For later jobs, if `package-name` names one image.
if [ -n "$QUORATE_JOB_PACKAGE" ] && [ -f quorate-indexes/image ]; then cp quorate-indexes/image quorate-index; fi
exit "$failed"
