#!/usr/bin/env bash
# Builds an image at RESULT: the result of the command BUILD, or each installable in the list OUTPUT. In an installable,
# the word SYSTEM stands for the variable SYSTEM.
#
# If TAKE is set, a flake reuses earlier builds from caches: CACHIX_NAME of Cachix, CACHE_NAME of the Attic at
# ATTIC_ENDPOINT, and FOLDER. Caches only save time, so a failure of a cache is a warning.
#
# If KEEP names a folder, each image is packed there as NAME.tar, for the job that signs it. The archive contains `result`,
# and the store paths of a nix2container image. If `result` is a program of a flake, `image` is its output. NAME is the last
# part of OUTPUT.
#
# PULL_LOGIN has read-only logins for registries and git hosts, as a list of HOST=USER:PASSWORD. SOURCE_LOGIN has
# USER:PASSWORD for the forge at SOURCE_SERVER, and is only used for submodules and LFS files.
# shellcheck disable=SC2016,SC2153 # single quotes contain messages and code for other shells; callers set the inputs
set -euo pipefail

fail() {
    echo "${GITHUB_ACTIONS:+::error title=quorate::}error: $1" >&2
    echo "hint: $2" >&2
    exit 2
}

warn() { echo "${GITHUB_ACTIONS:+::warning title=quorate::}$1, and the build continues without it" >&2; }

read -rd '' -a pull_logins <<<"${PULL_LOGIN-}" || :
print_login='printf "username=%s\npassword=%s\n" "${login%%:*}" "${login#*:}"'
pull_login_helper='!f() { set -f; host=; while read -r line; do case $line in host=*) host=${line#host=} ;; esac; done
    for entry in ${PULL_LOGIN-}; do login=${entry#*=}; if [ "${entry%%=*}" = "$host" ]; then '"$print_login"'; fi; done; }; f'

# Runs git with the logins of the job. They are in no argument and in no file.
git_with_logins() {
    local server="${SOURCE_SERVER-}" host settings
    # A helper of the runner could store the logins where the build reads them.
    settings=(-c credential.helper= -c "credential.helper=$pull_login_helper")
    if [ -n "$server" ]; then
        host="${server#*://}" host="${host%%[:/]*}"
        settings+=(-c "url.$server/.insteadOf=git@$host:" -c "url.$server/.insteadOf=ssh://git@$host/")
        settings+=(-c "credential.$server.helper=!login=\${SOURCE_LOGIN-}; $print_login; :")
    fi
    GIT_TERMINAL_PROMPT=0 git "${settings[@]}" "$@"
}

# Replaces all LFS pointers of the repository in the current folder.
fetch_lfs_files() {
    if [ -z "$(git ls-files -- ':(attr:filter=lfs)')" ]; then return; fi
    git lfs version >/dev/null 2>&1 || fail "$PWD has LFS files, and git-lfs is missing" 'install git-lfs on the runner'
    git lfs install --local --skip-repo
    git_with_logins lfs pull --include= --exclude= ||
        fail "cannot fetch the LFS files of $PWD" 'run `git lfs push --all origin`; another host may need PULL_LOGIN'
    if git lfs ls-files | grep '^[0-9a-f]* - ' >&2; then fail 'these LFS files are missing' 'run `git lfs push --all origin`'; fi
}

# Whether `.gitmodules` has a URL for a submodule: has_submodule_url PATH
has_submodule_url() {
    local key
    key="$(git config --file .gitmodules --name-only --fixed-value --get-regexp '^submodule\..*\.path$' "$1" | tail -n 1)" &&
        git config --file .gitmodules "${key%.path}.url" >/dev/null
}

# Fetches the LFS files and the submodules of the repository in the current folder. `git submodule update --recursive` would fail
# for an entry without a URL.
complete_repository() {
    local entry path
    fetch_lfs_files </dev/null
    while IFS= read -rd '' entry; do
        if [[ $entry != 160000* ]]; then continue; fi
        path="${entry#*$'\t'}"
        if ! has_submodule_url "$path" 2>/dev/null; then
            echo "note: the submodule $(printf %q "$path") stays empty, because .gitmodules has no URL for it" >&2
            continue
        fi
        git_with_logins --literal-pathspecs submodule update --init --depth=1 -- "$path" </dev/null || fail_without_submodules
        if [ -e "$path/.git" ]; then (cd -- "$path"; complete_repository); fi
    done < <(git ls-files --stage -z)
}

# Prints the tracked files, folders and links, also in submodules, and the `.git` of each submodule. It follows no link:
# list_tracked_paths FOLDER [OPTION OF git…]
list_tracked_paths() {
    local path rest
    git -C "$@" ls-files -z | while IFS= read -rd '' rest; do
        path="$1" rest+=/
        while [[ -n $rest && ! -L $path ]]; do
            path+="/${rest%%/*}" rest="${rest#*/}"
            if [[ -e $path || -L $path ]]; then printf '%s\0' "$path"; fi
        done
        if [[ ! -L $path && -e $path/.git ]]; then
            printf '%s\0' "$path/.git"
            list_tracked_paths "$path" --git-dir=.git
        fi
    done
}

# Gives the checkout the modes of umask 022, and no time before the commit. Build tools only replace later times, and a runner
# that keeps its checkout has older files.
reset_modes_and_times() {
    local stamp
    stamp="$(mktemp)"
    touch -d "@$(git log -1 --no-show-signature --format=%ct)" "$stamp"
    list_tracked_paths . | LC_ALL=C sort -zu | xargs -0 sh -ec '
        find . "$@" -prune ! -type l -exec chmod u=rwX,go=rX,a-s {} +
        find . "$@" -prune ! -newer "$0" -exec touch -h -r "$0" {} +' "$stamp" ||
        warn 'resetting the modes and times of the checkout failed'
    rm "$stamp"
}

has_flake_with_submodules() { [ -z "$BUILD" ] && [[ $OUTPUT == *[?\&]submodules=1* ]]; }

fail_without_submodules() {
    fail 'cannot fetch the submodules' \
        'add a read-only login to the secret PULL_LOGIN. To leave out a submodule, set `update = none` in .gitmodules'
}

# Makes the checkout equal to the checkout in which `quorate rebuild` runs a command.
prepare_checkout() {
    local origin
    # Older GitLab runners leave the token of the job in this URL. Newer ones keep it in an included file, which stays readable.
    origin="$(git config remote.origin.url || :)"
    if [[ $origin =~ ^(https?://)[^/]*@(.*) && -n ${SOURCE_LOGIN-} ]]; then
        git config remote.origin.url "${BASH_REMATCH[1]}${BASH_REMATCH[2]}"
    fi
    complete_repository
    reset_modes_and_times
}

# The code of the commit gets no login that can write. A program can read the variables that its parents were started with,
# so this script restarts without them.
if [ -z "${QUORATE_BUILD_STARTED-}" ]; then
    umask 022
    for login in "${pull_logins[@]}"; do
        [[ $login =~ ^[A-Za-z0-9.:-]+=[^:]+:. ]] || fail 'PULL_LOGIN has an invalid entry' 'write HOST=USER:PASSWORD for each host'
    done
    if [ -n "$BUILD" ] && [ -e .git ]; then prepare_checkout; fi
    if has_flake_with_submodules; then
        GIT_LFS_SKIP_SMUDGE=1 git_with_logins submodule update --init --recursive --depth=1 || fail_without_submodules
    fi
    logins=(ACTIONS_RUNTIME_TOKEN ACTIONS_ID_TOKEN_REQUEST_TOKEN CI_DEPLOY_PASSWORD DOCKER_AUTH_CONFIG SOURCE_LOGIN)
    if [ -n "${QUORATE_CREDS_ENV-}" ]; then logins+=("${QUORATE_CREDS_ENV##*=}"); fi
    if [ -n "$BUILD" ]; then logins+=(ATTIC_TOKEN CACHIX_AUTH_TOKEN CACHIX_SIGNING_KEY); fi
    forge_login="${SOURCE_LOGIN-}"
    for token in "${GITHUB_TOKEN-}" "${CI_JOB_TOKEN-}" "${CI_REGISTRY_PASSWORD-}" "${forge_login#*:}"; do
        for name in $(compgen -e); do
            if [ -n "$token" ] && [[ ${!name} == *"$token"* ]]; then logins+=("$name"); fi
        done
    done
    exec env "${logins[@]/#/--unset=}" QUORATE_BUILD_STARTED=yes bash "${BASH_SOURCE[0]}"
fi

# Prints the logins of PULL_LOGIN in the format of docker's config.json.
print_docker_config() {
    local login host entries=''
    for login in "${pull_logins[@]}"; do
        host="${login%%=*}"
        if [ "$host" = docker.io ]; then host=https://index.docker.io/v1/; fi
        entries+="${entries:+,}\"$host\":{\"auth\":\"$(printf %s "${login#*=}" | base64 | tr -d '\n')\"}"
    done
    echo "{\"auths\":{$entries}}"
}

# Runs BUILD as `quorate rebuild` does: its RESULT is an absolute path outside of the checkout.
run_build_command() {
    local slashes
    if [ -n "${PULL_LOGIN-}" ]; then
        export DOCKER_CONFIG="$work/docker" REGISTRY_AUTH_FILE="$work/docker/config.json"
        mkdir "$DOCKER_CONFIG"
        print_docker_config >"$REGISTRY_AUTH_FILE"
    fi
    SOURCE_DATE_EPOCH="$(git log -1 --no-show-signature --format=%ct)"
    SOURCE_REF="${CI_COMMIT_BRANCH:+refs/heads/$CI_COMMIT_BRANCH}"
    if [ -n "${CI_COMMIT_TAG-}" ]; then SOURCE_REF="refs/tags/$CI_COMMIT_TAG"; fi
    export SOURCE_DATE_EPOCH SOURCE_REF="${SOURCE_REF:-${GITHUB_REF-}}"
    # With one `/..` for each folder of the checkout's path, `./$RESULT` and `$PWD/$RESULT` name the same file.
    slashes="$(printf %s "$PWD" "$(pwd -P)" | tr -cd /)"
    RESULT="${slashes//?//..}$work/result" bash -euo pipefail -c "$BUILD"
    # A command can also write `result` in the checkout.
    if [ -e "$work/result" ] || [ -L "$work/result" ]; then
        rm -rf -- "$RESULT"
        mv -- "$work/result" "$RESULT"
    elif [ -n "$KEEP" ] && [ ! -e "$RESULT" ]; then
        fail 'the build wrote no image' "the command must write an OCI layout or an image archive to \$RESULT"
    fi
}

# Packs a result: pack_image OUTPUT PATH
pack_image() {
    local name="${1##*[./#]}" root="${QUORATE_STORE_ROOT:-/}" image path paths=()
    if [ -z "$KEEP" ]; then return; fi
    image="$(realpath -- "$2")" || return
    if [ -f "$image" ] && [ "$(head --bytes=1 -- "$image")" = '{' ]; then
        while read -r path; do
            if [ -e "$root$path" ]; then paths+=(-C "$root" "${path#/}"); fi
        done < <(grep --only-matching --extended-regexp '/nix/store/[0-9a-z]{32}-[0-9a-zA-Z+._?=-]+' "$image" | sort -u)
    elif [ -z "$BUILD" ] && [ -f "$image" ] && [ "$(head --bytes=2 -- "$image" | tr -d '\0')" = '#!' ]; then
        # The result of `streamLayeredImage` needs the Nix store, and the job that signs runs no code of the commit.
        env -i "PATH=$PATH" "HOME=$work" "TMPDIR=$work" "$image" </dev/null >"$work/image" || return
        paths=(-C "$work" image)
    fi
    # The job that signs refuses hard links.
    mkdir -p "$KEEP" &&
        tar --create --hard-dereference --file="$KEEP/${name:-image}.tar" --transform='s,^\./[^/]*,result,S' \
            -C "$(dirname -- "$image")" "./$(basename -- "$image")" "${paths[@]}"
}

# The names of mktemp have capital letters, which ko refuses in the path of its result.
work="${RUNNER_TEMP:-${TMPDIR:-/tmp}}/quorate-build.$$.$RANDOM$RANDOM"
mkdir -m 700 "$work"
trap 'rm -rf "$work"' EXIT
if [ -n "$KEEP" ]; then rm -rf "$KEEP"; fi
if [ -n "$BUILD" ]; then
    run_build_command
    pack_image "$OUTPUT" "$RESULT"
    exit
fi

# The last start of this script gets the exit code of the builds, and then each installable with its result.
if (($#)); then
    failed="$1"
    shift
    while (($#)); do
        pack_image "$1" "$2" || failed=$?
        shift 2
    done
    exit "$failed"
fi

# Prints a setting of Nix.
print_nix_setting() {
    local line
    { nix show-config 2>/dev/null || nix config show; } | while IFS= read -r line; do
        if [[ $line == "$1 = "* ]]; then printf '%s\n' "${line#"$1 = "}"; fi
    done
}

# Replaces the netrc file of Nix by a copy, to which logins can be added.
copy_netrc() {
    local netrc
    netrc="$(print_nix_setting netrc-file)" || return
    if [ -e "$netrc" ]; then cat "$netrc" >"$work/nix/netrc" || return; fi
    NIX_CONFIG+=$'\nnetrc-file = '"$work/nix/netrc"
}

# Adds a setting for the git that Nix runs: add_git_setting KEY VALUE
add_git_setting() {
    local count="${GIT_CONFIG_COUNT:-0}"
    export "GIT_CONFIG_KEY_$count=$1" "GIT_CONFIG_VALUE_$count=$2" "GIT_CONFIG_COUNT=$((count + 1))"
}

# Older versions of Nix clone each submodule again. They get the folders that were fetched with the login of the job.
add_submodule_folders() {
    local name folder
    add_git_setting protocol.file.allow always
    while IFS= read -rd '' name && IFS= read -rd '' folder; do
        add_git_setting "submodule.$name.url" "$folder"
    done < <(git submodule foreach --quiet --recursive 'printf "%s\0%s\0" "$name" "$PWD"')
}

# Lets Nix fetch private inputs with PULL_LOGIN: git repositories, archives, and `github:` and `gitlab:` inputs.
add_input_logins() {
    local entry host login tokens=''
    add_git_setting credential.helper "$pull_login_helper"
    for entry in "${pull_logins[@]}"; do
        host="${entry%%=*}" login="${entry#*=}"
        add_git_setting "url.https://$host/.insteadOf" "ssh://git@$host/"
        printf '\nmachine %s login %s password %s\n' "${host%:*}" "${login%%:*}" "${login#*:}" >>"$work/nix/netrc"
        if [ "$host" = github.com ]; then tokens+="$host=${login#*:} "; else tokens+="$host=PAT:${login#*:} "; fi
    done
    # The first token of a host applies. The action that installs Nix adds the token of the job, which reads one repository.
    NIX_CONFIG+=$'\naccess-tokens = '"$tokens$(print_nix_setting access-tokens)"
}

# Runs the client of a cache, from PATH or else from the nixpkgs of the flake: PACKAGE PROGRAM ARGUMENT...
run_cache_client() {
    local run=("${@:2}")
    if ! type -P "$2" >/dev/null; then
        run=(nix shell --inputs-from "${OUTPUT%%#*}" "nixpkgs#$1" --command "${run[@]}")
    fi
    "${run[@]}" || warn "$2 $3 failed"
}

# Adds the caches to the substituters of the machine.
add_substituters() {
    local added="$work/nix/nix.conf" line
    touch "$added"
    # If a cache fails, Nix builds the path.
    NIX_CONFIG+=$'\nfallback = true'
    # Both clients add their login to the copy of the netrc file.
    if [ -n "$CACHIX_NAME" ]; then run_cache_client cachix cachix use --output-directory "$work/nix" -- "$CACHIX_NAME"; fi
    if [ -n "${ATTIC_TOKEN-}" ]; then XDG_CONFIG_HOME="$work" run_cache_client attic-client attic use -- "ci:$CACHE_NAME"; fi
    while read -r line || [ -n "$line" ]; do
        case $line in substituters* | trusted-public-keys*) NIX_CONFIG+=$'\nextra-'"$line" ;; esac
    done <"$added"
    if [ -e "$FOLDER/nix-cache-info" ]; then
        NIX_CONFIG+=$'\nextra-substituters = file://'"$FOLDER?trusted=1"
    fi
}

# Prints the store paths that this machine built for the image. Substituted paths are signed or content-addressed.
list_built_paths() {
    local all outputs=() path from
    all="$(nix-store --query --deriver "$RESULT")" || return
    all="$(nix-store --query --requisites --include-outputs "$all")" || return
    while read -r path; do
        if [[ $path != *.drv ]]; then outputs+=("$path"); fi
    done <<<"$all"
    nix path-info --sigs "${outputs[@]}" | while read -r path from _; do
        if [[ -z $from || $from == ultimate ]]; then echo "$path"; fi
    done
}

# Each job downloads the whole folder, so a large folder costs more time than it saves.
drop_if_large() {
    if [ -d "$FOLDER" ] && [ "$(du -sm "$FOLDER" | cut -f1)" -gt 2000 ]; then rm -r "$FOLDER"; fi
}

# Uploads the built store paths to the caches.
upload_to_caches() {
    local paths
    if [ -z "$caches" ]; then return; fi
    if ! paths="$(list_built_paths)"; then warn 'the built store paths are not known' && return; fi
    if [ -z "$paths" ]; then return; fi
    mapfile -t paths <<<"$paths"
    if [ -n "$CACHIX_NAME" ] && [ -n "${CACHIX_AUTH_TOKEN-}${CACHIX_SIGNING_KEY-}" ]; then
        run_cache_client cachix cachix push -- "$CACHIX_NAME" "${paths[@]}"
    fi
    if [ -n "${ATTIC_TOKEN-}" ]; then
        XDG_CONFIG_HOME="$work" run_cache_client attic-client attic push -- "ci:$CACHE_NAME" "${paths[@]}"
    fi
    if [ -n "$FOLDER" ]; then
        drop_if_large
        nix copy --to "file://$FOLDER?compression=zstd" "${paths[@]}" || warn 'nix copy failed'
        drop_if_large
    fi
}

export NIX_CONFIG="${NIX_CONFIG-}"$'\nextra-experimental-features = nix-command flakes'
caches="$CACHIX_NAME$FOLDER${ATTIC_TOKEN-}"
mkdir "$work/attic" "$work/nix"
if [ -n "${PULL_LOGIN-}" ] || { [ -n "$caches" ] && [ -n "$TAKE" ]; }; then
    copy_netrc || warn 'the netrc file of Nix cannot be copied'
fi
if [ -n "${PULL_LOGIN-}" ]; then add_input_logins; fi
if has_flake_with_submodules; then add_submodule_folders; fi
if [ -n "$caches" ]; then
    # A missing secret is an empty variable, which Cachix would use as a key.
    if [ -z "${CACHIX_SIGNING_KEY-}" ]; then unset CACHIX_SIGNING_KEY; fi
    if [ -z "${CACHIX_AUTH_TOKEN-}" ]; then unset CACHIX_AUTH_TOKEN; fi
    # Cachix requires USER.
    export USER="${USER:-$(id -un)}"
    # The token is in a file, because other users of the machine can read arguments.
    printf "[servers.ci]\nendpoint = '%s'\ntoken = '%s'\n" "$ATTIC_ENDPOINT" "${ATTIC_TOKEN-}" >"$work/attic/config.toml"
    if [ -n "$TAKE" ]; then add_substituters; fi
fi
read -rd '' -a outputs <<<"${OUTPUT//SYSTEM/${SYSTEM:-SYSTEM}}" || :
failed=0 results=()
# A failed output fails the job, after the other outputs are built.
for OUTPUT in "${outputs[@]:-}"; do
    { nix build --out-link "$RESULT" -- "$OUTPUT" && upload_to_caches && results+=("$OUTPUT" "$(realpath -m -- "$RESULT")"); } ||
        failed=$?
done

# A result can be a program, which runs outside of the sandbox of Nix. So this script restarts without the tokens of the caches.
rm -rf "$work"
exec env --unset={ATTIC_TOKEN,CACHIX_AUTH_TOKEN,CACHIX_SIGNING_KEY,NIX_CONFIG} bash "${BASH_SOURCE[0]}" "$failed" "${results[@]}"
