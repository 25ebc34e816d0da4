# shellcheck shell=sh
# WRITER IDENTITY UID_MAP GID_MAP COMMAND…: runs a command as root of a new user namespace.
#   WRITER    `newidmap` uses newuidmap and newgidmap. `direct` needs the capabilities for that.
#   IDENTITY  `keep` if the maps make the current user root, else `switch`.
# `unshare` maps several ranges only since util-linux 2.40.
set -eu
writer=$1 identity=$2
shift 2
holder=$(unshare --user sh -c 'sleep 600 >/dev/null 2>&1 & echo $!')
for kind in uid gid; do
    if [ "$writer" = direct ]; then
        # The kernel accepts only one write.
        cat >"/proc/$holder/${kind}_map" <<MAP
$1
MAP
    else
        # shellcheck disable=SC2086 # a map is a list of numbers
        "new${kind}map" "$holder" $1
    fi
    shift
done
exec 3<"/proc/$holder/ns/user"
kill "$holder"
set -- sh -c 'exec "$@" 3<&-' sh "$@"
if [ "$identity" = keep ]; then set -- --preserve-credentials "$@"; fi
exec nsenter --user=/proc/self/fd/3 "$@"
