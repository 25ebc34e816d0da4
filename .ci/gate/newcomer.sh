# shellcheck shell=bash
# A machine that never built the project: a new clone, an empty cargo home, and only the programs that the README lists.

# What the README lists in addition to Rust and git: a C compiler with its binutils, and a POSIX shell with
# the usual utilities.
readonly COMPILER='cc gcc ar as ld nm objcopy ranlib strip'
readonly SHELL_AND_UTILITIES='sh awk basename cat chmod cmp cp cut date dd diff dirname env expr false find
    grep head id kill ln ls mkdir mkfifo mktemp mv od printf pwd rm rmdir sed sleep sort tail tar tee test
    touch tr true uname uniq wc xargs'
# What Docker leaves to root by default.
readonly CONTAINER_CAPABILITIES=-all,+audit_write,+chown,+dac_override,+fowner,+fsetid,+kill,+mknod,+net_bind_service,\
+net_raw,+setfcap,+setgid,+setpcap,+setuid,+sys_chroot

is_fresh_clone=false

# Continues in a clone, with a cargo home that only has the settings for package registries.
start_afresh() {
    local home="${CARGO_HOME:-$HOME/.cargo}" clone="$cache/quorate" file
    exec 9>"$cache/lock"
    if ! flock --nonblock 9; then
        echo "another run uses $clone"
        exit 1
    fi
    # Always the same paths: compiled crates that are kept depend on them.
    rm -rf "$clone" "$cache/cargo"
    trap 'rm -rf "$scratch" "$cache/quorate" "$cache/cargo"' EXIT
    git clone --quiet . "$clone"
    git -C "$clone" checkout --quiet --detach "$(git rev-parse HEAD)"
    mkdir "$cache/cargo"
    for file in "$home"/config{,.toml}; do
        if [[ -e $file ]]; then cp "$file" "$cache/cargo"; fi
    done
    # Nothing is built twice or debugged here. A failed test still names its line. Many tests copy and hash the program, and
    # a third of it is symbols.
    export CARGO_HOME="$cache/cargo" CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=0 CARGO_PROFILE_DEV_STRIP=symbols
    cd "$clone"
    is_fresh_clone=true
}

# Runs a command with the crates that earlier runs compiled from the same lock file. The first run starts with the macros and
# build scripts that the tests have compiled.
with_kept_crates() {
    if $is_fresh_clone; then
        made crates Cargo.lock <(rustc --version; declare -f start_afresh) -- make_kept_crates
        export CARGO_TARGET_DIR="$made"
    else
        # `fuzz` is a workspace of its own, and would get another folder.
        export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-$PWD/target}"
    fi
    "$@"
}

make_kept_crates() {
    share_dependencies "$made"
}

# The commands below "Try, test, install" in the README, one a line, without their comments.
readme_commands() {
    awk '/^## / { here = $0 == "## Try, test, install" } /^```/ { code = here && $0 == "```sh"; next } code' \
        README.md | sed 's/ *#.*//'
}

# check_readme_commands COMMAND…
check_readme_commands() {
    if (($# != 4)) || [[ $1 != "git clone "* || $4 != "cargo install --locked --path ." ]]; then
        echo "the README must have four commands under \"Try, test, install\", and has: $*"
        exit 1
    fi
}

# Runs a command of the README with only the programs that the README lists, and with the limit of open files that a
# terminal on macOS has: as_a_newcomer COMMAND
as_a_newcomer() {
    local programs="$scratch/$current_stage.programs" rust name place
    rust="$(rustc --print sysroot)/bin"
    mkdir -p "$programs" "$scratch/home"
    ln -sf "$rust"/{cargo,rustc,rustdoc} "$programs"
    for name in git $COMPILER $SHELL_AND_UTILITIES; do
        if ! place="$(type -P "$name")"; then
            echo "$name is missing"
            return 1
        fi
        ln -sf "$place" "$programs"
    done
    sha256sum Cargo.lock >"$scratch/$current_stage.lock"
    echo "\$ $1"
    env -u CI -u HISTORY_SEEDS -u QUORATE_VECTORS -u QUORATE_BED -u QUORATE_BED_REQUIRE \
        CARGO_HOME="${CARGO_HOME:-$HOME/.cargo}" HOME="$scratch/home" PATH="$programs" sh -c "ulimit -Sn 256 && $1"
    # It is committed and complete.
    sha256sum --check --quiet "$scratch/$current_stage.lock"
}

# Runs a command of the README with settings that a contributor may have: the `GIT_DIR` of a hook, signed commits, a
# company's proxy, and a container without certificate authorities. No test may depend on them, or write to that
# repository: as_a_contributor COMMAND
as_a_contributor() {
    local repository=$scratch/contributor.git before name
    git init --quiet --bare "$repository"
    before="$(hash_folder "$repository")"
    mkdir -p "$scratch/home/.config/git"
    printf '[commit]\ngpgsign = true\n[tag]\ngpgsign = true\n' >"$scratch/home/.config/git/config"
    (
        export GIT_DIR=$repository XDG_CONFIG_HOME=$scratch/home/.config
        export SSL_CERT_FILE=/no-cert-file.crt
        unset SSL_CERT_DIR
        run_tests_as_in_a_container
        unset no_proxy NO_PROXY
        # Nothing listens on this port.
        for name in http_proxy https_proxy HTTP_PROXY HTTPS_PROXY; do export "$name=http://127.0.0.1:1"; done
        as_a_newcomer "$1"
    )
    diff <(echo "$before") <(hash_folder "$repository")
}

# Runs each test program as root runs it in an ordinary container: with Docker's default capabilities, without namespaces of
# its own, and without the system's certificates. The kernel refuses user namespaces after `chroot`, and all others without
# `sys_admin`, with the same error as Docker's filter.
run_tests_as_in_a_container() {
    if ! unshare --mount true 2>/dev/null; then
        echo "note: without root and a mount namespace, the tests do not run as in a container"
        return
    fi

    mkdir -p "$scratch/container"
    cat >"$scratch/in-container" <<SCRIPT
$(type -P mount) -t tmpfs none /etc/ssl/certs
$(type -P mount) --rbind / "$scratch/container"
exec $(type -P chroot) "$scratch/container" env --chdir="\$PWD" \\
    $(type -P setpriv) --bounding-set=$CONTAINER_CAPABILITIES "\$@"
SCRIPT
    cat >"$scratch/container-runner" <<RUNNER
#!/bin/sh
exec $(type -P unshare) --mount sh -e "$scratch/in-container" "$scratch/runner" "\$@"
RUNNER
    set_runner "$scratch/container-runner"

    # shellcheck disable=SC2016 # for the shell in the container
    "$scratch/container-runner" sh -c 'for kind in user mount; do ! unshare "--$kind" true 2>/dev/null || exit; done'
}

hash_folder() {
    find "$1" -type f -exec sha256sum {} + | sort
}
