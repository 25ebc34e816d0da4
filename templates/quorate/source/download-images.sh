# shellcheck shell=bash
# Writes a response of GitLab's API to the file "response": call_api PATH
call_api() {
  if command -v curl >/dev/null; then
    curl --disable --fail --silent --show-error --retry 3 ${CI_SERVER_TLS_CA_FILE:+--cacert "$CI_SERVER_TLS_CA_FILE"} \
      --header @- --output "$download/response" "$CI_API_V4_URL/$1" <<<"JOB-TOKEN: $CI_JOB_TOKEN"
  else
    env ${CI_SERVER_TLS_CA_FILE:+"SSL_CERT_FILE=$CI_SERVER_TLS_CA_FILE"} \
      wget -q --header "JOB-TOKEN: $CI_JOB_TOKEN" -O "$download/response" "$CI_API_V4_URL/$1"
  fi
}
# Prints the ID of the job that built the images of this system, if it is in a list of jobs: select_build_job JSON
select_build_job() {
  local name="^quorate:build: \\[${QUORATE_JOB_SYSTEM}[],]"
  jq --arg name "$name" 'first(.[] | select(.status == "success" and (.name | test($name))) | .id)' <<<"$1"
}
find_build_job() {
  local page=1 jobs id
  while call_api "projects/$CI_PROJECT_ID/pipelines/$CI_PIPELINE_ID/jobs?per_page=100&page=$((page++))"; do
    jobs="$(cat "$download/response")"
    id="$(select_build_job "$jobs")" || break
    if [ -n "$id" ]; then echo "$id" && return; fi
    if [[ $jobs != *'{'* ]]; then break; fi
  done
  return 1
}
# The build chooses the bytes of its artifact, and the messages of an unpacker repeat some of them.
refuse_artifact() {
  echo "error: cannot unpack the artifact of the job \`quorate:build: [$QUORATE_JOB_SYSTEM]\`" >&2
  echo "hint: check the free space of this runner. Otherwise the build may have changed its artifact" >&2
  exit 1
}
download="$(mktemp -d)" builds="quorate-builds/$QUORATE_JOB_SYSTEM"
# The folder is there if the project has overridden `needs`. Only the build may provide it, not the commit.
if [ -n "$(git ls-files -- quorate-builds)" ]; then rm -rf quorate-builds; fi
if [ ! -d quorate-builds ]; then
  # The runner uses this address too. In the free tier, the address below `projects/` refuses a job token.
  if ! { id="$(find_build_job)" && call_api "jobs/$id/artifacts"; }; then
    echo "error: cannot download the images of the job \`quorate:build: [$QUORATE_JOB_SYSTEM]\`" >&2
    echo "hint: if the build is more than a day old, run it again. The job image needs jq, and curl or wget" >&2
    echo "hint: if the job tokens of your GitLab cannot list jobs, upgrade it, or give \`quorate:image\` the line" \
      "\`needs: [\"quorate:build\"]\`. A build can then read the builder's key" >&2
    exit 3
  elif command -v unzip >/dev/null; then
    builds="$download/images"
    mkdir "$builds"
    unzip -q -j -o "$download/response" -d "$builds" >/dev/null 2>&1 || refuse_artifact
  elif command -v nix-prefetch-url >/dev/null; then
    unpacked="$(nix-prefetch-url --unpack --print-path "file://$download/response" 2>/dev/null)" || refuse_artifact
    builds="${unpacked#*$'\n'}/$QUORATE_JOB_SYSTEM"
  else
    echo "error: cannot unpack the images, because the job image has neither unzip nor Nix" >&2
    echo "hint: add unzip to the job image" >&2
    exit 2
  fi
fi
