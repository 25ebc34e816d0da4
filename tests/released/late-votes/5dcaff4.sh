#!/usr/bin/env bash
# Finds the work of a job that releases versions after their last vote. It writes nothing. Options of `quorate`, such as the
# policy and the login, come from the variables QUORATE_….
#
#   late-votes is-pending IMAGE COMMIT   succeeds if this version only lacks the votes of other builders
#   late-votes list REPOSITORY PREFIX    prints `IMAGE COMMIT TAGS VERSION` for each approved version that lacks its tag
#   late-votes tags IMAGE COMMIT         prints the TAGS of one such version, or nothing if it is released
#
# The GitLab component cannot have files, so it contains a copy of this script. A test compares the two.
# shellcheck disable=SC2016 # single quotes contain programs for jq
set -euo pipefail

# Without any counted vote, the policy does not fit the job itself, and no later vote would repair that.
readonly IS_PENDING='.verdict == "short" and .version != null and all(.platforms[]; .have > 0)'

plan_promotion() { quorate promote --dry-run --output=json "--expect-commit=$2" -- "$1"; }

is_pending() { { plan_promotion "$@" 2>/dev/null || :; } | jq --exit-status --null-input "input | $IS_PENDING" >/dev/null; }

# Without `--tag`, the promotion of a fix would also move `latest` to the newest release, which undoes a rollback. So these
# are only the tags that move to this version. A release that gets no new tag was promoted before.
print_tags() {
    local plan status=0
    plan="$(plan_promotion "$@")" || status=$?
    if [ "$status" != 0 ]; then
        # The job can require more votes than the policy.
        if jq --exit-status --null-input "input | $IS_PENDING" <<<"$plan" >/dev/null; then return; fi
        return "$status"
    fi
    jq --raw-output 'select(any(.tags[]; .action == "created"))
        | [.tags[] | select(.action == "created" or .action == "moved") | .tag] | join(",")' <<<"$plan"
}

# A failure does not hide the other versions: the script prints them, and fails afterwards.
list_releases() {
    local report rows status=0 state digest commit version tags
    report="$(quorate status --output=json -- "$1")" || status=$?
    # Each variant has its own PREFIX in the tags of its candidates, and its own job, which may need other reviewers.
    # `status` cannot know that the job adopts the image under `latest`. Before 0.4.0, its rows have no `promotion`.
    rows="$(jq --raw-output --arg prefix "$2" '[.repositories[]?.releases[]] | reverse[]
        | select(.version != null and .commit != null) | .commit as $commit
        | select((first(.tags[] | split($commit) | select(length > 1)[0]) // "git-") == $prefix)
        | select((if has("promotion") then .promotion.createsVersionTag else .state == "ready" end) or .state == "disputed"
            or (.reason == "tag-unverified" and all(.tags[]; startswith("git-"))))
        | "\(.state) \(.digest) \(.commit) \(.version)"' <<<"$report")"

    while read -r state digest commit version && [ -n "$state" ]; do
        if [ "$state" = disputed ]; then
            echo "error: a builder dissents about $version" >&2
            echo "hint: \`quorate verify $1@$digest --expect-commit $commit\` shows why. Resolve the dissent, or withdraw the release" >&2
            status=1
        elif tags="$(print_tags "$1@$digest" "$commit" </dev/null)"; then
            if [ -n "$tags" ]; then echo "$1@$digest $commit $tags $version"; fi
        else
            status=$?
        fi
    done <<<"$rows"
    return "$status"
}

if ! command -v jq >/dev/null; then
    echo 'error: the release job needs jq' >&2
    echo 'hint: install jq on the runner, or in the job image' >&2
    exit 2
fi

# A workflow cannot leave out a variable, and `quorate` refuses an empty one.
for name in QUORATE_{ADOPT,ANCHOR,CREDS_ENV,EVIDENCE_FROM,PROMOTE_TAG,TRUSTED_ROOT}; do
    if [ -z "${!name-}" ]; then unset "$name"; fi
done
export QUORATE_CI=none

case "${1-} $#" in
'is-pending 3')
    is_pending "$2" "$3"
    echo "${GITHUB_ACTIONS:+::notice title=quorate::}pending: votes are missing. The scheduled job releases this version when they arrive"
    ;;
'list 3') list_releases "$2" "$3" ;;
'tags 3') print_tags "$2" "$3" ;;
*) echo 'usage: late-votes is-pending|tags IMAGE COMMIT, or late-votes list REPOSITORY PREFIX' >&2 && exit 2 ;;
esac
