# shellcheck shell=bash
# Runs the shipped units under a real systemd, in a container with Debian 13.

# Writes the files of the container as an archive.
make_systemd_machine() {
    local source='deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian trixie main'
    local system=systemd,systemd-sysv,libnss-systemd,dbus,passwd,ca-certificates
    local builder=git,bubblewrap,uidmap,skopeo,nix-bin
    local servers=docker-registry,nginx-light,openssh-server,python3-cryptography
    mmdebstrap --quiet --dpkgopt=force-unsafe-io --variant=essential --include="$system,$builder,$servers,umoci,curl,jq" \
        trixie "$made/machine.tar" "$source"
}

install_systemd_machine() {
    made systemd-machine <(declare -f make_systemd_machine) -- make_systemd_machine
    provide_peer systemd-machine "$made/machine.tar"
}

test_units() {
    local sudo=()
    if ((EUID)); then
        if ! sudo --non-interactive true; then skip_stage 'a container with systemd needs root'; fi
        sudo=(sudo)
    fi
    "${sudo[@]}" tests/peers/systemd/machine "$(<"$scratch/peers/systemd-machine")" \
        "$(print_tested_program)" "${CARGO_TARGET_DIR:-target}/debug/examples/quickstart" "$(<"$scratch/peers/aics-witness")"
}
