# shellcheck shell=sh disable=SC2154 # `installer.rs` puts the settings before this text.
account='quorate-builder'
home=/var/lib/$account
settings=/etc/$account
unit=/etc/systemd/system/$account@.service

# stop PROBLEM HINT
stop() {
    printf 'error: %s\nhint: %s\nNothing was changed.\n' "$1" "$2" >&2
    exit 2
}

print_service_path() {
    sed -n 's/^Environment=PATH=//p' unit
}

find_program() {
    PATH=$(print_service_path) command -v "$1"
}

check_machine() {
    missing=
    for need in $programs; do
        find_program "${need%%:*}" >/dev/null || missing="$missing ${need#*:}"
    done
    [ -z "$missing" ] || stop "this machine lacks:$missing" 'install them, and run this script again'
    [ "$(systemctl --version | awk '{ print $2; exit }')" -ge 251 ] || stop 'the service needs systemd 251' 'use a newer system'

    # The program gets the key. In a sticky folder, other users cannot replace a file of root.
    quorate=$(find_program quorate)
    for path in "$quorate" $(print_service_path | tr : ' '); do
        namei --modes --owners "$path" 2>/dev/null |
            awk '$1 ~ /^[-dl][-r][-w]/ && ($2 != "root" || $1 ~ /^[^l](....|.......)w/ && $1 !~ /^d.*[tT]$/) { exit 1 }' ||
            stop "another user than root can change $path, where the service finds its programs" 'give it and its folders to root'
    done
}

# Prints a script without its comments, with one command on each line.
list_commands() {
    sed -e '/^ *#/d' -e :join -e '/\\$/ { N; s/\\\n//; b join' -e '}' "$1"
}

# An earlier installation may have the image in a folder with another name. Variants differ in their prefix.
find_service() {
    found=
    for run in "$settings"/*/run; do
        [ -e "$run" ] || continue
        list_commands "$run" | tr -s "= '\"" '\n' >words
        prefix=$(grep -Ei -A 1 -m 1 'commit.prefix$' words | sed -n 2p)
        if grep -Fqx -e "$image" words && [ "${prefix:-git-}" = "$commit_prefix" ]; then
            [ -z "$found" ] || stop "several services in $settings build $image" 'change their scripts by hand'
            found=$(basename "${run%/run}")
        fi
    done

    name=${found:-$name}
    folder=$settings/$name
    service=$account@$name
    by_hand="first change it in $folder/run by hand"
    [ -n "$found" ] || [ ! -e "$folder/run" ] || stop "$service builds another image than $image" "if the image has moved, $by_hand"
}

# Writes the script of the service. The lines before its command stay, because they can pass secrets.
prepare_run() {
    if [ -e "$folder/run" ]; then
        [ "$(grep -c '^[^#]*quorate rebuild' "$folder/run")" = 1 ] || stop "$folder/run does not have one command \`quorate rebuild\`" "$by_hand"
        sed '/^[^#]*quorate rebuild/,$d' "$folder/run" >files/run
        list_commands "$folder/run" | sed -n '/quorate rebuild/,$p' >old-command
        keep_checks
        [ -n "$since" ] || keep_since
    else
        echo '#!/bin/sh' >files/run
        # Earlier releases may be unsigned or not reproducible, and would fail in each round.
        since=${since:-"--since $(date -u +%FT%TZ)"}
    fi
    printf '    %s "$@"\n' "$since" | cat command - >>files/run
}

keep_checks() {
    for option in signed-by policy policy-digest; do
        if tr _ - <old-command | grep -Eiq -e "(--|quorate-)${option}[= ]" && ! grep -q -e "^ *--$option " command; then
            stop "$service would lose the check of --$option" "add that option. To drop the check, $by_hand"
        fi
    done
    if $takes_any_branch && ! list_commands "$folder/run" | grep -Eiq "on.branch[= ]+['\"]?(any|[*]+)(['\" ]|\$)"; then
        stop "$service would lose the check of the branch" "name the branches in --on-branch. To drop the check, $by_hand"
    fi
}

keep_since() {
    grep -Eo -e '(--since|QUORATE_SINCE)[= ].*' old-command >old-since || return 0
    time='[-+:0-9A-Za-z]'
    since=$(sed -En "s/^[^= ]+[= ]+($time+|'($time| )+'|\"($time| )+\")( .*)?\$/--since \\1/p" old-since)
    if [ -z "$since" ] || [ "$(grep -Eo -e '--since|QUORATE_SINCE' old-since | wc -l)" != 1 ]; then
        stop "cannot tell the --since of $folder/run" 'print a script with --since'
    fi
}

# The account could replace a file in its folders by a link, so root does not read them.
read_given_key() {
    if namei --owners "$key" | awk -v account=$account '$2 == account { found = 1 } END { exit !found }'; then
        runuser --user $account -- cat "$key"
    else
        cat "$key"
    fi
}

prepare_key() {
    if [ -n "$key" ]; then
        read_given_key >basement.key || stop "cannot read $key" "without --key, the script keeps or generates $settings/basement.key"
        if grep -q 'PUBLIC KEY' basement.key; then stop "$key is a public key" 'name the file without .pub'; fi
        if [ -e $settings/basement.key ] && ! cmp -s basement.key $settings/basement.key; then
            stop "the builder has another key than $key" "to replace the key of all services of this machine:
  1. The maintainer merges: quorate policy replace-key BUILDER --public-key FILE
     For a stolen key, the command also needs --stolen-since.
  2. If an attacker had access to this machine, stop the services, and delete $home.
  3. Delete $settings/basement.key and its .pub, run this script again, and restart the other services."
        fi
    elif [ ! -e $settings/basement.key ]; then
        # Without a PATH, `quorate` runs no git.
        env -i PATH=/dev/null "$quorate" key generate basement.key >/dev/null
    fi
}

# Runs `skopeo login` without the logins of root.
skopeo_login() {
    env -i HOME="$PWD" PATH="$PATH" ${HTTPS_PROXY:+"HTTPS_PROXY=$HTTPS_PROXY"} ${https_proxy:+"https_proxy=$https_proxy"} \
        "$(find_program skopeo)" login --authfile config.json --cert-dir files --tls-verify="$uses_tls" "$@" "$registry"
}

prepare_login() {
    if [ -e $settings/config.json ]; then cp $settings/config.json .; else echo '{}' >config.json; fi
    if user=$(skopeo_login --get-login 2>/dev/null); then return; fi

    echo "The builder pushes its votes to $registry. Its account must have no write access to the project's git repository."
    printf 'Account: '
    read -r user || stop "the login for $registry is missing" 'run this script in a terminal'
    printf 'Token: '
    if [ -t 0 ]; then stty -echo; fi
    read -r token || :
    if [ -t 0 ]; then stty echo; fi
    echo
    printf %s "$token" | skopeo_login --username "$user" --password-stdin >/dev/null ||
        stop "cannot log in to $registry" 'check the account and its token'
}

confirm_changes() {
    {
        for file in files/*; do
            if [ -e "$folder/${file#*/}" ]; then diff -u "$folder/${file#*/}" "$file" || :; fi
        done
        if [ -e $unit ]; then diff -u $unit unit || :; fi
    } >changes
    cat changes
    if [ -s changes ] && [ -t 0 ]; then
        printf 'Make these changes? [y/N] '
        read -r answer
        case $answer in [yY]*) ;; *) stop 'you have not confirmed the changes' 'print a script with other options' ;; esac
    fi
}

install_service() {
    if ! id $account >/dev/null 2>&1; then
        useradd --system --add-subids-for-system --create-home --key HOME_MODE=0700 --home-dir $home $account
    fi
    install -d -m 755 $settings "$folder"
    install -m 644 -t "$folder" files/*
    install -m 600 -t $settings config.json
    if [ -e basement.key ]; then install -m 600 -t $settings basement.key; fi
    if [ -e basement.key.pub ]; then install -m 644 -t $settings basement.key.pub; fi
    install -m 644 unit $unit

    systemctl daemon-reload
    systemctl enable --quiet "$service"
    systemctl restart "$service"
}

print_next_steps() {
    printf '%s is started, and pushes to %s as %s. To see its log:\n' "$service" "$registry" "$user"
    printf '  journalctl --follow --unit %s\n' "$service"
    if [ -n "$key" ] && [ "$(realpath "$key")" != "$(realpath $settings/basement.key)" ]; then
        printf 'The service has its own copy of the key, so you can delete %s.\n' "$key"
    fi
    if [ -e basement.key.pub ]; then
        printf '\nIt waits until the policy lists its key. Send the maintainer %s:\n' $settings/basement.key.pub
        cat basement.key.pub
        printf 'The maintainer saves that file next to the checkout, and runs this with the name of your organisation:\n'
        printf '  quorate policy add-builder %s --operator NAME --public-key ../basement.key.pub\n' "$builder"
    fi
}

main() {
    PATH=/usr/sbin:/usr/bin:/sbin:/bin
    [ "$(id -u)" = 0 ] || stop 'this script needs root' 'run it with sudo sh'

    # All files are prepared in a folder that only root can enter.
    work=$(mktemp -d)
    trap 'if [ -t 0 ]; then stty echo; fi; rm -rf "$work"' EXIT
    trap 'exit 130' INT TERM
    cd "$work" || exit
    mkdir files
    write_files

    check_machine
    find_service
    prepare_run
    prepare_key
    confirm_changes
    prepare_login
    install_service
    print_next_steps
}

main
