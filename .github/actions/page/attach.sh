#!/usr/bin/env bash
# Attaches a file to the release of the git tag TAG. RELEASES is the address of the releases in the API of GitHub, Forgejo
# or Gitea, and TOKEN may write them.
#
# An immutable release accepts no file after it is published. So a new release is a draft until it has the file.
set -euo pipefail
file=$1 name=${1##*/}
# The text of a release that this script created. Other drafts belong to the project, which publishes them itself.
readonly CREATED_HERE='<!-- created by quorate -->'

# The token is not an argument, because other users of the machine can read arguments.
api() { curl --silent --show-error --fail --max-time 120 --header @- "$@" <<<"Authorization: token $TOKEN"; }
send() { api --request "$1" --header 'Content-Type: application/json' --url "$2" --data "$3"; }
encoded() { jq --null-input --raw-output --arg text "$1" '$text | @uri'; }
release_has() { jq --exit-status --arg name "$name" --arg text "$CREATED_HERE" "$1" <<<"$release" >/dev/null; }
fail() {
    echo "::error title=quorate::$1; check that the token may write releases"
    exit 3
}

find_by_tag() { api --url "$RELEASES/tags/$(encoded "$TAG")" 2>/dev/null; }
# GitHub returns drafts only in the list of all releases.
find_in_list() { api --url "$RELEASES?per_page=100" | jq --exit-status --arg tag "$TAG" 'first(.[] | select(.tag_name == $tag))'; }
create_draft() {
    local draft
    draft="$(jq --null-input --arg tag "$TAG" --arg text "$CREATED_HERE" \
        '{tag_name: $tag, name: $tag, body: $text, draft: true, prerelease: ($tag | test("[0-9][.][0-9]+-"))}')"
    send POST "$RELEASES" "$draft" | jq --arg text "$CREATED_HERE" '.body = $text'
}
upload() {
    local url
    url="$(jq --exit-status --raw-output .upload_url <<<"$release")" &&
        api --header 'Content-Type: application/octet-stream' --data-binary "@$file" \
            --url "${url%%\{*}?name=$(encoded "$name")"
}

# The job of another image may create the release at the same time.
release="$(find_by_tag || find_in_list || create_draft || find_by_tag)" || fail 'cannot find or create the release'
address="$RELEASES/$(jq --exit-status .id <<<"$release")"

# shellcheck disable=SC2016 # $name and $text are variables of jq.
readonly HAS_FILE='any(.assets[]?; .name == $name)' IS_OWN_DRAFT='.draft and .body == $text'
if release_has "$HAS_FILE"; then
    echo '::warning title=quorate::the release keeps its earlier page; to replace it, delete the file there first'
elif ! upload >/dev/null; then
    release="$(api --url "$address")" || fail 'cannot upload the page'
    release_has .immutable || fail 'cannot upload the page'
    echo '::warning title=quorate::the page is not attached, because the release is published and immutable;' \
        'publish the next release after this job, or prepare it as a draft'
    exit
fi

if release_has "$IS_OWN_DRAFT" && ! send PATCH "$address" '{"draft": false, "make_latest": "legacy"}' >/dev/null; then
    # If another job has published its own draft for this tag, the file goes to that release.
    published="$(find_by_tag | jq --exit-status 'select(.draft | not) | .id')" || fail 'cannot publish the release'
    if [ "$RELEASES/$published" != "$address" ]; then
        api --request DELETE --url "$address" >/dev/null || fail 'cannot delete the second draft of the release'
    fi
    exec bash "$0" "$file"
fi
api --url "$address" | jq --raw-output --arg name "$name" '.assets[] | select(.name == $name) | .browser_download_url'
