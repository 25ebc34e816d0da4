# shellcheck shell=bash
# The checks of the gate. `groups.sh` has their names and their order.

readonly CONTRACT=examples/contract
readonly SOME_PASSED='[1-9][0-9]* passed'
readonly MAX_PROGRAM_BYTES=25000000
# About two screens.
readonly MAX_QUICKSTART_LINES=100
# For builds that run few tests. There, optimising our own crates takes longer than it saves.
readonly UNOPTIMISED=(--config=profile.dev.package.quorate-{types,bed}.opt-level=0)
# Tests with peers wait for their servers most of the time.
readonly PEER_TEST_THREADS=$((3 * $(nproc)))

print_tested_program() {
    echo "${QUORATE_BED_PROGRAM:-${CARGO_TARGET_DIR:-target}/debug/quorate}"
}

check_toolchain() {
    local wanted have
    wanted="$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)"
    have="$(rustc --version | cut -d' ' -f2)"
    cargo --version
    rustc --version
    cargo fmt --version
    cargo clippy --version
    if [[ $(printf '%s\n' "$wanted" "$have" | sort -V | head -1) != "$wanted" ]]; then
        echo "rustc is $have; Cargo.toml wants $wanted"
        return 1
    fi
}

# Prints each file that ends in `.sh`, or whose first line names a shell. The files of the gate are checked with `.ci/run`.
list_scripts() {
    local file first_line
    git ls-files -- ':!.ci/gate' ':!fuzz/seeds' ':!tests/stored' | while IFS= read -r file; do
        IFS= read -r -n 100 first_line <"$file" || :
        if [[ $file == *.sh || $first_line =~ ^#!.*[/\ ](ba)?sh($|\ ) ]]; then echo "$file"; fi
    done
}

# Writes each `run:` of the actions and workflows to a file that is named after its place: extract_steps FOLDER
extract_steps() {
    # shellcheck disable=SC2016 # a program for awk
    git ls-files -z -- '.github/*.yml' '.forgejo/*.yml' 'crates/init/src/templates/*.yml' | xargs -0 awk -v folder="$1" '
        file && FNR > 1 && (/^ *$/ || match($0, /^ */) && RLENGTH > indent) {
            printf "%s%s", substr($0, indent + 3), separator >file
            next
        }
        file { close(file); file = "" }
        match($0, /^ *(- )?run: /) {
            indent = RLENGTH - length("run: "); value = substr($0, RLENGTH + 1)
            file = FILENAME ":" FNR; gsub("/", "_", file); file = folder "/step" file
            separator = value ~ /^>/ ? " " : "\n"
            print "set -e\n" (value ~ /^[|>]/ ? "" : value) >file
        }'
}

check_scripts() {
    local scripts
    mapfile -t scripts < <(list_scripts)
    shellcheck --external-sources --check-sourced "${scripts[@]}"

    mkdir -p "$scratch/steps"
    extract_steps "$scratch/steps"
    # Steps source files by a variable path, get their variables from `env:`, and have messages with backticks in single quotes.
    shellcheck --shell=bash --exclude=SC1091,SC2016,SC2153 "$scratch"/steps/*
}

# check_at_most LIMIT COUNT WHAT
check_at_most() {
    echo "$2 $3; the limit is $1"
    (($2 <= $1))
}

# The story of the quickstart is short, and the picture in the README shows what the program prints today.
check_picture() {
    cargo --quiet quickstart --picture "$scratch/refusal.svg" >"$scratch/story"
    check_at_most "$MAX_QUICKSTART_LINES" "$(wc -l <"$scratch/story")" 'lines in the quickstart'
    diff docs/pictures/refusal.svg "$scratch/refusal.svg"
}

# Nothing is linked, so libFuzzer need not be compiled.
check_fuzz_targets() {
    CUSTOM_LIBFUZZER_PATH=/dev/null cargo check --locked --manifest-path fuzz/Cargo.toml
}

check_python() {
    local files
    mapfile -t files < <(git ls-files '*.py')
    pyflakes3 "${files[@]}"
    mypy --cache-dir "$scratch/mypy" --ignore-missing-imports "${files[@]}"
}

check_licenses() {
    made cargo-deny .ci/requirements.txt -- make_cargo_deny
    PATH="$made/bin:$PATH" cargo deny --log-level error check bans licenses sources
}

# The slow tests of the integration program, which `cargo test` leaves out. The groups `histories` and `page` run the two
# slowest tests.
slow_tests() {
    expect_result "$SOME_PASSED" cargo test --test it -- --ignored slow_ --skip histories:: --skip signed_vectors::
}

# Repeats the tests that read stored files or certificates, with the clock on another day: test_at DATE
test_at() {
    local obstacle
    if ! obstacle="$(unshare --mount --map-root-user mount -t overlay overlay -o "lowerdir=$scratch:/etc" /etc 2>&1)"; then
        skip_stage "no mount namespace with an overlay: $obstacle"
    fi
    expect_result "$SOME_PASSED" .ci/test-at "$1" --test it -- \
        stored:: checks::page:: registry::tls:: votes::keyless:: votes::tuf_trusted_root::
    expect_result "$SOME_PASSED" .ci/test-at "$1" --package quorate-verify --lib -- attestation::
    expect_result "$SOME_PASSED" .ci/test-at "$1" --package quorate-clients --lib -- sigstore:: http::certificates::
}

# Plays the histories of `HISTORY_SEEDS`, or else those of the slow test.
play_many_histories() {
    if [[ -n ${HISTORY_SEEDS-} ]]; then
        expect_result '1 passed' cargo test --test it some_histories
    else
        expect_result "$SOME_PASSED" cargo test --test it -- --ignored histories::
    fi
}

# The exhaustive tests of the verifier, of which `cargo test` only runs samples. They are worth an optimised build.
check_all_small_worlds() {
    PROPTEST_CASES=256 expect_result "$SOME_PASSED; 0 failed; 0 ignored" \
        cargo test --config=profile.dev.package.quorate-verify.opt-level=1 --package quorate-verify --lib -- \
        --include-ignored small_world:: one_builder:: props:: alarms::
}

# Runs tests and checks their counts, because a filter that matches no test passes too: expect_result PATTERN COMMAND…
expect_result() {
    local output=$scratch/$current_stage.output
    "${@:2}" | tee "$output"
    if ! grep -q "^test result: ok\. $1" "$output"; then
        echo "error: the counts of the tests do not match \`$1\`"
        return 1
    fi
}

# Runs the tests that `tests/peers/main.rs` lists for the current group: run_peer_tests ARGUMENT…
run_peer_tests() {
    local tools required=installable
    mapfile -t tools < <(list_tools)
    # docker is compared if it is there.
    write_bed "$scratch/bed.json" "${tools[@]}" docker
    cat "$scratch/bed.json"
    if [[ -n ${QUORATE_VECTORS-} ]]; then required+=,conformance-cases; fi

    # Most peers are Go programs with little memory, which by default spend much of their time on garbage collection.
    GOGC=800 GOMEMLIMIT=1GiB QUORATE_BED="$scratch/bed.json" QUORATE_BED_GROUP="$group" QUORATE_BED_REQUIRE="$required" \
        QUORATE_VECTORS="$vectors" expect_result "$SOME_PASSED" cargo test --test peers -- "$@"
}

# Ends a stage that this machine cannot run, and names its tests for the summary: skip_peer_tests FILTER REASON
skip_peer_tests() {
    QUORATE_BED_GROUP="$group" cargo test --test peers -- --list "$1" | sed -nE 's/^(\[.*\] )?(.*): test$/\2/p' |
        awk -v reason="$2" '{ print "test [" reason "] " $0 " ... ignored" }
            END { print "test result: ok. 0 passed; 0 failed; " NR " ignored" }'
    skip_stage "$2"
}

# Writes the script `open-home`, with which root runs a command in a mount namespace. There, an empty upper layer opens the home
# folder, so that other accounts can run the tools in it.
write_open_home() {
    chmod 755 "$scratch"
    mkdir -p "$scratch/open"
    cat >"$scratch/open-home" <<SCRIPT
exec unshare --mount sh -c 'mount -t overlay -o "lowerdir=$scratch/open:$HOME" home "$HOME" && exec "\$@"' sh "\$@"
SCRIPT
}

# Tests that switch between accounts. Only the test program runs as root, so that cargo's files keep their owner: with_root FILTER
with_root() {
    local sudo=()
    if ((EUID)); then
        if ! sudo --non-interactive true; then skip_peer_tests "$1" 'neither root nor sudo'; fi
        sudo=(sudo --preserve-env --set-home)
    fi
    write_open_home
    cat >"$scratch/root-runner" <<RUNNER
#!/bin/sh
exec ${sudo[*]} env "PATH=\$PATH" sh "$scratch/open-home" "\$@"
RUNNER
    set_runner "$scratch/root-runner"
    run_peer_tests "$1"
}

# Tests in which Nix builds for a vote. The sandbox of Nix needs a real account other than root:
# without_root COMMAND…
without_root() {
    if ((EUID == 0)); then
        write_open_home
        install -d -o 65534 -g 65534 "$scratch/nobody"
        echo "$(id --name --user 65534):1000000:65536" >"$scratch/subordinate-ids"
        cat >"$scratch/nobody-runner" <<RUNNER
#!/bin/sh
exec sh "$scratch/open-home" sh -ec 'for file in /etc/subuid /etc/subgid; do mount --bind "$scratch/subordinate-ids" \$file; done
    HOME="$scratch/nobody" exec setpriv --reuid 65534 --regid 65534 --clear-groups "\$@"' sh "\$@"
RUNNER
        set_runner "$scratch/nobody-runner"
    fi
    "$@"
}

# Tests in a complete cluster: with_cluster FILTER
with_cluster() {
    local obstacle
    if ! obstacle="$(tests/peers/cluster/cluster check)"; then skip_peer_tests "$1" "$obstacle"; fi
    run_peer_tests "$1"
}

# Tests on a machine with Docker: with_docker_engine FILTER
with_docker_engine() {
    local obstacle
    if ! obstacle="$(tests/peers/runners/machine check)"; then skip_peer_tests "$1" "$obstacle"; fi
    run_peer_tests "$1"
}

# Gives another target folder the dependencies that are compiled already, but not our own crates: share_dependencies FOLDER
share_dependencies() {
    local built=${CARGO_TARGET_DIR:-target}
    cargo build --example quickstart
    rm -rf "$1"
    mkdir -p "$1/debug"
    tar --create --format=posix --directory "$built/debug" --anchored --exclude=build/quorate{,'-*'} build | tar --extract --directory "$1/debug"
}

# The published program lacks this feature, so these tests always use the program that cargo builds.
test_with_contract_feature() {
    env -u QUORATE_BED_PROGRAM cargo test "${UNOPTIMISED[@]}" --features anchor-evm "$@"
}

# The contract that counts votes, on a chain of its own.
with_contract() {
    made contract "$CONTRACT/package-lock.json" -- make_node_modules "$CONTRACT"
    QUORATE_CONTRACT_TOOLS="$made/node_modules" \
        expect_result "$SOME_PASSED; 0 failed; 0 ignored" test_with_contract_feature --test contract
    expect_result '2 passed' test_with_contract_feature --test it -- stored::stored_files_open released::the_command_line
    expect_result "$SOME_PASSED" test_with_contract_feature --package quorate-verify --lib contract
}

build_site() {
    PATH="$(dirname "$(<"$scratch/peers/mdbook")"):$PATH" .ci/site "$scratch/site" https://git.example/quorate
    grep -q 'Withdraw a release' "$scratch"/site/searchindex*
}

# The empty release page, for the stage `page`.
build_page() {
    rustup target add wasm32-wasip1
    with_kept_crates .ci/page build "$scratch/page.html"
}

# The archive and the packages of a release. They contain the program of the tests. That is the published program only
# after the group `static`, because it takes as long to build as all tests take to run.
make_packages() {
    mkdir "$scratch/dist"
    strip -o "$scratch/quorate" "$(print_tested_program)"
    .ci/dist bundle "$scratch/quorate" "$(uname -m)-unknown-linux-musl" "$scratch/dist"
    .ci/dist packages "$scratch/dist"
    (cd "$scratch/dist" && sha256sum --check SHA256SUMS ./*.sha256)
}

# release_with PROGRAM
release_with() {
    cargo quickstart --program "$1" | tee "$scratch/released"
    grep -q '^All steps went as they should' "$scratch/released"
}

# build_static_program FOLDER ARCHITECTURE
build_static_program() {
    rustup target add "$2-unknown-linux-musl"
    .ci/dist archive "$1" "$2-unknown-linux-musl"
    check_at_most "$MAX_PROGRAM_BYTES" "$(wc -c <"$1/quorate-$2")" 'bytes in the program'
}

# The static program for this machine releases an image, and is kept as FILE: release_with_static_program FILE
release_with_static_program() {
    build_static_program "$scratch/static" "$(uname -m)"
    install -D "$scratch/static/quorate-$(uname -m)" "$1"
    release_with "$1"
}

# The static program for arm64, in an emulator, releases an image on servers of this machine.
release_on_arm64() {
    export "CARGO_TARGET_AARCH64_UNKNOWN_LINUX_MUSL_RUNNER=qemu-aarch64-static"
    build_static_program "$scratch/arm64" aarch64
    printf '#!/bin/sh\nexec qemu-aarch64-static %q "$@"\n' "$scratch/arm64/quorate-aarch64" >"$scratch/quorate"
    chmod +x "$scratch/quorate"
    release_with "$scratch/quorate"
}

# All code, with the tests, has the right types for macOS.
check_for_macos() {
    local stub=$PWD/.ci/stub-compiler
    rustup target add aarch64-apple-darwin
    CC_aarch64_apple_darwin="$stub" AR_aarch64_apple_darwin="$stub" CARGO_TARGET_AARCH64_APPLE_DARWIN_RUSTFLAGS='-D warnings' \
        cargo check --locked --workspace --all-targets --target aarch64-apple-darwin
}

# Installs each package of a release with its own installer, as NAME/bin/quorate: install_packages_of_release FOLDER
install_packages_of_release() {
    mkdir -p archive/bin debian npm
    tar --extract --gzip --file "$1"/*.tar.gz --directory archive/bin --strip-components=1
    grep -q '^===== ring ' archive/bin/THIRD-PARTY-LICENSES
    python3 -m venv wheel
    wheel/bin/pip install --quiet --no-index "$1"/*.whl
    npm install --prefix npm --offline --no-audit --no-fund --ignore-scripts "$1"/*.tgz
    ln -s node_modules/.bin npm/bin
    dpkg --root="$PWD/debian" --log=/dev/null --force-not-root --force-bad-path --install "$1"/*.deb
    ln -s usr/bin debian/bin
}

print_version() {
    sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml | head -1
}

# Installs `quorate` from a crate and from a repository, for the stage `elsewhere`. Debug builds take a fifth of the time.
install_with_cargo() {
    local here="$PWD" away="$scratch/away" built="${CARGO_TARGET_DIR:-$PWD/target}/elsewhere" version install name crate=()
    local libraries=(quorate-{admission,clients,cluster,diagnosis,edit,image,init,judge}
        quorate-{rebuild,report,storage,system,terminal,types,verify,version})
    version="$(print_version)"
    install=(cargo install "${UNOPTIMISED[@]}" --debug --locked --target-dir "$built")
    # Without the test servers, these crates have other features or dependencies, and are compiled again.
    for name in reqwest serde_json sigstore-{crypto,types,verify} toml_parser url x509-cert hyper{,-util} der sha2 tokio; do
        install+=(--config "profile.dev.package.$name.opt-level=0")
    done
    mkdir -p "$away"
    cargo package --package quorate "${libraries[@]/#/--package=}" --no-verify --locked --target-dir "$scratch"
    for name in quorate "${libraries[@]}"; do
        tar --extract --gzip --file "$scratch/package/$name-$version.crate" --directory "$away"
    done
    # No registry has our other crates: they come from their own packages.
    sed -i '/^name = "quorate-/,/^$/ { /^source = /d; /^checksum = /d }' "$away/quorate-$version/Cargo.lock"
    for name in "${libraries[@]}"; do crate+=(--config "patch.crates-io.$name.path='$away/$name-$version'"); done
    share_dependencies "$built"
    (cd "$away" && "${install[@]}" "${crate[@]}" --path "quorate-$version" --root crate)
    # cargo takes one source of quorate for the other.
    rm -r "$built/debug/build"/quorate{,-*}
    (cd "$away" && "${install[@]}" --git "file://$here" --root git quorate)
    rm -r "$built"
}

# Installed by cargo and from each package, `quorate` releases an image outside a checkout.
release_elsewhere() {
    local here="$PWD" away="$scratch/away" way
    (cd "$away" && install_packages_of_release "$scratch/dist")
    for way in "$away"/*/bin; do
        echo "a release by the quorate of $(basename "$(dirname "$way")")"
        "$way/quorate" --version | grep -Fx "quorate $(print_version) ($(git rev-parse HEAD | cut -c-12))"
        (cd "$away" && "$here/target/debug/examples/quickstart" --program "$way/quorate") >"$scratch/released" ||
            { cat "$scratch/released" && return 1; }
        tail -1 "$scratch/released"
    done
    rm -r "$away"
}
