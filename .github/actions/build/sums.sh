#!/usr/bin/env bash
# Prints the step output `built`: for each image in FOLDER, a SHA-256 of its name and its content. The output has no names,
# because GitHub drops an output that contains a secret, such as a user name.
set -euo pipefail
built=()
for image in "$FOLDER"/*.tar; do
    if [ ! -f "$image" ]; then continue; fi
    sum="$({ basename "$image" .tar && cat "$image"; } | sha256sum)"
    built+=("${sum%% *}")
done
echo "built=${built[*]}"
