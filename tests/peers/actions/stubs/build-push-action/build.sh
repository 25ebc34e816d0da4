#!/bin/bash
# Builds with the real buildx, and prints `digest=DIGEST`. The variables are in action.yml.
# Like the container of docker/setup-buildx-action, the daemon is new, and only has the variables in $DRIVER_OPTS.
set -euo pipefail
folder=$(mktemp -d)
export BUILDX_CONFIG=$folder/buildx

daemon=(env)
while read -r option; do
    case $option in
    '') ;;
    env.*) daemon+=("${option#env.}") ;;
    "image=docker.io/moby/buildkit:$(buildkitd --version | cut -d' ' -f3)") ;;
    *) echo "unknown option of the driver: $option" >&2 && exit 1 ;;
    esac
done <<<"${DRIVER_OPTS-}"
# As in a container, the mounts are private. If one vanished while bubblewrap starts in another test, that start would fail.
as_root=(unshare --mount)
if ((EUID)); then as_root+=(--map-auto --map-root-user); fi
# Without XDG_RUNTIME_DIR, runc would write to /run.
daemon+=("XDG_RUNTIME_DIR=$folder" "${as_root[@]}")

PATH=$PATH:/usr/sbin "${daemon[@]}" buildkitd --root "$folder/state" --addr "unix://$folder/socket" \
    --otel-socket-path "$folder/traces" --containerd-worker=false --oci-worker-net=host >"$folder/log" 2>&1 </dev/null &
trap 'kill $!; wait; "${as_root[@]}" rm -rf "$folder"' EXIT
until [[ -S $folder/socket ]]; do
    if ! kill -0 $!; then cat "$folder/log" >&2 && exit 1; fi
    sleep 0.1
done

# By default, the action gives BuildKit the git address. The build then gets the whole commit, despite a `.dockerignore`.
if [[ -z $CONTEXT ]]; then
    CONTEXT=$folder/commit
    mkdir "$CONTEXT"
    git -C "$ORIGIN" -c tar.umask=022 archive "$GITHUB_SHA" | tar -x -C "$CONTEXT"
    cp "$CONTEXT/${FILE:-Dockerfile}" "$folder/Dockerfile"
    FILE=$folder/Dockerfile
    echo '# This file has precedence over .dockerignore.' >"$FILE.dockerignore"
fi

options=(--platform "$PLATFORMS" --push="${PUSH-false}" --no-cache="${NO_CACHE-false}" --provenance mode=max)
# The action reads a list as CSV, joins the fields of each line again, and trims it: add_options OPTION LIST
add_options() {
    local items item
    if [[ -z $2 ]]; then return; fi
    items=$(python3 -c 'import csv, sys; [print(",".join(row).strip()) for row in csv.reader(sys.stdin) if row]' <<<"$2")
    while IFS= read -r item; do options+=("$1" "$item"); done <<<"$items"
}
add_options --file "${FILE-}"
add_options --output "${OUTPUT-}"
add_options --tag "${TAGS-}"
add_options --label "${LABELS-}"
add_options --annotation "${ANNOTATIONS-}"
add_options --build-arg "${BUILD_ARGS-}"
add_options --sbom "${SBOM-}"
add_options --cache-from "${CACHE_FROM-}"
add_options --cache-to "${CACHE_TO-}"

docker buildx create --name builder --driver remote "unix://$folder/socket" >&2
docker buildx build --builder builder "${options[@]}" --metadata-file "$folder/metadata.json" "$CONTEXT" >&2
echo "digest=$(jq --raw-output '."containerimage.digest"' "$folder/metadata.json")"
