#!/usr/bin/env bash
# Offers the releases of a build repository to a public one. `quorate promote` decides about each of them.
#
#   SOURCE          the address of the project's git repository
#   BUILD           the image repository to which the builders push
#   PUBLIC          the image repository from which users pull
#   QUORATE_POLICY  the publisher's own copy of the policy
#   GIT_TAG_PREFIX  the text before the version in git tags, if it is not `v`
#
# Further options of `quorate` come from the variables QUORATE_…. The script needs git, jq, and quorate 0.7.0 or later.
# After a problem, it continues with the other releases, and then exits with 1.
set -uo pipefail
: "${SOURCE:?}" "${BUILD:?}" "${PUBLIC:?}" "${QUORATE_POLICY:?}"
export GIT_TERMINAL_PROMPT=0 QUORATE_CI=none

messages=$(mktemp) || exit 1
trap 'rm -f "$messages"' EXIT

# Runs `quorate`, and sets `report` to its JSON document. The caller decides whether to show the messages.
read_report() { report=$(quorate "$@" --output json 2>"$messages"); }
query() { jq --raw-output "$1" <<<"$report"; }
fail() { cat "$messages" >&2 && return 1; }

# find_image REPOSITORY TAG…: sets `image` to the first tag that exists, with its digest. It is empty if all are absent.
find_image() {
    local tag
    image=''
    for tag in "${@:2}"; do
        if read_report resolve "$1:$tag"; then
            image="$1:$tag@$(query .descriptor.digest)"
            return
        fi
        [[ $(query .error.code) == image-absent ]] || fail || return
    done
}

is_withdrawn() {
    [[ $(query 'any(.refusals[]?; .reason == "withdrawn")') == true ]] && echo "note: $1 is skipped: it is withdrawn"
}

# offer_version VERSION COMMIT
offer_version() {
    local promote tags
    find_image "$BUILD" "$1" "v$1" || return
    [[ $image ]] || return 0
    found=$((found + 1))
    promote=(promote "$image" --to "$PUBLIC" --expect-commit "$2")

    find_image "$PUBLIC" "$1" "v$1" || return
    [[ ! $image ]] || return 0

    if ! read_report "${promote[@]}" --dry-run; then
        is_withdrawn "$1" && return
        # Only the report for people shows why a vote does not count.
        echo "$1 is not published:" >&2
        quorate "${promote[@]}" --dry-run >&2
        return 1
    elif [[ $(query 'any(.tags[]; .action == "created")') == true ]]; then
        # Without `--tag`, a backport would also move `latest` to the newest release, and so undo a rollback.
        tags=$(query '[.tags[] | select(.action != "skipped").tag] | join(",")')
        quorate "${promote[@]}" --tag "$tags"
    else
        echo "note: $1 is skipped: the policy has no new tag for it"
    fi
}

# offer_branch IMAGE: offers `latest` if it follows a branch. Otherwise, it only moves together with a new version.
offer_branch() {
    local promote=(promote "$1" --to "$PUBLIC" --tag latest) only_branches
    find_image "$PUBLIC" latest || return
    [[ ${image#*@} != "${1#*@}" ]] || return 0

    # The head of a branch can also have a version. Then only the policy shows which of them `latest` follows.
    read_report policy check || fail || return
    only_branches=$(query '[.images[] | select(.repository == env.PUBLIC).tags[] | select(.tags == "latest").refs[]]
        | map(select(startswith("refs/"))) | length > 0 and all(startswith("refs/heads/"))')

    read_report "${promote[@]}" --dry-run || [[ $(query '.verdict != null') == true ]] || fail || return
    if [[ $only_branches == true || $(query .version) == null ]]; then is_withdrawn latest || quorate "${promote[@]}"; fi
}

# Creates the tags that an interrupted run has left out. A tag that is behind may be a rollback, so it is only reported.
check_public_tags() {
    local result=0 digest commit tags
    read_report status "$PUBLIC" --all --scheduled-job any --forge-tags /dev/stdin <<<"$git_tags" || fail || return
    report=$(query '[.repositories[].releases[]]')

    while read -r digest commit tags; do
        quorate promote "$PUBLIC@$digest" --expect-commit "$commit" --tag "$tags" </dev/null || result=1
    done < <(query '.[] | select(.job.action == "promote") | "\(.digest) \(.commit) \(.job.tags | join(","))"')

    query '.[].job | select(.action == "fail") | "error: \(.detail)", (.remedies[] | "hint: \(.detail):\n  \(.command)")' >&2
    [[ $(query 'any(.job.action == "fail")') == false ]] && return $result
}

check_latest() {
    find_image "$PUBLIC" latest || return
    [[ ! $image ]] || read_report verify "$PUBLIC:latest" || { echo "$PUBLIC:latest is not approved:" >&2 && fail; }
}

# An annotated git tag has two lines. The second one ends with `^{}`, and has the commit.
git_tags=$(git ls-remote --tags -- "$SOURCE") || exit 1
version_pattern='([0-9]+\.[0-9]+\.[0-9][0-9A-Za-z.-]{0,100})(\+[0-9A-Za-z.-]+)?(\^\{\})?$'
declare -A commits=()
while read -r hash ref; do
    if [[ $ref =~ ^refs/tags/"${GIT_TAG_PREFIX-v}"$version_pattern ]]; then commits[${BASH_REMATCH[1]}]=$hash; fi
done <<<"$git_tags"

# The highest version comes first, so that `latest` does not pass through older ones.
code=0 found=0
for version in $(printf '%s\n' "${!commits[@]}" | sort --version-sort --reverse); do
    offer_version "$version" "${commits[$version]}" || code=1
done
echo "versions: ${#commits[@]} in git, $found of them in $BUILD"

if ! find_image "$BUILD" latest; then
    code=1
elif [[ $image ]]; then
    offer_branch "$image" || code=1
elif ((found == 0 && code == 0)); then
    echo "note: $BUILD has no release yet. If you expect one, check SOURCE and BUILD"
    exit 0
fi

check_public_tags || code=1
check_latest || code=1
exit $code
