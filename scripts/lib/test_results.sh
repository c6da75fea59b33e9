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

# note_failed_test STAGE TEST: fails the stage, and lets --failed repeat the test.
note_failed_test() {
    echo "$2" >>"$state/$1.failed"
}

# forbidden_skips STAGE: filters lines of skips. What a sanitizer or the tarball rules out runs in the stage gcc.
forbidden_skips() {
    if [[ $mode = full && ! $1 =~ ^(asan|tsan|distcheck)$ ]]; then
        cat
    elif [[ $mode != plain || ${CI:-} = true ]]; then
        grep -i -E '# *skip.*(missing|not installed|not built|not found|package|no container engine)'
    fi
}

# skips_in LOG: cmocka gives no reason for a skip, so a test without its vectors names them in the line before.
skips_in() {
    grep -a -s -i -E '^(ok|1\.\.0).*# *skip|^# outside vectors' "$1" |
        awk '/^#/ { why = ":" substr($0, 2); next } { print $0 why; why = "" }'
}

# note_skips STAGE TEST LOG: but for the numbered cases of dkv-plugin-check, which do not apply to every plugin.
note_skips() {
    local skips line
    grep -a -q -s -i skip "$3" || return 0
    skips=$(skips_in "$3" | grep -a -v -E '^ok [0-9]+ - [0-9]+: ') || return 0
    while IFS= read -r line; do
        # A clone has no outside vectors. They are required only where DKV_SHARED_DATA names them.
        if [[ ($line != *'outside vectors'* || -n ${DKV_SHARED_DATA:-}) && -n $(forbidden_skips "$1" <<<"$line") ]]; then
            note_failure "$1 $2 cannot run: $line"
            note_failed_test "$1" "$2"
        else
            echo "$1 $2: $line" >>"$state/skips"
        fi
    done <<<"$skips"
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
    if [ "$rc" != 0 ] || [ "$not_ok" != 0 ]; then
        [ "$not_ok" != 0 ] || note_failure "$name: exit code $rc"
        grep -a -A 10 -m 5 '^not ok' "$log"
        tail -n 40 "$log"
        return 1
    fi
    grep -a '^# ' "$log"
    return 0
}

# run_script STAGE SCRIPT [ARGUMENT...]: runs a program that prints TAP, on the build with gcc or $script_build.
run_script() {
    local stage=$1 log launcher=(tests/watchdog.sh) rc=0
    shift
    pending_among "$stage" <<<"$1" >/dev/null || return 0
    log=$logs/$stage-$(basename "$1").log
    [[ $1 != *.py ]] || launcher+=(tests/python.sh)
    DKV_BUILDDIR=$work/${script_build:-gcc} measured "$stage $1" "${launcher[@]}" "$@" >"$log" 2>&1 </dev/null || rc=$?
    note_skips "$stage" "$1" "$log"
    judge_tap "$log" "$1" "$rc" || note_failed_test "$stage" "$1"
}

print_skips() {
    [ -s "$state/skips" ] || return 0
    echo "skipped:"
    sort "$state/skips" | sed 's/^/  /'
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
        echo "failed, and repeated by scripts/test --failed:"
        sort -u "$state/failures" | sed 's/^/  /'
    fi
    say "logs are in $logs"
    passed=$(sum_of passed)
    failed=$(sum_of failed)
    echo "$passed passed, $failed failed, $(wc -l <"$state/skips") skipped"
    [ "$failed" = 0 ] && [ "$passed" -gt 0 ]
}
