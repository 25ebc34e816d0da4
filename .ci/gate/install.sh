# shellcheck shell=bash
# Installs what the stages need, from Debian, conda-forge and the registries of Go, Python and npm.

# Each Debian package that is needed, and how to tell that what it brings is there.
PACKAGES='
docker-registry  command -v docker-registry
skopeo           command -v skopeo
buildah          command -v buildah
bubblewrap       command -v bwrap
time             test -x /usr/bin/time
nix-bin          command -v nix
jq               command -v jq
zip              command -v zip
rpm              command -v rpmbuild
dbus-bin         command -v dbus-uuidgen
openssh-client   command -v ssh-keygen
default-jdk-headless  command -v jar
shellcheck       command -v shellcheck
mandoc           command -v mandoc
etcd-server      command -v etcd
openssl          command -v openssl
curl             command -v curl
musl-tools       command -v musl-gcc
golang-go        command -v go
clang            command -v clang
llvm             command -v llvm-ar
chromium         command -v chromium
nodejs           command -v node
npm              command -v npm
python3-venv     python3 -c "import ensurepip, venv, tomllib"
rsync            command -v rsync
runc             command -v runc
iptables         command -v iptables
iproute2         command -v ip
procps           command -v pgrep
uidmap           command -v newuidmap
mount            command -v mount
git-lfs          command -v git-lfs
mmdebstrap       command -v mmdebstrap
containernetworking-plugins  test -x /usr/lib/cni/bridge
'
# In addition, for the stage `arm64`.
readonly PACKAGES_FOR_ARM64='
gcc-aarch64-linux-gnu  command -v aarch64-linux-gnu-gcc
libc6-dev-arm64-cross  test -e /usr/aarch64-linux-gnu/include/stdio.h
qemu-user-static       command -v qemu-aarch64-static
'
readonly CARGO_DENY=0.20.2
readonly SIGSTORE=tests/peers/sigstore
readonly TOOLS=tests/peers/tools
readonly KUBERNETES=tests/peers/kubernetes
# Parts of the Go programs that no test uses: gRPC for Google's cloud, its traces, and plugins of containerd.
readonly GO_TAGS=disable_grpc_modules,grpcnotrace,nri_no_wasm,no_btrfs,no_devmapper,no_zfs

missing() {
    local package check
    while read -r package check; do
        if [[ -n $package ]] && ! eval "$check" >/dev/null 2>&1; then echo "$package"; fi
    done <<<"$PACKAGES"
}

install_packages() {
    local sudo=() absent package
    mapfile -t absent < <(missing)
    if ((${#absent[@]})); then
        if ((EUID)); then sudo=(sudo); fi
        "${sudo[@]}" apt-get update -qq
        "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive \
            apt-get install -y -qq --no-install-recommends "${absent[@]}"
        # These packages start what they bring; the tests start their own.
        for package in docker-registry etcd-server; do
            if [[ -d /run/systemd/system && " ${absent[*]} " == *" $package "* ]]; then
                "${sudo[@]}" systemctl disable --now "${package%-server}"
            fi
        done
        hash -r
    fi
    mapfile -t absent < <(missing)
    if ((${#absent[@]})); then
        echo "still missing: ${absent[*]}"
        return 1
    fi
    echo "all there: $(awk -v ORS=' ' 'NF { print $1 }' <<<"$PACKAGES")"
}

# A folder in the cache that is named for what is in it, and made again if that was interrupted:
# made NAME FILE… -- COMMAND… (which finds the folder in $made)
made() {
    local name=$1 files=()
    shift
    while [[ $1 != -- ]]; do
        files+=("$1")
        shift
    done
    shift
    made="$cache/$name-$(cat "${files[@]}" | sha256sum | cut -c1-16)"
    if [[ ! -e $made/.complete ]]; then
        # Those of earlier versions are not needed any more.
        rm -rf "$cache/$name"-*
        mkdir -p "$made"
        "$@"
        touch "$made/.complete"
    fi
}

# Notes where a peer is, for `write_bed`: provide_peer NAME PLACE
provide_peer() {
    test -e "$2"
    mkdir -p "$scratch/peers"
    echo "$2" >"$scratch/peers/$1"
}

# Notes programs that have the names of their peers: provide_programs FOLDER NAME…
provide_programs() {
    local name
    for name in "${@:2}"; do provide_peer "$name" "$1/$name"; done
}

# Writes the file for QUORATE_BED. A peer that no stage has provided is looked for on PATH: write_bed FILE NAME,NAME…
write_bed() {
    local name place
    for name in ${2//,/ }; do
        if place="$(cat "$scratch/peers/$name" 2>/dev/null || type -P "$name")"; then
            jq --null-input --arg name "${name//-/_}" --arg place "$place" '{($name): $place}'
        fi
    done | jq --slurp add >"$1"
}

# A virtual environment with the packages of a file: make_python_packages FILE [OPTION…]
make_python_packages() {
    python3 -m venv "$made"
    "$made/bin/pip" install -q --require-hashes --only-binary=:all: -r "$@"
}

# The npm packages of a folder with a lock file: make_node_modules FOLDER
make_node_modules() {
    cp "$1/package.json" "$1/package-lock.json" "$made"
    npm --prefix "$made" ci --no-audit --no-fund --ignore-scripts --engine-strict=false --loglevel=error
}

make_cargo_deny() {
    make_python_packages .ci/requirements.txt ||
        cargo install cargo-deny --locked --version "$CARGO_DENY" --root "$made"
    [[ $("$made/bin/cargo-deny" --version) == "cargo-deny $CARGO_DENY" ]]
}

make_conda_programs() {
    local installer
    if ! installer="$(type -P micromamba || type -P conda)"; then
        echo "error: the programs in .ci/conda.txt come from conda-forge, and neither micromamba nor conda is on PATH"
        echo "hint: install micromamba: https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html"
        return 1
    fi
    "$installer" create --yes --quiet --prefix "$made/env" --override-channels --channel conda-forge --file .ci/conda.txt
}

# Compiles packages of a Go module. Builds take turns and have the same options, so each finds the dependencies that
# another has compiled. The compiler needs a third less time without inlining (`-l`), and with garbage collection only at
# its memory limit: make_go_programs FOLDER PACKAGE…
make_go_programs() (
    cd "$1"
    GOGC=off GOMEMLIMIT=1500MiB CGO_ENABLED=0 GOBIN="$made" flock "$scratch/go.lock" \
        go install -mod=readonly -trimpath -tags "$GO_TAGS" -gcflags 'all=-dwarf=false -l' -ldflags -w "${@:2}"
)

# Compiles packages of a Go module, unless the cache has them: compile_go NAME FOLDER PACKAGE…
compile_go() {
    made "$1" "$2"/go.{mod,sum} <(find "$2" -maxdepth 2 -name main.go | sort | xargs --no-run-if-empty cat) \
        <(declare -f make_go_programs; echo "$GO_TAGS" "${@:3}"; go version) -- make_go_programs "${@:2}"
}

# The folder also has git, perl and openssl. It stays off PATH, so that the tests use those of the machine.
install_conda_programs() {
    made conda .ci/conda.txt -- make_conda_programs
    provide_programs "$made/env/bin" gitea crane kyverno node coredns \
        kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl helm prometheus
    provide_peer buildx "$made/env/bin/docker-buildx"
    provide_peer other-go "$made/env/bin/go"
}

# BuildKit and containerd have stages of their own, because some tests need nothing else.
install_go_tools() {
    local tools
    mapfile -t tools < <(sed -n '/^tool (/,/^)/ { /buildkit\|containerd/d; s/^\t//p }' "$TOOLS/go.mod")
    compile_go go-tools "$TOOLS" "${tools[@]}" ./ct-log ./image-spec ./log-entries
    provide_programs "$made" olareg regctl oras manifest-tool nix2container cosign fulcio timestamp-server \
        ct-log image-spec log-entries
    provide_peer rekor-server "$made/posix"
    provide_peer distribution "$made/registry"
    provide_peer gitea-runner "$made/runner"
}

install_containerd() {
    compile_go containerd "$TOOLS" github.com/containerd/containerd/v2/cmd/containerd{,-shim-runc-v2}
    provide_programs "$made" containerd containerd-shim-runc-v2
}

# The build script of `init` checks the version, which BuildKit gets from the linker.
install_buildkit() {
    local version
    version="$(awk '$1 == "github.com/moby/buildkit" { print $2 }' "$TOOLS/go.mod")"
    compile_go buildkit "$TOOLS" -ldflags "-w -X github.com/moby/buildkit/version.Version=$version" \
        github.com/moby/buildkit/cmd/build{ctl,kitd}
    provide_peer buildkit "$made"
}

# Needs the programs from conda-forge.
install_base_images() {
    made base-images .ci/gate/base-images.sh .ci/conda.txt /etc/ssl/certs/ca-certificates.crt <(go version) -- \
        make_base_images "$(<"$scratch/peers/node")"
    provide_peer base-images "$made"
}

# Each of these two takes longer to compile than containerd.
install_crictl_and_gatekeeper() {
    compile_go crictl "$KUBERNETES" sigs.k8s.io/cri-tools/cmd/crictl
    provide_programs "$made" crictl
    compile_go gatekeeper "$KUBERNETES/gatekeeper" .
    provide_programs "$made" gatekeeper
}

# install_python_packages NAME FILE [OPTION…]
install_python_packages() {
    made "$1" "$2" <(python3 --version) -- make_python_packages "${@:2}"
}

# Provides the `node_modules` of a folder as a peer: install_node_modules NAME FOLDER
install_node_modules() {
    made "$1" "$2/package-lock.json" -- make_node_modules "$2"
    provide_peer "$1" "$made/node_modules"
}

install_others() {
    install_python_packages python "$SIGSTORE/requirements.txt"
    provide_peer python-sigstore "$made/bin/python"
    install_python_packages just .ci/just.txt
    provide_programs "$made/bin" just
    install_python_packages actions .ci/actions.txt
    provide_programs "$made/bin" act zizmor check-jsonschema
    # It requires Python 3.12, and runs with the 3.11 of Debian 12.
    install_python_packages witness .ci/witness.txt --ignore-requires-python
    provide_programs "$made/bin" aics-witness aics-tlog
    install_node_modules node-sigstore "$SIGSTORE"
    install_node_modules workflow-parser tests/peers/workflow-parser
    install_node_modules forge-modules tests/peers/forge
}

# The peers that only cargo can find.
find_peers() {
    local place
    place="$(cargo metadata --locked --format-version 1 |
        jq --raw-output '.packages[] | select(.name == "sigstore-merkle") | .manifest_path')"
    provide_peer merkle-vectors "${place%/*}/test-data/merkle/testdata"
    place="$(cargo test --lib --test peers --no-run --message-format json |
        jq --raw-output 'select(.target.name == "quorate_core" and .target.kind == ["lib"]) | .executable // empty')"
    provide_peer unit-tests "$place"
}
