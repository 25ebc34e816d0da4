# shellcheck shell=bash
# The groups of the gate: the tools of each group, and the order of its stages.

# Every group gets these small tools.
readonly COMMON_TOOLS='bash curl jq openssl pgrep python3 time'
readonly SIGSTORE_SERVERS='fulcio ct-log rekor-server timestamp-server'
# The Nix of Debian 13 and of Debian unstable, and the tools that unpack them.
readonly NEWER_NIX='debian-keys patchelf stable-nix current-nix'

readonly WITHOUT_ACCOUNTS=(--skip _as_root --skip _subordinate_ids)

# The other tools of each group, by their names in `install_peer`, `.ci/conda.txt` or `.ci/debian.txt`. A test in
# `tests/peers` only finds the peers of its group, and fails if it lacks one.
declare -rA GROUP_TOOLS=(
    [default]="shellcheck mypy pyflakes3 npm golang docker-registry olareg $SIGSTORE_SERVERS cosign python-sigstore
        unit-tests merkle-vectors"
    [lints]='shellcheck mypy pyflakes3 npm'
    [clocks]='faketime mount'
    [histories]='docker-registry'
    [peers]="golang npm docker-registry olareg zot distribution gitea skopeo crane regctl oras manifest-tool buildah buildx
        $SIGSTORE_SERVERS cosign kyverno aics-witness aics-tlog log-entries image-spec python-sigstore node node-sigstore
        nix $NEWER_NIX nix2container nix2container-data musl-gcc bwrap just mandoc runc newuidmap vault
        rekor-v1 trillian tar-entries redis-server softhsm2-util pkcs11-tool script"
    [forge]="golang npm docker-registry gitea gitea-runner act node forge-modules workflow-parser zizmor check-jsonschema
        buildkit runc bwrap newuidmap mount nix $NEWER_NIX skopeo cosign git-lfs rsync zip unzip wget ssh-keygen buildx nix2container
        nix2container-data rekor-server timestamp-server"
    [dockerfiles]="golang npm docker-registry gitea gitea-runner node forge-modules buildah buildkit runc bwrap newuidmap
        mount nix $NEWER_NIX nix2container skopeo git-lfs mmdebstrap base-images go other-go dpkg rpm zip jar ssh-keygen gpg
        dbus-uuidgen ko goreleaser dockerfile-parser docker-engine buildx busybox ip"
    [services]='debian-keys mmdebstrap mount newuidmap systemd-nspawn aics-witness'
    [cluster]='golang docker-registry etcd kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl
        coredns helm prometheus containerd containerd-shim-runc-v2 runc cni-plugins ip iptables mount crictl gatekeeper
        docker-credential-ecr-login'
    [page]='clang llvm-ar npm chromium mdbook'
    [packages]='act crane npm zip musl-gcc'
    [contract]='npm'
    [static]='musl-gcc arm64-gcc arm64-libc qemu'
)

# Prints the tools of the current group, one a line.
list_tools() {
    xargs -n 1 <<<"$COMMON_TOOLS ${GROUP_TOOLS[$group]}"
}

# Installs the Debian packages of the current group. Its other tools follow with the processor time that later stages
# leave, until `finish_installing`.
start_installing() {
    local tools
    mapfile -t tools < <(list_tools)
    stage "$group-debian" install_debian_packages "${tools[@]}"
    beside "$group-tools" with_low_priority install_peers "${tools[@]}"
}

finish_installing() {
    joined "$group-tools"
}

install_tools() {
    start_installing
    finish_installing
}

# Installs the tools of the current group, and meanwhile compiles `tests/peers`.
prepare_peer_tests() {
    start_installing
    stage "$group-build" cargo test --test peers --no-run
    finish_installing
}

run_lints() {
    stage shell check_scripts
    stage fmt cargo fmt --check
    stage clippy with_kept_crates cargo clippy --workspace --all-targets -- -D warnings
    stage clippy-peers with_kept_crates cargo clippy --test peers -- -D warnings
    stage clippy-contract with_kept_crates cargo clippy --features anchor-evm --test contract -- -D warnings
    stage fuzz with_kept_crates check_fuzz_targets
    stage doc with_kept_crates env RUSTDOCFLAGS='-D warnings --cfg internal_docs' \
        cargo doc --no-deps --document-private-items
    stage typescript .ci/page lint
    stage python check_python
    stage deny check_licenses
}

run_group_default() {
    local commands
    mapfile -t commands < <(readme_commands)
    check_readme_commands "${commands[@]}"

    start_installing
    stage fetch as_a_newcomer 'cargo fetch --locked'
    # The quickstart shares no build with the tests, so it compiles while they wait.
    beside quickstart-build with_low_priority as_a_newcomer 'cargo build --profile quickstart --example quickstart'
    stage tests as_a_contributor "${commands[2]}"
    joined quickstart-build
    stage quickstart as_a_newcomer "${commands[1]}"
    stage picture check_picture

    # These tests mostly wait for retries.
    beside slow slow_tests
    run_lints
    joined slow

    finish_installing
    stage find-peers find_peers
    stage release run_peer_tests --test-threads "$PEER_TEST_THREADS"
}

run_group_lints() {
    install_tools
    run_lints
}

run_group_clocks() {
    install_tools
    stage clocks-build cargo test --lib --test it --no-run
    # The first and the last day on which all tests must pass. Each run mostly uses one core.
    beside early-clock test_at 2026-01-01
    stage late-clock test_at 2035-12-31
    joined early-clock
}

run_group_histories() {
    prepare_peer_tests
    stage histories play_many_histories
    stage pairs run_peer_tests --test-threads "$PEER_TEST_THREADS"
    stage small-world check_all_small_worlds
}

# Runs a command with each newer Nix, which `rebuild` needs for a vote: with_each_newer_nix STAGE COMMAND…
with_each_newer_nix() {
    local peer
    for peer in stable-nix current-nix; do stage "$1-$peer" with_nix "$peer" "${@:2}"; done
}

# with_nix PEER COMMAND…
with_nix() {
    PATH="$(dirname "$(<"$scratch/peers/$1")"):$PATH"
    "${@:2}"
}

# run_own_account_tests FILTER…
run_own_account_tests() {
    local filter
    for filter in "$@"; do run_peer_tests --test-threads "$PEER_TEST_THREADS" "${WITHOUT_ACCOUNTS[@]}" "$filter"; done
}

run_group_peers() {
    prepare_peer_tests
    stage peers run_peer_tests --test-threads "$PEER_TEST_THREADS" --skip installables:: --skip tutorial::
    with_each_newer_nix images run_own_account_tests nix:: nix_caches::
    with_each_newer_nix votes without_root run_own_account_tests installables:: tutorial::
}

run_group_forge() {
    local flakes=(nix_matrix:: merge_job::a_flake_)
    prepare_peer_tests
    stage forge with_nix current-nix run_peer_tests --test-threads "$PEER_TEST_THREADS" "${flakes[@]/#/--skip=}"
    stage forge-flakes with_nix current-nix without_root run_own_account_tests "${flakes[@]}"
}

run_group_dockerfiles() {
    local flakes=(rebuild_{flake,store,machines,isolation,sources,space}::)
    prepare_peer_tests
    stage builds run_peer_tests --test-threads "$PEER_TEST_THREADS" --skip dockerfiles:: --skip runners:: \
        "${flakes[@]/#/--skip=}" "${WITHOUT_ACCOUNTS[@]}"
    stage root-account with_nix current-nix with_root _as_root
    stage other-accounts with_nix current-nix with_root _subordinate_ids
    with_each_newer_nix flakes without_root run_own_account_tests "${flakes[@]}"
    stage dockerfiles run_peer_tests dockerfiles:: "${WITHOUT_ACCOUNTS[@]}"
    stage runners with_docker_engine runners::
}

run_group_services() {
    install_tools
    beside services-machine install_systemd_machine
    stage services-build cargo build --bin quorate --example quickstart
    joined services-machine
    stage services test_units
}

run_group_cluster() {
    prepare_peer_tests
    stage kubernetes run_peer_tests --skip cluster:: --skip outages::
    stage cluster with_cluster cluster::
    stage outages with_cluster outages::
}

run_group_page() {
    install_tools
    stage site build_site
    stage page-build build_page
    stage page .ci/page test "$scratch/page.html"
}

run_group_packages() {
    prepare_peer_tests
    beside cargo-install install_with_cargo
    stage dist make_packages
    stage publish run_peer_tests
    joined cargo-install
    stage elsewhere release_elsewhere
}

run_group_contract() {
    install_tools
    stage contract with_contract
}

run_group_static() {
    local program
    # Not in the scratch folder: some tests hide /tmp, or run the program as another user.
    program="$(realpath -m "${CARGO_TARGET_DIR:-target}/static-program/quorate")"
    rm -f "$program"
    install_tools
    stage static release_with_static_program "$program"
    # Later groups test the program that users get.
    if [[ -e $program ]]; then export QUORATE_BED_PROGRAM=${QUORATE_BED_PROGRAM:-$program}; fi
    stage arm64 release_on_arm64
}

run_group_macos() {
    stage macos check_for_macos
}
