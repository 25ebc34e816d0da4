#!/usr/bin/env bash
# Finds or builds the program. It uses the first source whose program is not older than this script:
#
# 1. the folder FOLDER
# 2. if EARLIER is set, the program with that SHA-256, from an artifact or from PATH. Otherwise, any program on PATH
# 3. the folder CACHE, if it is set. It receives the program from the next two sources
# 4. the released program
# 5. a build of SOURCE with BUILD_WITH (cargo or nix)
#
# If KEEP is set, the script prepares the program as an artifact for later jobs.
# The script also runs on macOS, which has Bash 3.2 and no GNU utilities.
# shellcheck disable=SC2016 # single quotes contain messages
set -euo pipefail
# shellcheck source=SCRIPTDIR/version.sh
source "$(dirname "${BASH_SOURCE[0]}")/version.sh"
built="$TEMP/quorate"
machine="${RUNNER_OS-}-${RUNNER_ARCH-}"
installed="$(type -P quorate || :)"

# copy_program SOURCE DESTINATION
copy_program() {
    mkdir -p "$(dirname "$2")"
    install -m 755 "$1" "$2"
}

hash_file() {
    { sha256sum 2>/dev/null || shasum -a 256; } <"$1" | cut -d' ' -f1
}

# The SHA-256 of each program that earlier jobs built for this kind of machine.
sums() {
    local program
    for program in $EARLIER; do
        if [[ $program == "$machine":* ]]; then echo "${program#*:}"; fi
    done
}

# Installs a program with one of these SHA-256 digests. Fails if there is none that the job can use.
take_earlier() {
    local sum program
    # On a persistent runner, an earlier build may have left programs in other folders.
    local PATH="/usr/bin:/bin:$PATH"
    for sum in "$@"; do
        program="$TEMP/quorate-built/quorate-$sum"
        if [[ ! -f $program ]]; then continue; fi
        if [[ $(hash_file "$program") != "$sum" ]]; then
            echo "::error title=quorate::another job replaced the program that \`built\` names; run all jobs again"
            exit 1
        fi
        copy_program "$program" "$built/bin/quorate"
        if accept_program "$built/bin/quorate"; then return 0; fi
    done

    # Artifacts expire. The copy is hashed, so that the installed program cannot change after the check.
    if [[ -z $installed ]]; then return 1; fi
    program="$TEMP/quorate-installed"
    copy_program "$installed" "$program" && sum="$(hash_file "$program")" &&
        [[ " $* " == *" $sum "* ]] && copy_program "$program" "$built/bin/quorate" && accept_program "$built/bin/quorate"
}

# region download
# The archives of this version, each as SHA256=URL.
# `.ci/dist pin` fills them in.
released_archives=''
# Downloads the program for this machine to FOLDER/bin. Fails if there is none; a wrong digest ends the job.
download_quorate() {
    local archive found
    for archive in $released_archives; do
        case "$(uname -sm) $archive" in
        "Linux x86_64 "*-x86_64-*-musl.* | "Linux aarch64 "*-aarch64-*-musl.*) ;;
        "Darwin x86_64 "*-x86_64-*-darwin.* | "Darwin arm64 "*-aarch64-*-darwin.*) ;;
        *) continue ;;
        esac
        curl --disable --fail --silent --show-error --location --retry 3 --create-dirs \
            --output "$1/bin/archive" "${archive#*=}" || return
        found="$({ sha256sum 2>/dev/null || shasum -a 256; } <"$1/bin/archive")"
        if [ "${found%% *}" != "${archive%%=*}" ]; then
            echo "error: ${archive#*=} has the SHA-256 ${found%% *}, not ${archive%%=*}" >&2
            exit 1
        fi
        tar -xzf "$1/bin/archive" -C "$1/bin" --strip-components=1
        return
    done
    return 1
}
# endregion

build() {
    local source
    if download_quorate "$built"; then return; fi
    # Neither cargo nor Nix replaces a program that the job has skipped.
    rm -rf "$built"
    if [[ -z $SOURCE && -n $installed && -n $(sums) ]]; then
        echo '::error title=quorate::the program of the earlier jobs has expired, is too old or does not run here. The `quorate` of this runner has another SHA-256, or is too old.' \
            "Install the same program, $needed_version or later, on all runners, and run all jobs again"
        exit 2
    elif [[ -z $SOURCE ]]; then
        echo "::error title=quorate::this runner has no \`quorate\` of version $needed_version or later." \
            'Install it there, or let the jobs download it: push the source of quorate and its git tag `vVERSION` to a public repository, remove the files that `quorate init` wrote, and run `quorate init --pieces HOST/OWNER/quorate` when its workflow `publish` has ended'
        exit 2
    fi
    if [[ -z $released_archives ]]; then
        echo '::notice title=quorate::this commit has no program to download, so the job compiles it. To avoid that, push the git tag `vVERSION` to your copy of quorate, and pin the commit of the git tag `ci-vVERSION` that then appears'
    fi
    source="$(cd "$SOURCE" && pwd -P)"
    case $BUILD_WITH in
    nix)
        nix --extra-experimental-features 'nix-command flakes' \
            build --no-write-lock-file --out-link "$built" "path:$source"
        ;;
    # cargo runs in the source folder, so that rust-toolchain.toml and .cargo of the caller's checkout do not apply.
    cargo) (cd "$source" && cargo install --locked --path . --root "$built") ;;
    *)
        echo '::error title=quorate::build-with is neither nix nor cargo'
        exit 2
        ;;
    esac
}

# Installs the program from CACHE. If CACHE has none, builds the program and stores it for the next run.
build_once() {
    local cached="${CACHE-}/quorate"
    if [[ ${CACHE-} && -x $cached ]] && accept_program "$cached"; then
        copy_program "$cached" "$built/bin/quorate"
        return
    fi
    build
    if [[ ${CACHE-} ]]; then
        copy_program "$built/bin/quorate" "$cached"
        echo "cached=$cached" >>"$GITHUB_OUTPUT"
    fi
}

# Copies the program to a file named by its SHA-256, so that the programs of several jobs fit into one folder.
keep() {
    local sum
    sum="$(hash_file "$1")"
    copy_program "$1" "$TEMP/quorate-kept/quorate-$sum"
    printf 'built=%s:%s\nkeep=%s\n' "$machine" "$sum" "$TEMP/quorate-kept" >>"$GITHUB_OUTPUT"
}

if [[ -n $FOLDER && ! -x $FOLDER/quorate ]]; then
    echo '::error title=quorate::there is no program in the folder that path names'
    exit 2
fi

if [[ -n $FOLDER ]] && accept_program "$FOLDER/quorate"; then
    chosen=$FOLDER/quorate
elif [[ $EARLIER != *[![:space:]]* && -n $installed ]] && accept_program "$installed"; then
    chosen=$installed FOLDER=''
else
    chosen=$built/bin/quorate FOLDER=$built/bin wanted=()
    while read -r sum; do wanted+=("$sum"); done < <(sums)
    if ((${#wanted[@]})) && take_earlier "${wanted[@]}"; then
        echo "built=$EARLIER" >>"$GITHUB_OUTPUT"
        KEEP=''
    else
        build_once
    fi
fi

"$chosen" --version
if [[ -n $FOLDER ]]; then (cd "$FOLDER" && pwd -P) >>"$GITHUB_PATH"; fi
# A program from PATH is kept too, because a build on this machine could replace it before the later jobs.
if [[ -n $KEEP ]]; then keep "$chosen"; fi
