# shellcheck shell=bash disable=SC2016 # single quotes contain a program for git
# Lets git read the job's repository with the token in JOB_TOKEN, until the end of the step that sources this file. The
# checkout then needs to keep no login.

# region setting
# Gives each later git of this shell a setting, in addition to those of the job: add_git_setting NAME VALUE
add_git_setting() {
    local count="${GIT_CONFIG_COUNT:-0}"
    export "GIT_CONFIG_KEY_$count=$1" "GIT_CONFIG_VALUE_$count=$2" "GIT_CONFIG_COUNT=$((count + 1))"
}
# endregion

# The empty value turns off the helpers of the machine, which would store the token. Git only asks a helper if the checkout's
# own login is missing or refused. The token is in no argument and in no file.
add_git_setting "credential.$GITHUB_SERVER_URL.helper" ''
add_git_setting "credential.$GITHUB_SERVER_URL.helper" '!f() { printf "username=x-access-token\npassword=%s\n" "$JOB_TOKEN"; }; f'
# In a job container, the checkout can belong to another user.
add_git_setting safe.directory "$GITHUB_WORKSPACE"
