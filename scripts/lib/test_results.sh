# shellcheck shell=bash disable=SC2154
# Collects the results and times of scripts/test in files below $state, and prints the summary. Sourced.

begin_results() {
    started=$SECONDS
    (cd "$state" && touch passed failed failures skips times cpu)
}

say() {
    printf '%s [%4ds] %s\n' '--' "$((SECONDS - started))" "$*"
}

# note_counts PASSED FAILED
note_counts() {
    echo "$1" >>"$state/passed"
    echo "$2" >>"$state/failed"
}

note_failure() {
    note_counts 0 1
    echo "$1" >>"$state/failures"
}

# note_skips LOG NAME
note_skips() {
    grep -a -h -i -E '^(ok|1\.\.0).*# *skip' "$1" 2>/dev/null | sed "s|^|$2: |" >>"$state/skips"
}

# note_cpu NAME: reads the output of times(1).
note_cpu() {
    awk -v name="$1" '
        /^[0-9]+m[0-9.,]+s / { for (i = 1; i <= 2; i++) { split($i, part, "m"); sum += 60 * part[1] + part[2] } }
        END { printf "%.1f %s\n", sum, name }' >>"$state/cpu"
}

# measured NAME COMMAND...: runs the command, and notes its elapsed time and CPU time.
measured() (
    name=$1 began=$SECONDS rc=0
    shift
    "$@" || rc=$?
    times >"$state/times.$BASHPID"
    note_cpu "$name" <"$state/times.$BASHPID"
    echo "$((SECONDS - began)) $name" >>"$state/times"
    exit "$rc"
)

# judge_tap LOG NAME EXIT-CODE: counts the results of a program that prints TAP.
judge_tap() {
    local log=$1 name=$2 rc=$3 not_ok
    not_ok=$(grep -a -c -E '^(not ok|Bail out!)' "$log")
    note_counts "$(grep -a -E '^ok' "$log" | grep -a -c -v -i '# skip')" "$not_ok"
    grep -a -E '^(not ok|Bail out!)' "$log" | sed "s|^|$name: |" >>"$state/failures"
    note_skips "$log" "$name"
    if [ "$rc" != 0 ] || [ "$not_ok" != 0 ]; then
        [ "$not_ok" != 0 ] || note_failure "$name: exit code $rc"
        tail -n 40 "$log"
        return 1
    fi
    grep -a '^# ' "$log"
    return 0
}

# run_script STAGE SCRIPT [ARGUMENT...]: runs a program that prints TAP.
run_script() {
    local stage=$1 log rc=0
    shift
    log=$logs/$stage-$(basename "$1").log
    measured "$stage $1" "$@" >"$log" 2>&1 </dev/null || rc=$?
    judge_tap "$log" "$1" "$rc"
}

print_skips() {
    local line
    [ -s "$state/skips" ] || return 0
    echo "skipped:"
    grep -v 'SKIP the plugin ' "$state/skips" | sort -u | sed 's/^/  /'
    ! grep -q 'SKIP the plugin ' "$state/skips" ||
        echo "  cases for what a storage does not claim to do: they are listed above for each plugin"
    [ "${CI:-}" = true ] || return 0
    grep -i -E 'missing|not installed|not found|package|no container engine' "$state/skips" | sort -u |
        while IFS= read -r line; do
            note_failure "skipped, though CI has everything: $line"
        done
}

sum_of() {
    awk '{ sum += $1 } END { printf "%.0f\n", sum }' "$state/$1"
}

# Succeeds if tests have run and none has failed.
print_summary() {
    local passed failed
    print_skips
    echo "the slowest, in seconds:"
    sort -rn "$state/times" | head -n 10 | sed 's/^/  /'
    echo "$(sum_of cpu) seconds of CPU time, most of them for:"
    sort -rn "$state/cpu" | head -n 15 | sed 's/^/  /'
    if [ -s "$state/failures" ]; then
        echo "failed:"
        sort -u "$state/failures" | sed 's/^/  /'
    fi
    say "logs are in $logs"
    passed=$(sum_of passed)
    failed=$(sum_of failed)
    echo "$passed passed, $failed failed"
    [ "$failed" = 0 ] && [ "$passed" -gt 0 ]
}
