# shellcheck shell=bash
# Runs stages, and prints the summary.

failures=0
all_processor_seconds=0
declare -A besides
ended=()
skipped=()
table=()

# Makes tests print their duration. The option is unstable, so it needs `RUSTC_BOOTSTRAP`.
make_runner() {
    cat >"$scratch/runner" <<'RUNNER'
#!/bin/sh
case $1 in
*/out/signing_program-* | */out/contract-* | */out/peers-*) exec "$@" ;;
*/debug/build/*/out/*) RUSTC_BOOTSTRAP=1 exec "$@" -Z unstable-options --report-time ;;
*) exec "$@" ;;
esac
RUNNER
    set_runner "$scratch/runner"
}

# Makes cargo start each test program through a script: set_runner SCRIPT
set_runner() {
    local host
    chmod +x "$1"
    host="$(rustc -vV | sed -n 's/^host: //p' | tr 'a-z-' 'A-Z_')"
    export "CARGO_TARGET_${host}_RUNNER=$1"
}

# Runs a function with the processor time that the stages in the foreground leave.
with_low_priority() {
    renice -n 19 "$BASHPID" >/dev/null
    "$@"
}

# The seconds in a file with the output of `times`.
sum_times() {
    awk -F '[ms] ?' '{ sum += $1 * 60 + $2 + $3 * 60 + $4 } END { printf "%d", sum }' "$1"
}

# Runs a stage, and notes how it ended, how long it took, and the processor time of its programs. Call it in a subshell.
run_stage() {
    local current_stage=$1 start=$SECONDS
    shift
    set +e
    (
        set -e
        "$@"
    )
    local status=$?
    times >"$scratch/$current_stage.times"
    echo "$status $((SECONDS - start)) $(sum_times "$scratch/$current_stage.times")" >"$scratch/$current_stage.end"
}

# Ends a stage that this machine cannot run. The summary has the reason: skip_stage REASON
skip_stage() {
    echo "$1" | tee "$scratch/$current_stage.skipped"
    exit 0
}

# Adds the result of a stage to the summary.
note() {
    local status seconds processor_seconds result=ok
    read -r status seconds processor_seconds <"$scratch/$1.end"
    if ((status)); then
        result="FAILED ($status)"
        failures=$((failures + 1))
    elif [[ -e $scratch/$1.skipped ]]; then
        result="SKIPPED: $(<"$scratch/$1.skipped")"
        skipped+=("$1")
    fi
    ended+=("$1")
    all_processor_seconds=$((all_processor_seconds + processor_seconds))
    table+=("$(printf '%-20s %5d s %7d s  %s' "$1" "$seconds" "$processor_seconds" "$result")")
}

# Runs a stage, and shows its output: stage NAME COMMAND…
stage() {
    printf '\n=== %s\n' "$1"
    run_stage "$@" 2>&1 | tee "$scratch/$1.log"
    note "$1"
}

# Starts a stage in the background. `joined NAME` waits for it, and shows its output: beside NAME COMMAND…
beside() {
    run_stage "$@" >"$scratch/$1.log" 2>&1 &
    besides[$1]=$!
}

joined() {
    # bash can forget a child that ended long ago. `note` reads the result of the stage from its file.
    wait "${besides[$1]}" 2>/dev/null || :
    printf '\n=== %s\n' "$1"
    cat "$scratch/$1.log"
    note "$1"
}

# The sum of the result lines of a stage: passed, failed, ignored.
count() {
    awk '/^test result: / { passed += $4; failed += $6; ignored += $8 }
        END { print passed + 0, failed + 0, ignored + 0 }' "$scratch/$1.log"
}

summary() {
    local name counted passed=0 failed=0 ignored=0
    printf '\n=== summary\n%-20s %7s %9s\n' stage time processor
    printf '%s\n' "${table[@]}" | sort -k2,2 -n -r
    printf '%-20s %5d s %7d s\n' 'in all' "$SECONDS" "$all_processor_seconds"
    printf '\nthe ten slowest tests\n'
    sed -nE 's/^(test|time) (.*[^ ])( \.\.\. ok)? <([0-9.]+)s>$/\4 s  \2/p' "$scratch"/*.log | sort -n -r | head || true
    printf '\n'
    for name in "${ended[@]}"; do
        if ! grep -q '^test result: ' "$scratch/$name.log"; then continue; fi
        read -ra counted < <(count "$name")
        printf '%s: %d run, %d failed, %d ignored\n' \
            "$name" $((counted[0] + counted[1])) "${counted[1]}" "${counted[2]}"
        passed=$((passed + counted[0])) failed=$((failed + counted[1]))
        # `tests` leaves out the slow tests, which other stages run.
        if [[ $name != tests ]]; then ignored=$((ignored + counted[2])); fi
    done
    sed -nE 's/^test \[([^]]+)\] +([^ ]+) +\.\.\. ignored$/skipped (\1): \2/p' "$scratch"/*.log
    if ((failures)); then echo "stages that failed: $failures"; fi
    if ((${#skipped[@]})); then echo "stages that were skipped: ${skipped[*]}"; fi
    printf '%d passed, %d failed, %d skipped\n' "$passed" "$failed" "$ignored"
}
