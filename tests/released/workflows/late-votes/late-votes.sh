#!/usr/bin/env bash
# Prints the work of a job that releases versions after their last vote, as `quorate status --scheduled-job` plans it. It
# writes nothing. Options of `quorate`, such as the policy and the login, come from the variables QUORATE_….
#
#   late-votes list REPOSITORY PREFIX          prints `IMAGE COMMIT TAGS VERSION` for each version to promote
#   late-votes tags IMAGE COMMIT               prints the TAGS of one such version, or nothing if it needs no promotion now
#   late-votes repeat IMAGE COMMIT TAGS        for a repeated job: prints TAGS, even if the version is released by now
#   late-votes copy-tags IMAGE COMMIT TAGS TO  prints those TAGS that the rule of the repository TO has too
#   late-votes is-pending IMAGE COMMIT         succeeds if this version only lacks the votes of other builders
#   late-votes explain-pending IMAGE COMMIT    the same, for a job that then fails
#
# LATE_VOTES_REMOTE is the name or address of the git repository, and LATE_VOTES_LOGIN its USER:PASSWORD. With them, a
# version is skipped unless its git tag points to its commit. `quorate` also fetches the policy with that login.
# shellcheck disable=SC2016 # single quotes contain messages, and programs for jq and git
set -euo pipefail

readonly ROWS='[.repositories[]?.releases[]] | reverse'
readonly MESSAGES='.[].job | select(.detail != null)
    | (if .action == "fail" then "error" else "warning" end) as $level
    | "\(if $ENV.GITHUB_ACTIONS then "::\($level) title=quorate::" else "" end)\($level): \(.detail | gsub("[[:cntrl:]]"; " "))",
        (.remedies[] | "hint: \(.detail):\n  \(.command)")'

# fail EXIT_CODE PROBLEM HINT
fail() {
    printf 'error: %s\nhint: %s\n' "$2" "$3" >&2
    exit "$1"
}

is_pending() {
    { quorate promote --dry-run --output=json "--expect-commit=$2" -- "$1" 2>/dev/null || :; } |
        jq --exit-status --null-input 'input.pending' >/dev/null
}

# Gives git the login for the remote, also for the policy that `quorate` fetches. The login is in no argument and in no file.
log_in_to_remote() {
    local name count="${GIT_CONFIG_COUNT:-0}" helper
    name="credential.$(git ls-remote --get-url -- "$LATE_VOTES_REMOTE").helper"
    # The empty value turns off the helpers of the machine, which would store the login.
    for helper in '' '!f() { printf "username=%s\npassword=%s\n" "${LATE_VOTES_LOGIN%%:*}" "${LATE_VOTES_LOGIN#*:}"; }; f'; do
        export "GIT_CONFIG_KEY_$count=$name" "GIT_CONFIG_VALUE_$count=$helper" "GIT_CONFIG_COUNT=$((++count))"
    done
}

list_git_tags() { GIT_TERMINAL_PROMPT=0 git ls-remote --tags -- "$LATE_VOTES_REMOTE"; }

# Sets `git_tags`, the exit code `status`, and `rows`, oldest first: read_plan REPOSITORY PREFIX
read_plan() {
    local report
    git_tags=''
    if [ -n "${LATE_VOTES_REMOTE-}" ] && ! git_tags="$(list_git_tags)"; then
        fail 3 'cannot list the git tags, so no version is released' 'check that the job can read the git repository'
    fi

    status=0
    report="$(quorate status --output=json "--scheduled-job=$2" ${LATE_VOTES_REMOTE:+--forge-tags=/dev/stdin} -- "$1" \
        <<<"$git_tags")" || status=$?
    rows="$(jq "$ROWS" <<<"${report:-null}")"
}

# Sets `rows` to those of one release: read_plan_of_release IMAGE COMMIT
read_plan_of_release() {
    local digest="${1##*@}"
    if [[ $1 != *@* ]]; then digest="$(quorate resolve -- "$1")"; fi
    [[ $1 =~ ^([^/]*/[^:@]*|[^:@]*) ]]
    read_plan "${BASH_REMATCH[1]}" any
    rows="$(jq --arg digest "$digest" --arg commit "$2" 'map(select(.digest == $digest and .commit == $commit))' <<<"$rows")"
}

# The plan of the job leaves out most released images, and one commit can have rows of several versions. So this replaces
# its warnings about git tags with those for the versions in TAGS: check_git_tags IMAGE COMMIT TAGS
check_git_tags() {
    local report code=0 hash name tagged=''
    report="$(quorate promote --quiet --dry-run --output=json "--expect-commit=$2" "--tag=$3" -- "$1")" || code=$?
    # Only an approved release has versions. A refusal fails the job, unless the plan skips the release anyway.
    if ! jq --exit-status '.versions[0]' <<<"${report:-null}" >/dev/null; then
        if ! has_action skip; then status="$code"; fi
        return
    fi

    while read -r hash name; do
        if [ "$hash" = "$2" ]; then tagged+=" ${name%^*}"; fi
    done <<<"$git_tags"
    rows="$(jq --slurp --arg commit "$2" --arg tagged "$tagged" '(.[0] | map(select(.job.cause != "git-tag-missing")))
        + [.[1].versions[] | select(.refs - ($tagged | split(" ")) == .refs)
            | "\(.version) is skipped: its git tag was deleted, or no longer points to \($commit[:7])"
            | {job: {action: "skip", detail: ., remedies: []}}]' <<<"$rows$report")"
}

# The rule of a copy can lack tags such as `staging`. Its own plan has the others: print_tags_of_copy IMAGE COMMIT TAGS TO
print_tags_of_copy() {
    local plan=(quorate promote --quiet --dry-run --output=json "--expect-commit=$2" "--to=$4") report
    unset QUORATE_PROMOTE_TAG
    # A plan without `--tag` lacks the tags of a rule with `*`.
    if "${plan[@]}" "--tag=$3" -- "$1" >/dev/null 2>&1; then
        echo "$3"
        return
    fi

    # Without a plan, the copy gets all tags, and reports its failure itself.
    report="$("${plan[@]}" -- "$1")" || :
    jq --raw-output --arg tags "$3" '($tags | split(",")) as $own
        | if .verdict == "met" then $own - ($own - [.tags[].tag]) else $own end | join(",")' <<<"${report:-null}"
}

has_action() { jq --exit-status --arg action "$1" 'any(.[]; .job.action == $action)' <<<"$rows" >/dev/null; }

print_rows() { jq --raw-output "$@" <<<"$rows"; }

# A failure does not hide the other versions: the script prints them, and fails afterwards.
finish() {
    print_rows "$MESSAGES" >&2
    if has_action fail; then exit 1; fi
    exit "$status"
}

command -v jq >/dev/null || fail 2 'late versions need jq' 'install jq on the runner, or in the job image'

# A workflow cannot leave out a variable, and `quorate` refuses an empty one.
for name in QUORATE_{ADOPT,CREDS_ENV,PROMOTE_REF,PROMOTE_TAG,RELEASE_LOG_KEY,TRUSTED_ROOT,VOTES_FROM}; do
    if [ -z "${!name-}" ]; then unset "$name"; fi
done
export QUORATE_CI=none
if [[ ${LATE_VOTES_REMOTE-} && ${LATE_VOTES_LOGIN-} ]]; then log_in_to_remote; fi

case "${1-} $#" in
'list 3')
    read_plan "$2" "$3"
    print_rows --arg repository "$2" \
        '.[] | select(.job.action == "promote") | "\($repository)@\(.digest) \(.commit) \(.job.tags | join(",")) \(.version)"'
    finish
    ;;
'tags 3')
    read_plan_of_release "$2" "$3"
    # A tag that is behind is a finding of `list`, and no work for this job.
    rows="$(print_rows 'map(select(.job.cause != "tags-behind"))')"
    if has_action promote; then print_rows '.[].job | select(.action == "promote") | .tags | join(",")'; else finish; fi
    ;;
'repeat 4')
    read_plan_of_release "$2" "$3"
    if [ "$status" = 0 ] && [ -n "${LATE_VOTES_REMOTE-}" ]; then check_git_tags "$2" "$3" "$4"; fi
    if [ "$status" = 0 ] && ! has_action skip; then echo "$4"; else finish; fi
    ;;
'copy-tags 5') print_tags_of_copy "${@:2}" ;;
'is-pending 3')
    is_pending "$2" "$3"
    echo "${GITHUB_ACTIONS:+::notice title=quorate::}pending: votes are missing. The scheduled job releases this version when they arrive"
    ;;
'explain-pending 3')
    is_pending "$2" "$3"
    echo 'not released: votes are missing. When they have arrived, the next scheduled run releases this version.' \
        'Without a schedule, run this job again'
    ;;
*) fail 2 'unknown command' 'late-votes list REPOSITORY PREFIX, repeat IMAGE COMMIT TAGS, copy-tags IMAGE COMMIT TAGS TO, or tags|is-pending|explain-pending IMAGE COMMIT' ;;
esac
