# shellcheck shell=bash disable=SC2154 # download-images.sh sets `builds` and `download`
# include .github/actions/take-build/take.sh unpack
# Both folders can come from the artifact.
if [[ -L $builds || -L ${builds%/*} ]]; then refuse_outside_files || exit; fi
mkdir -p quorate-images
failed=0
for build in "$builds"/*.tar; do
  if [ ! -f "$build" ]; then continue; fi
  package="${build##*/}" package="${package%.tar}" name=image repository="$QUORATE_JOB_REPOSITORY"
  if [ -z "$QUORATE_JOB_PACKAGE" ]; then
    name="${package%-image}" repository="$QUORATE_JOB_REPOSITORY/${package%-image}"
  fi
  built="$(mktemp -d)"
  unpack_build "$build" "$built" &&
    quorate push "--tag-commit=$CI_COMMIT_SHA" --suffix=arch "--platform=$QUORATE_JOB_SYSTEM" \
      "--policy=$QUORATE_JOB_POLICY" "--store-root=$built" "--descriptor=quorate-images/$name" \
      "--commit-prefix=${QUORATE_COMMIT_PREFIX:-$QUORATE_JOB_PREFIX}" --digest-file=quorate-digest -- "$built/image" "$repository" &&
    quorate attest "--builder=$QUORATE_JOB_BUILDER" "--result=$built/result" "--built-image=$built/image" \
      "--platform=$QUORATE_JOB_SYSTEM" "--target=${QUORATE_JOB_PACKAGE:-$package}" \
      "--policy=$QUORATE_JOB_POLICY" ${QUORATE_JOB_KEY:+"--key=$QUORATE_JOB_KEY"} \
      -- "$repository@$(cat quorate-digest)" ||
    failed=$?
  remove_build "$built"
done
rm -rf "$download"
exit "$failed"
