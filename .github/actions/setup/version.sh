#!/usr/bin/env bash
# Fails if the `quorate` on PATH is older than these actions. They rely on its defaults, and an older program ignores the
# variables that it does not know. `setup.sh` and the GitLab component use the functions to choose a program.
# The script also runs on macOS, which has Bash 3.2 and no GNU utilities.
# shellcheck disable=SC2016 # single quotes contain messages

# region version
# A test keeps this equal to the version in Cargo.toml.
needed_version=0.17.0
# Succeeds if a version is `needed_version` or later. A pre-release such as 1.0.0-rc.1 is earlier than 1.0.0.
is_recent_version() {
    local found needed part
    if [ "$1" = "$needed_version" ]; then return 0; fi
    IFS=. read -r -a found <<<"${1%%-*}"
    IFS=. read -r -a needed <<<"${needed_version%%-*}"
    for part in 0 1 2; do
        if [ "${found[part]}" -gt "${needed[part]}" ]; then return 0; fi
        if [ "${found[part]}" -lt "${needed[part]}" ]; then return 1; fi
    done
    [[ $1 != *-* ]]
}
# Succeeds if these jobs can use a program. Otherwise sets `unusable` to the reason: check_program PROGRAM
check_program() {
    local answer pattern='^quorate ([0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?)'
    if ! answer="$("$1" --version)" || ! [[ $answer =~ $pattern ]]; then
        unusable="$1 does not print a version of quorate"
        return 1
    fi
    unusable="$1 has version ${BASH_REMATCH[1]}, but these jobs need $needed_version or later"
    is_recent_version "${BASH_REMATCH[1]}"
}
# Like check_program, for a program that the job can replace. It warns instead.
accept_program() {
    if check_program "$1"; then return 0; fi
    echo "${GITHUB_ACTIONS:+::warning title=quorate::}warning: $unusable, so the job skips it" >&2
    return 1
}
# Ends the job unless it can use a program: require_program PROGRAM HINT
require_program() {
    if check_program "$1"; then return 0; fi
    printf '%s\n' "${GITHUB_ACTIONS:+::error title=quorate::}error: $unusable" "hint: $2" >&2
    exit 2
}
# endregion

if [[ ${BASH_SOURCE[0]} == "$0" ]]; then
    hint="install quorate $needed_version on the runner. On GitHub, you can run the action \`setup\` first instead"
    if ! program="$(type -P quorate)"; then
        printf '%s\n' "${GITHUB_ACTIONS:+::error title=quorate::}"'error: this runner has no `quorate` on PATH' "hint: $hint" >&2
        exit 2
    fi
    require_program "$program" "$hint"
fi
