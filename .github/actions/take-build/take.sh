#!/usr/bin/env bash
# Unpacks the image NAME into PLACE. An earlier job packed the image into FOLDER. If NAME is empty, FOLDER must have exactly
# one image. BUILT is the output of build/sums.sh in that job. The outputs of several jobs are separated by spaces.
set -euo pipefail

refuse() {
    echo "::error title=quorate::$1" >&2
    exit 1
}

# region unpack
# Whether a path, and each path below it, leads to a file or folder inside ROOT: stays_inside ROOT PATH
stays_inside() (
    [[ $(realpath -- "$2" 2>/dev/null) == "$1"/* ]] || return
    if [ -f "$2" ]; then return 0; fi
    [[ -d $2 && -r $2 ]] || return
    shopt -s dotglob nullglob
    for entry in "$2"/*; do stays_inside "$1" "$entry" || return; done
)

refuse_outside_files() {
    echo "${GITHUB_ACTIONS:+::error title=quorate::}error: the result of the build is missing, or leads to a file outside its artifact" >&2
    echo "hint: the build may be trying to read a secret of this job. If a link is intended, let the build copy the file instead" >&2
    return 1
}

# Extracts an archive that has only folders, regular files and symbolic links: extract_plain_entries ARCHIVE FOLDER
# A hard link can lead to a file of this job. A crafted archive can hide an entry from the list, so the files are checked too.
extract_plain_entries() {
    local others
    others="$(tar --list --verbose --numeric-owner --file="$1" | cut -c1 | tr -d 'dl\n-')" && [ -z "$others" ] || return
    tar --extract --file="$1" --directory="$2" --preserve-permissions --no-same-owner || return
    others="$(find "$2" ! -type d \( -links +1 -o ! -type f ! -type l \))" && [ -z "$others" ]
}

refuse_archive() {
    echo "${GITHUB_ACTIONS:+::error title=quorate::}error: the archive of the build cannot be unpacked, or has a hard link or a special file" >&2
    echo "hint: check the free space of this runner. Otherwise the build may have changed its archive: download the artifact," \
        "and list it with \`tar -tvf\`" >&2
    return 1
}

# The messages of the unpacking are discarded, so a missing program would look like a hostile archive.
require_unpack_programs() {
    local program problem=''
    for program in tar find realpath cut tr; do
        command -v "$program" >/dev/null || problem="lacks the program \`$program\`"
    done
    if [[ $(tar --version 2>&1) == *busybox* ]]; then problem='only has the tar of BusyBox'; fi
    if [ -z "$problem" ]; then return; fi
    echo "${GITHUB_ACTIONS:+::error title=quorate::}error: cannot unpack the build, because this runner $problem" >&2
    echo "hint: install GNU tar, findutils and coreutils on the runner, or in the job image" >&2
    return 1
}

# Removes an unpacked build, which can have read-only folders. Errors would repeat the names of its files: remove_build FOLDER
remove_build() {
    { chmod -R u+rwX "$1" && rm -rf "$1"; } 2>/dev/null && return
    echo "${GITHUB_ACTIONS:+::error title=quorate::}error: cannot remove the unpacked build in $1" >&2
    return 1
}

# Unpacks the archive of a build into an empty folder: unpack_build ARCHIVE FOLDER
# The code that was built chooses its content. tar writes nothing outside the folder, and `quorate push` checks the store paths.
unpack_build() {
    local root
    require_unpack_programs || return
    root="$(realpath -- "$2")" || return
    [ ! -L "$1" ] || refuse_outside_files || return
    # The messages of tar repeat bytes of the archive, and a runner obeys commands in the output of a step.
    extract_plain_entries "$1" "$root" >/dev/null 2>&1 || refuse_archive || return
    # Unless the result is a program, it is the image.
    [[ -e $root/image || -L $root/image ]] || ln -s result "$root/image" || return
    { stays_inside "$root" "$root/result" && stays_inside "$root" "$root/image"; } || refuse_outside_files
}
# endregion

# build.sh names an archive after the last part of a name such as `example.com`.
name="${NAME-}" name="${name##*[./#]}"
image="$(compgen -G "$FOLDER/${name:-*}.tar" || :)"
if [ ! -f "$image" ]; then
    refuse 'there is no image to sign: its build failed, or is more than a day old; run all jobs again'
fi
if [ -z "${BUILT// /}" ]; then
    refuse 'the job that builds passed on no hash of its image: check that it succeeded, and run all jobs again'
fi
sum="$({ basename "$image" .tar && cat "$image"; } | sha256sum)"
if [[ " $BUILT " != *" ${sum%% *} "* ]]; then
    refuse 'the image is not the one that was built: another job of this run replaced the artifact'
fi
if [ -e "$PLACE" ]; then remove_build "$PLACE"; fi
mkdir -p "$PLACE"
unpack_build "$image" "$PLACE"
