# shellcheck shell=bash disable=SC2154
# Runs the selected stages of scripts/test in parallel lanes, each lane one step after another. Sourced.
#
# No build runs beside tests of daemons, because it stalls their disk at any priority. Linters only compute, so
# they take the CPU time that those tests leave.

# shellcheck disable=SC2034
CI_STAGES='gcc asan tsan lint tidy etcd clients page upgrade slow'

is_selected() {
    [[ " $stages " == *" $1 "* ]]
}

mark_all_pending() {
    local stage
    rm -rf "$pending" && mkdir "$pending"
    echo "$mode" >"$work/mode"
    for stage in $stages; do : >"$pending/$stage"; done
}

# pending_among STAGE: filters lines of tests.
pending_among() {
    if [ -n "$failed" ] && [ -s "$pending/$1" ]; then grep -x -F -f "$pending/$1"; else cat; fi
}

# run_stage NAME: its output is printed in one piece when it ends.
run_stage() {
    local output=$state/$1.output began=$SECONDS verdict=passed
    say "$1"
    (build_for "$1" && "stage_$1") >"$output" 2>&1 || verdict=FAILED
    if [ -s "$state/$1.failed" ]; then
        verdict=FAILED
        cp "$state/$1.failed" "$pending/$1"
    fi
    [ "$verdict" != passed ] || rm "$pending/$1"
    say "$1 $verdict in $((SECONDS - began)) s" >>"$output"
    flock "$state" cat "$output"
}

# run_lane COMMAND STAGE...: calls the command for those that are selected.
run_lane() {
    local stage
    for stage in "${@:2}"; do
        ! is_selected "$stage" || "$1" "$stage"
    done
}

# start_lane NICENESS COMMAND STAGE...: in a process group of its own, so that stop_lanes reaches all its processes.
start_lane() {
    set -m
    (
        [ "$1" = 0 ] || renice -n "$1" -p "$BASHPID" >/dev/null
        run_lane "${@:2}"
    ) </dev/null &
    lanes+=("$!")
    set +m
}

await_lanes() {
    wait
    lanes=()
}

stop_lanes() {
    local lane
    for lane in "${lanes[@]}"; do kill -TERM -- "-$lane" 2>/dev/null; done
}

# A stage that failed or died without naming a failure must still fail the run.
check_verdicts() {
    local stage
    for stage in $stages; do
        [ ! -e "$pending/$stage" ] || [ "$(sum_of failed)" != 0 ] || note_failure "stage $stage"
    done
}

run_stages() {
    lanes=()
    trap stop_lanes EXIT
    # A second signal must not interrupt stop_lanes.
    trap 'trap "" INT TERM HUP; exit 130' INT TERM HUP
    say "builds"
    # One lane compiles while another configures. The earlier releases do not wait for autogen.sh.
    start_lane 0 built_releases upgrade
    if ! generate_configure; then
        note_failure "autogen.sh"
        stop_lanes
        await_lanes
        return
    fi
    start_lane 0 build_for asan tsan fuzz
    # shellcheck disable=SC2086
    start_lane 0 build_for $stages
    await_lanes

    start_lane 0 run_stage main gcc asan tsan
    start_lane 0 run_stage etcd upgrade slow etcd37 monitoring
    start_lane 0 run_stage page clients packages archive
    start_lane 10 run_stage lint
    start_lane 10 run_stage tidy
    await_lanes

    # Each of these builds, or takes the whole machine.
    start_lane 0 run_stage nemeses long fuzz demo containers kubernetes helm mutants distros noetcd platforms trixie \
        distcheck
    await_lanes
    check_verdicts
}
