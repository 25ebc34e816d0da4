#!/usr/bin/env bash
# Unpacks the image NAME into PLACE. An earlier job packed the image into FOLDER. If NAME is empty, FOLDER must have exactly
# one image. BUILT is the output of build/sums.sh in that job. The outputs of several jobs are separated by spaces.
set -euo pipefail

refuse() {
    echo "::error title=quorate::$1" >&2
    exit 1
}

image="$(compgen -G "$FOLDER/${NAME:-*}.tar" || :)"
if [ ! -f "$image" ]; then
    refuse 'there is no image to sign: its build failed, or is more than a day old; run all jobs again'
fi
sum="$({ basename "$image" .tar && cat "$image"; } | sha256sum)"
if [[ " $BUILT " != *" ${sum%% *} "* ]]; then
    refuse 'the image is not the one that was built: another job of this run replaced the artifact'
fi
if [ -e "$PLACE" ]; then chmod -R u+w "$PLACE" && rm -rf "$PLACE"; fi
mkdir -p "$PLACE"
tar --extract --file="$image" --directory="$PLACE" --preserve-permissions --no-same-owner
# Unless the result is a program, it is the image.
if [ ! -e "$PLACE/image" ]; then ln -s result "$PLACE/image"; fi
