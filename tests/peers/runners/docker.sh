# shellcheck shell=bash
# Docker on the `machine`, and imitations of the public images that builds use.
# shellcheck source=tests/peers/cluster/common.sh
source /srv/common.sh

# These settings belong to the real machine, and dockerd would raise its limits for keys. Other programs keep an uncovered
# /proc, without which runc cannot run in a user namespace.
with_fixed_kernel_settings() {
    # shellcheck disable=SC2016 # code for another shell
    unshare --mount bash -ec 'for folder in /proc/sys/{fs,kernel,vm}; do mount --bind -o ro "$folder" "$folder"; done
        mount --make-rshared /; exec "$@"' bash "$@"
}

# Starts the engine with one of its two image stores, instead of the running engine: start_docker classic|containerd
start_docker() {
    local has_containerd_store=false
    if [[ $1 == containerd ]]; then has_containerd_store=true; fi
    if [[ -e /run/docker.pid ]]; then
        kill "$(</run/docker.pid)"
        retry test ! -e /run/docker.pid
    fi

    echo '{}' >/srv/daemon.json
    with_fixed_kernel_settings dockerd --config-file /srv/daemon.json --data-root "/var/lib/docker-$1" --group 0 \
        --bip 172.17.0.1/16 --iptables=false --ip6tables=false --registry-mirror "https://$REGISTRY" \
        --feature "containerd-snapshotter=$has_containerd_store" >>/srv/dockerd.log 2>&1 &
    retry docker version
}

# Copies programs of this machine with their libraries: copy_programs ROOT FOLDER PROGRAM…
copy_programs() {
    local library
    install -D --target-directory "$1$2" "${@:3}"
    for library in $(ldd "${@:3}" 2>/dev/null | grep --only-matching '\s/[^ ]*' | sort -u); do
        install -D "$library" "$1$library"
    done
}

# Like Alpine, each image begins with BusyBox: create_root FOLDER
create_root() {
    local program
    mkdir -p "$1"/{dev,etc,proc,root,run,sys,tmp,usr/local/bin,var/tmp}
    chmod 1777 "$1"/{tmp,var/tmp}
    install -D /bin/busybox "$1/bin/busybox"
    for program in $(busybox --list | grep --invert-match --line-regexp busybox); do ln -s busybox "$1/bin/$program"; done
    echo root:x:0:0::/root:/bin/sh >"$1/etc/passwd"
    echo root:x:0: >"$1/etc/group"
}

# The files are older than each commit, as in real images: import_image FOLDER NAME [OPTION OF docker import…]
import_image() {
    tar --create --directory "$1" --numeric-owner --mtime 2020-02-02 . |
        docker import --change 'ENV PATH=/usr/local/bin:/usr/bin:/bin' "${@:3}" - "$2"
}

# It has several owners, hard links and a set-group-ID folder.
push_base_image() {
    local root=/srv/roots/base
    create_root "$root"
    mkdir -p "$root"/{home/app,usr/share/{doc/tool,tool/data},var/{cache/tool,lib/tool,mail}}
    tee "$root"/{etc/{motd,tool.conf},home/app/.profile,usr/share/{doc/tool/README,tool/{a,data/b}},var/cache/tool/c} <<<base
    ln "$root"/usr/share/tool/{a,link-to-a}
    ln "$root"/{usr/share/tool/data/b,var/lib/tool/link-to-b}
    echo app:x:1000:1000::/home/app:/bin/sh >>"$root/etc/passwd"
    printf '%s\n' mail:x:8:app app:x:1000: >>"$root/etc/group"
    chown -R 1000:1000 "$root/home/app"
    chown 65534:65534 "$root/var/lib/tool"
    chown 0:8 "$root/var/mail"
    chmod 2775 "$root/var/mail"
    import_image "$root" "$REGISTRY/base:1"
    docker push "$REGISTRY/base:1"
}

# Pushes moby/buildkit to the mirror, and creates the image `job`, which adds the tools of a job and has no entry point.
create_buildkit_images() {
    local root=/srv/roots/buildkit volume=(--change 'VOLUME /var/lib/buildkit') name
    name="$REGISTRY/moby/buildkit:$(/srv/buildkit/buildkitd --version | cut -d' ' -f3)"
    create_root "$root"
    copy_programs "$root" /usr/bin /srv/buildkit/* "$(type -P runc)"
    install -D --mode=644 /srv/ca.crt "$root/etc/ssl/certs/ca-certificates.crt"
    import_image "$root" "$name" "${volume[@]}" --change 'ENTRYPOINT ["buildkitd"]'
    docker push "$name"
    docker rmi "$name"

    copy_programs "$root" /usr/bin /bin/bash /usr/bin/{env,git,git-upload-pack,printenv}
    copy_programs "$root" /usr/lib/git-core /usr/lib/git-core/git{,-sh-i18n,-sh-i18n--envsubst,-sh-setup,-submodule}
    copy_programs "$root" /usr/local/bin /srv/bin/quorate
    cp /etc/gitconfig "$root/etc"
    import_image "$root" job "${volume[@]}"
}
