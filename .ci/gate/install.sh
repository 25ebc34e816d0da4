# shellcheck shell=bash
# Installs the tools of a group, from Debian, conda-forge and the registries of Go, Python and npm.

readonly CARGO_DENY=0.20.2
readonly SIGSTORE=tests/peers/sigstore
readonly TOOLS=tests/peers/tools
readonly KUBERNETES=tests/peers/kubernetes
# Parts of the Go programs that no test uses: gRPC for Google's cloud, its traces, and plugins of containerd.
readonly GO_TAGS=disable_grpc_modules,grpcnotrace,nri_no_wasm,no_btrfs,no_devmapper,no_zfs

# Prints the Debian packages of those tools that this machine lacks: list_missing_packages TOOL…
list_missing_packages() {
    local tool package check
    while read -r tool package check; do
        if [[ " $* " == *" $tool "* ]] && ! eval "${check:-command -v $tool}" >/dev/null 2>&1; then echo "$package"; fi
    done <.ci/debian.txt
}

# install_debian_packages TOOL…
install_debian_packages() {
    local sudo=() absent package
    mapfile -t absent < <(list_missing_packages "$@")
    if ((${#absent[@]})); then
        if ((EUID)); then sudo=(sudo); fi
        "${sudo[@]}" apt-get update -qq
        "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive \
            apt-get install -y -qq --no-install-recommends "${absent[@]}"
        # These packages start a systemd service, which the tests do not need.
        for package in docker-registry etcd-server redis-server; do
            if [[ -d /run/systemd/system && " ${absent[*]} " == *" $package "* ]]; then
                "${sudo[@]}" systemctl disable --now "${package/etcd-server/etcd}"
            fi
        done
        hash -r
    fi
    mapfile -t absent < <(list_missing_packages "$@")
    if ((${#absent[@]})); then
        echo "still missing: ${absent[*]}"
        return 1
    fi
}

# Fills the cache folder $made with a command, unless an earlier run has completed it. The hash of the files is the cache key:
# made NAME FILE… -- COMMAND…
made() {
    local name=$1 files=()
    shift
    while [[ $1 != -- ]]; do
        files+=("$1")
        shift
    done
    shift
    made="$cache/made/$name/$(cat "${files[@]}" | sha256sum | cut -c1-16)"
    if [[ ! -e $made/.complete ]]; then
        # This also removes the folders of other cache keys.
        rm -rf "$cache/made/$name"
        mkdir -p "$made"
        "$@"
        touch "$made/.complete"
    fi
}

# Records the path of a peer, for `write_bed`: provide_peer NAME PLACE
provide_peer() {
    test -e "$2"
    mkdir -p "$scratch/peers"
    echo "$2" >"$scratch/peers/$1"
}

# Writes the file for QUORATE_BED. A peer that no stage has provided is looked for on PATH: write_bed FILE NAME…
write_bed() {
    local name place
    for name in "${@:2}"; do
        if place="$(cat "$scratch/peers/$name" 2>/dev/null || type -P "$name")"; then
            jq --null-input --arg name "${name//-/_}" --arg place "$place" '{($name): $place}'
        fi
    done | jq --slurp add >"$1"
}

# A virtual environment with the packages of a file: make_python_packages FILE
make_python_packages() {
    python3 -m venv "$made"
    "$made/bin/pip" install -q --require-hashes --only-binary=:all: -r "$1"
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

# make_conda_package PACKAGE…
make_conda_package() {
    local installer
    if ! installer="$(type -P micromamba || type -P conda)"; then
        echo "error: the programs in .ci/conda.txt come from conda-forge, and neither micromamba nor conda is on PATH"
        echo "hint: install micromamba: https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html"
        return 1
    fi
    "$installer" create --yes --quiet --prefix "$made/env" --override-channels --channel conda-forge "$@"
}

# Compiles packages of a Go module. All builds have the same options, so each finds the dependencies that another has
# compiled. The compiler needs a third less time without inlining (`-l`), and with garbage collection only at its memory
# limit: make_go_programs FOLDER PACKAGE…
make_go_programs() (
    cd "$1"
    GOGC=off GOMEMLIMIT=1500MiB CGO_ENABLED=0 GOBIN="$made" \
        go install -mod=readonly -trimpath -tags "$GO_TAGS" -gcflags 'all=-dwarf=false -l' -ldflags -w "${@:2}"
)

# Compiles packages of a Go module, unless the cache has them: compile_go NAME FOLDER PACKAGE…
compile_go() {
    made "$1" "$2"/go.{mod,sum} <(find "$2" -maxdepth 2 -name '*.go' | sort | xargs --no-run-if-empty cat) \
        <(declare -f make_go_programs; echo "$GO_TAGS" "${@:3}"; go version) -- make_go_programs "${@:2}"
}

# Compiles a program of the module `tests/peers/tools`: install_go_peer PEER PROGRAM
install_go_peer() {
    local package=./$2
    if [[ ! -d $TOOLS/$2 ]]; then
        package="$(sed -nE "/^tool \(/,/^\)/ s|^\t(.*/$2)\$|\1|p" "$TOOLS/go.mod")"
    fi
    compile_go "$1" "$TOOLS" "$package"
    provide_peer "$1" "$made/$2"
}

# Installs a peer if `.ci/conda.txt` lists it. Each package has a folder of its own, which may also have git, perl and
# openssl. It stays off PATH, so that the tests use those of the machine: install_conda_peer PEER
install_conda_peer() {
    local package program
    if read -r _ package program < <(grep "^$1 " .ci/conda.txt); then
        made "conda-${package/=/-}" <(echo "$package") -- make_conda_package "$package"
        provide_peer "$1" "$made/env/bin/${program:-$1}"
    fi
}

# The build script of `init` checks the version, which BuildKit gets from the linker.
install_buildkit() {
    local version
    version="$(awk '$1 == "github.com/moby/buildkit" { print $2 }' "$TOOLS/go.mod")"
    compile_go buildkit "$TOOLS" -ldflags "-w -X github.com/moby/buildkit/version.Version=$version" \
        github.com/moby/buildkit/cmd/build{ctl,kitd}
    provide_peer buildkit "$made"
}

install_base_images() {
    install_conda_peer node
    made base-images .ci/gate/base-images.sh .ci/conda.txt /etc/ssl/certs/ca-certificates.crt <(go version) -- \
        make_base_images "$(<"$scratch/peers/node")"
    provide_peer base-images "$made"
}

make_nix2container_data() {
    make_go_programs "$TOOLS" github.com/nlewo/nix2container ./nix2container-data
    PATH="$made:$PATH" "$TOOLS/nix2container-data/make" "$made/data"
}

# Downloads a package of another Debian release with its dependencies, to `FOLDER/archives`. apt keeps the network settings
# of the machine, but has other sources, lists and hooks: download_debian_package FOLDER SUITE PACKAGE
download_debian_package() {
    mkdir -p "$1"/{lists,archives}/partial
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian $2 main" >"$1/sources.list"
    cat >"$1/apt.conf" <<CONF
Dir::Etc { SourceList "$1/sources.list"; SourceParts "/dev/null"; };
Dir::State { Lists "$1/lists"; status "/dev/null"; };
Dir::Cache "$1";
Debug::NoLocking "true";
#clear APT::Update;
#clear Acquire::IndexTargets::deb::DEP-11;
CONF
    apt-get -qq --config-file "$1/apt.conf" update --error-on=any
    apt-get -qq --config-file "$1/apt.conf" install --download-only --no-install-recommends "$3"
}

# Unpacks Docker from Debian unstable, so that no service is installed. Its runc would need a newer C library.
make_docker_engine() {
    local package
    download_debian_package "$made/apt" sid tini-static
    (cd "$made/apt/archives" && apt-get -qq --config-file ../apt.conf download docker.io docker-cli containerd)
    for package in "$made"/apt/archives/*.deb; do dpkg-deb --extract "$package" "$made/apt/files"; done

    mkdir "$made/programs"
    mv "$made"/apt/files/usr/{sbin/docker{d,-proxy},bin/{docker,containerd,containerd-shim-runc-v2}} "$made/programs"
    mv "$made/apt/files/usr/bin/tini-static" "$made/programs/docker-init"
    rm -r "$made/apt"
    "$made/programs/dockerd" --version
}

# Unpacks the Nix of another Debian release. It loads only the libraries that are unpacked with it: make_nix SUITE
make_nix() {
    local package libraries
    download_debian_package "$made/apt" "$1" nix-bin
    for package in "$made"/apt/archives/*.deb; do dpkg-deb --extract "$package" "$made"; done
    rm -r "$made/apt"

    # The other programs of the packages must not get on the PATH of a test.
    mkdir -p "$made/programs"
    mv "$made"/usr/bin/nix* "$made/programs"
    libraries="$(echo "$made"/usr/lib/*-linux-gnu)"
    patchelf --force-rpath --set-rpath "$libraries" --set-interpreter "$libraries"/ld-linux-* "$made/programs/nix"
    "$made/programs/nix" --version
}

# install_nix PEER SUITE
install_nix() {
    made "$1" <(declare -f download_debian_package make_nix; echo "$2") -- make_nix "$2"
    provide_peer "$1" "$made/programs/nix"
}

# install_python_packages NAME FILE
install_python_packages() {
    made "$1" "$2" <(python3 --version) -- make_python_packages "$2"
}

# Provides the `node_modules` of a folder as a peer: install_node_modules NAME FOLDER
install_node_modules() {
    made "$1" "$2/package-lock.json" -- make_node_modules "$2"
    provide_peer "$1" "$made/node_modules"
}

# Installs a tool, unless it comes from Debian or from `find_peers`: install_peer NAME
install_peer() {
    case $1 in
    olareg | regctl | oras | manifest-tool | nix2container | cosign | fulcio | timestamp-server | ct-log | image-spec | \
        tar-entries | log-entries | trillian | containerd | containerd-shim-runc-v2)
        install_go_peer "$1" "$1"
        ;;
    rekor-server) install_go_peer "$1" posix ;;
    rekor-v1) install_go_peer "$1" rekor-server ;;
    distribution) install_go_peer "$1" registry ;;
    gitea-runner) install_go_peer "$1" runner ;;
    buildkit) install_buildkit ;;
    crictl)
        compile_go "$1" "$KUBERNETES" sigs.k8s.io/cri-tools/cmd/crictl
        provide_peer "$1" "$made/$1"
        ;;
    gatekeeper)
        compile_go "$1" "$KUBERNETES/gatekeeper" .
        provide_peer "$1" "$made/$1"
        ;;
    docker-credential-ecr-login)
        compile_go "$1" "$KUBERNETES/ecr-login" tool
        provide_peer "$1" "$made/$1"
        ;;
    dockerfile-parser)
        compile_go "$1" "tests/peers/$1" .
        provide_peer "$1" "$made/$1"
        ;;
    zot)
        compile_go "$1" "tests/peers/$1" zotregistry.dev/zot/cmd/zot
        provide_peer "$1" "$made/$1"
        ;;
    base-images) install_base_images ;;
    nix2container-data)
        made "$1" "$TOOLS"/go.{mod,sum} "$TOOLS/$1"/* -- make_nix2container_data
        provide_peer "$1" "$made/data"
        ;;
    stable-nix) install_nix "$1" trixie ;;
    current-nix) install_nix "$1" sid ;;
    docker-engine)
        made "$1" <(declare -f download_debian_package make_docker_engine) -- make_docker_engine
        provide_peer "$1" "$made/programs"
        ;;
    python-sigstore)
        install_python_packages "$1" "$SIGSTORE/requirements.txt"
        provide_peer "$1" "$made/bin/python"
        ;;
    just)
        install_python_packages "$1" .ci/just.txt
        provide_peer "$1" "$made/bin/$1"
        ;;
    act | zizmor | check-jsonschema)
        install_python_packages actions .ci/actions.txt
        provide_peer "$1" "$made/bin/$1"
        ;;
    aics-witness | aics-tlog)
        install_python_packages witness .ci/witness.txt
        provide_peer "$1" "$made/bin/$1"
        ;;
    node-sigstore) install_node_modules "$1" "$SIGSTORE" ;;
    workflow-parser) install_node_modules "$1" tests/peers/workflow-parser ;;
    forge-modules) install_node_modules "$1" tests/peers/forge ;;
    *) install_conda_peer "$1" ;;
    esac
}

# install_peers NAME…
install_peers() {
    local peer
    for peer; do install_peer "$peer"; done
}

# The peers that only cargo can find.
find_peers() {
    local place
    place="$(cargo metadata --locked --format-version 1 |
        jq --raw-output '.packages[] | select(.name == "sigstore-merkle") | .manifest_path')"
    provide_peer merkle-vectors "${place%/*}/test-data/merkle/testdata"
    place="$(cargo test --lib --test peers --no-run --message-format json |
        jq --raw-output 'select(.target.name == "quorate_verify" and .target.kind == ["lib"]) | .executable // empty')"
    provide_peer unit-tests "$place"
}
