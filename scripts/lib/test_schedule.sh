# shellcheck shell=bash disable=SC2154
# Runs the selected stages of scripts/test in parallel lanes, each lane one stage after another. Sourced.
#
# Tests of daemons mostly wait, while builds and linters only compute. So the second kind runs at low priority
# and takes the CPU time that the first leaves.

is_selected() {
    [[ " $stages " == *" $1 "* ]]
}

# run_stage NAME: its output is printed in one piece when it ends.
run_stage() {
    local output=$state/$1.output began=$SECONDS verdict=passed
    say "$1"
    ("stage_$1") >"$output" 2>&1 || verdict=FAILED
    say "$1 $verdict in $((SECONDS - began)) s" >>"$output"
    flock "$state" cat "$output"
    echo "$verdict" >"$state/$1.verdict"
}

# await_stage NAME: returns at once if it is not selected.
await_stage() {
    while is_selected "$1" && [ ! -e "$state/$1.verdict" ]; do
        kill -0 "$$" 2>/dev/null || exit 1
        sleep 1
    done
}

# run_lane STEP...: a step is a stage, build:STAGE for its build alone, or after:STAGE to wait for it.
run_lane() {
    local step
    for step in "$@"; do
        is_selected "${step#*:}" || continue
        case $step in
        build:*) built "${step#*:}" ;;
        after:*) await_stage "${step#*:}" ;;
        *) run_stage "$step" ;;
        esac
    done
}

# start_lane NICENESS STEP...: in a process group of its own, so that stop_lanes reaches all its processes.
start_lane() {
    set -m
    (
        [ "$1" = 0 ] || renice -n "$1" -p "$BASHPID" >/dev/null
        run_lane "${@:2}"
    ) </dev/null &
    lanes+=("$!")
    set +m
}

stop_lanes() {
    local lane
    for lane in "${lanes[@]}"; do kill -TERM -- "-$lane" 2>/dev/null; done
}

# A stage that failed or died without naming a failure must still fail the run.
check_verdicts() {
    local stage
    for stage in $stages; do
        grep -q -s -x passed "$state/$stage.verdict" || [ "$(sum_of failed)" != 0 ] || note_failure "stage $stage"
    done
}

run_stages() {
    lanes=()
    trap stop_lanes EXIT
    # A second signal must not interrupt stop_lanes.
    trap 'trap "" INT TERM HUP; exit 130' INT TERM HUP
    start_lane 0 main gcc asan tsan fuzz long kubernetes
    # The tests of main and gcc run make in their build directory, so other users of it wait for them.
    start_lane 0 containers after:main after:gcc clients monitoring packages upgrade mutants
    # These mostly wait, so they have a lane of their own.
    start_lane 0 after:main after:gcc etcd page
    start_lane 10 build:asan build:tsan build:fuzz trixie
    start_lane 10 after:main after:gcc distcheck tidy distros
    wait
    lanes=()
    check_verdicts
}
