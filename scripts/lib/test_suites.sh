# shellcheck shell=bash disable=SC2154
# Which tests of `make check` each stage of scripts/test runs, and how their results are read. Sourced.
#
# A test runs in the stages that its comment `stages:` names, or else in those of default_stages. --ci leaves out
# the stages that are written as full:STAGE, and the scripts of tsan. A slow test has the comment `order: first`, so
# that it does not run alone at the end.

# default_stages TEST: sets $test_stages.
default_stages() {
    case $1 in
    tests/lint/*) test_stages='lint distcheck' ;;
    tests/sim/*.sh) test_stages='main gcc full:asan' ;;
    tests/conformance/*.sh) test_stages='gcc full:asan tsan' ;;
    tests/integration/*.sh | tests/integration/*.py) test_stages='full:gcc asan tsan' ;;
    *.sh | *.py) test_stages='full:gcc asan' ;;
    tests/fuzz/*) test_stages='full:gcc asan distcheck' ;;
    tests/conformance/test_redis_*) test_stages='full:gcc asan tsan' ;;
    */conformance/* | */integration/* | */base/* | */plugin/* | */node/*) test_stages='main full:gcc asan tsan' ;;
    *) test_stages='main full:gcc asan' ;;
    esac
}

# with_comment KEY: appends to each line of tests what follows `KEY:` in a comment of the script, or of TEST.c.
with_comment() {
    awk -v key="$1" 'NF {
        file = $1 ~ /\.(sh|py)$/ ? $1 : $1 ".c"
        value = ""
        while (value == "" && (getline line <file) > 0)
            if (sub("^(#|/[*]) " key ": ", "", line))
                value = line
        close(file)
        sub(/ \*\/$/, "", value)
        print $1, value
    }'
}

all_tests() {
    variable "$1" TESTS | tr ' ' '\n'
}

# select_tests STAGE: filters lines of tests.
select_tests() {
    local test test_stages
    with_comment stages | while read -r test test_stages; do
        [ -n "$test_stages" ] || default_stages "$test"
        [ "$mode" = ci ] || test_stages=${test_stages//full:/}
        [[ "$1 $mode" != 'tsan ci' || ! $test =~ \.(sh|py)$ ]] || continue
        [[ " $test_stages " != *" $1 "* ]] || echo "$test"
    done
}

# tests_of STAGE [BUILD]: one in each line.
tests_of() {
    all_tests "${2:-$1}" | select_tests "$1"
}

list_tests() {
    local stage tests
    tests=$(all_tests gcc)
    for stage in $stages; do
        echo "$stage"
        select_tests "$stage" <<<"$tests" | pending_among "$stage" | sed "s/^/$stage /"
    done
    return 0
}

# These two turn lines of tests into a value for make.
programs_among() {
    grep -v -E '\.(sh|py)$' | xargs
}

slowest_first() {
    with_comment order | awk '$2 == "first" { print $1; next } { rest = rest " " $1 } END { print rest }' | xargs
}

# run_suite STAGE BUILD: runs make check with the tests of the stage, and counts the results.
run_suite() {
    local stage=$1 dir=$work/$2 output=$logs/$1-check.log summary=$1-suite.log tests test goal rc=0
    # Tests of daemons mostly wait for elections and timeouts, so more of them run than there are cores.
    # Still more would cost CPU time, because nodes and load generators run for as long as their test takes.
    local at_once=$((5 * jobs / 2))
    [ "$stage" != lint ] || at_once=$jobs
    tests=$(tests_of "$stage" "$2" | pending_among "$stage")
    rm -f "$dir/$summary"
    choose_goal "$2"
    make -C "$dir" -k -j"$at_once" "${goal[@]}" TESTS="$(slowest_first <<<"$tests")" TEST_SUITE_LOG="$summary" \
        check_PROGRAMS="$(programs_among <<<"$tests")" >"$output" 2>&1 </dev/null || rc=$?
    if [ ! -s "$dir/$summary" ]; then
        tail -n 40 "$output"
        note_failure "$stage: make check ended with $rc before any test; see $output"
        return 1
    fi
    cp "$dir/$summary" "$logs/"
    count_suite "$stage" "$dir/$summary" || rc=1
    for test in $tests; do
        note_test "$stage" "$test" "$dir/${test%.@(sh|py)}"
    done
    [ "$rc" = 0 ] || show_failures "$stage" "$output" "$dir"
    return "$rc"
}

# count_suite STAGE TEST-SUITE-LOG
count_suite() {
    local counts ok bad
    counts=$(awk '/^# PASS:/ {p += $3} /^# (FAIL|ERROR|XPASS):/ {f += $3} END {print p + 0, f + 0}' "$2")
    read -r ok bad <<<"$counts"
    note_counts "$ok" "$bad"
    say "$1: $ok passed, $bad failed"
    [ "$bad" = 0 ]
}

# note_test STAGE TEST PATH: its result and skips, and the times that tests/driver.sh has written.
note_test() {
    local results=''
    [ ! -f "$3.trs" ] || read -r -d '' results <"$3.trs"
    [[ $'\n'$results = *$'\n:recheck: no'* ]] || note_failed_test "$1" "$2"
    [ -n "$results" ] || return 0
    note_skips "$1" "$2" "$3.log"
    [[ ! $results =~ [[:space:]]milliseconds\ ([0-9]+) ]] || echo "$((BASH_REMATCH[1] / 1000)) $1 $2" >>"$state/times"
    note_cpu "$1 $2" <"$3.trs"
}

# show_failures STAGE OUTPUT DIRECTORY: prints the ends of the logs, because CI keeps nothing else.
show_failures() {
    local name
    grep -a -E '^(FAIL|ERROR|XPASS):' "$2" | sort -u | sed "s/^/$1: /" | tee -a "$state/failures" | sed -n 1,40p
    grep -a -E '^(FAIL|ERROR):' "$2" | awk '{print $2}' | sort -u | head -n 5 |
        while IFS= read -r name; do
            [ -f "$3/${name%.@(sh|py)}.log" ] || continue
            say "$name:"
            grep -a -v -E '^(ok|PASS:)' "$3/${name%.@(sh|py)}.log" | tail -n 30
        done
    say "$1: the output of the failed tests is in $logs/$1-suite.log"
}

# plugin_counts LOG...: what passed in each, and which cases were skipped for what the plugin does not claim.
plugin_counts() {
    awk '
        function finish(    why, text) {
            for (why in skipped)
                text = text "; " why ":" skipped[why]
            if (name != "")
                printf "  %-22s %2d passed, %d failed%s\n", name, ok, bad, text
            split("", skipped)
            ok = bad = 0
        }
        FNR == 1 { finish(); name = FILENAME; sub(/\.log$/, "", name); sub(/^[a-z]*_/, "", name) }
        /^not ok/ { bad++ }
        /^ok/ && !/# SKIP/ { ok++ }
        /^ok.*# SKIP/ {
            why = $0; sub(/.*# SKIP (the plugin )?/, "", why)
            number = $4; sub(/:$/, "", number)
            skipped[why] = skipped[why] " " number
        }
        END { finish() }' "$@"
}
