# shellcheck shell=bash disable=SC2154
# Which tests of `make check` each stage of scripts/test runs, and how their results are read. Sourced.

# The stage main has every test program, the comparison with etcd, and these scripts.
main_scripts='/(sim|conformance)/|/integration/(cmdline|dkvctl|rest|cluster|recovery|reload|tokens|tls|redis|cache|upgrade)\.sh'
main_scripts+='|/integration/(txn|watch|backup)\.sh'
main_scripts+='|/lint/check_(includes|purity|symbols|style|rules|conf_docs|rest_docs|log_events|links|advice|languages|replica)\.sh'

# Sanitizers add nothing to the checks of sources, installed files and scripts, nor to the proof that the suite
# finds planted bugs. They see the cache and the storage `delay` over one storage each.
# upgrade_0.3.sh repeats upgrade_0.2.sh on another sample. recipes.sh is about the clients' programs.
not_for_sanitizers='/lint/|/(plugin_outside|plugin_abi|demo|first_steps|storage_bench|suite_bites|backends)\.sh'
not_for_sanitizers+='|/(upgrade_0\.3|recipes)\.sh'
not_for_sanitizers+='|/storage_(delay_memory|cache_(trie|lmdb|redis))\.sh'

has_threads='/(integration|conformance)/.*\.sh|/(conformance|integration|base|plugin|node)/test_|/test_rwlock'
has_threads+='|/etcd/(methods|cluster)\.sh'
# These start no node, or send requests one by one to one thread; rest_workers.sh repeats rest.sh with more threads.
not_for_tsan='/(cmdline|errors|malformed|addresses|rest|typed)\.sh'
# These vary the files that a node finds at its start, and use its threads as recovery.sh and upgrade.sh do.
not_for_tsan+='|/(recovery_manual|upgrade_0\.2|volumes)\.sh'
# On corrupted pages liblmdb follows wild pointers, from which the plugin recovers and ThreadSanitizer does not.
not_for_tsan+='|/test_lmdb_(damage|flips)'

# make distcheck runs the tests that read files of the tree, or install.
in_tarball='/lint/|/fuzz/|/(plugin_outside|demo|cmdline|recovery)\.sh'
# These are slow, and would find the same in the same files. The stage distcheck checks that no file is missing.
same_in_tarball='/lint/(check_(shell|build|musl|web|go)|selftest_runner)\.sh'

# The slowest tests start first, so that none of them runs alone at the end.
slowest='/(blackbox/quick|sim/simulate|lint/check_shell|conformance/storage_((delay|cache)_)?lmdb)\.sh'
slowest+='|/(first_steps|cluster|redis|backends|trouble|threads|stops|recovery|recovery_manual|operator|errors|damage)\.sh'

all_tests() {
    variable "$1" TESTS | tr ' ' '\n'
}

# These scripts leave out some checks under a sanitizer.
need_plain_build='/(members|recovery|secrets|threads|etcd/limits)\.sh'

# Beside the stage asan, the other scripts of tests/integration and tests/etcd run only there, but for main_scripts.
without_those_of_asan() {
    KEPT="$main_scripts|$need_plain_build|$not_for_sanitizers" \
        awk '!/\/(integration|etcd)\/.*\.sh$/ || $0 ~ ENVIRON["KEPT"]'
}

# tests_of STAGE: one in each line.
tests_of() {
    case $1 in
    main) all_tests gcc | grep -E "$main_scripts|/etcd/differential\.sh|/[^/.]*$" ;;
    gcc) if is_selected asan; then all_tests gcc | without_those_of_asan; else all_tests gcc; fi ;;
    asan) all_tests asan | grep -v -E "$not_for_sanitizers" ;;
    tsan) all_tests tsan | grep -v -E "$not_for_sanitizers|$not_for_tsan" | grep -E "$has_threads" ;;
    distcheck) all_tests gcc | grep -E "$in_tarball" | grep -v -E "$same_in_tarball" ;;
    esac
}

# These two turn lines of tests into a value for make.
programs_among() {
    grep -v '\.sh$' | xargs
}

slowest_first() {
    local list
    list=$(cat)
    { grep -E "$slowest" <<<"$list"; grep -v -E "$slowest" <<<"$list"; } | xargs
}

# run_suite STAGE BUILD: runs make check with the tests of the stage, and counts the results.
run_suite() {
    local stage=$1 dir=$work/$2 output=$logs/$1-check.log tests test rc=0
    tests=$(tests_of "$stage")
    rm -f "$dir/test-suite.log"
    # Tests of daemons mostly wait for elections and timeouts, so more of them run than there are cores.
    make -C "$dir" -k -j$((3 * jobs)) check TESTS="$(slowest_first <<<"$tests")" \
        check_PROGRAMS="$(programs_among <<<"$tests")" >"$output" 2>&1 </dev/null || rc=$?
    if [ ! -s "$dir/test-suite.log" ]; then
        tail -n 40 "$output"
        note_failure "$stage: make check ended with $rc before any test; see $output"
        return 1
    fi
    cp "$dir/test-suite.log" "$logs/$stage-test-suite.log"
    count_suite "$stage" "$dir/test-suite.log" || rc=1
    for test in $tests; do
        note_test "$stage ${test%.sh}" "$dir/${test%.sh}"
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

# note_test NAME PATH: its skips, and the times that tests/driver.sh has written.
note_test() {
    [ -f "$2.trs" ] || return 0
    note_skips "$2.log" "$1"
    awk -v name="$1" '/^milliseconds / { printf "%.0f %s\n", $2 / 1000, name }' "$2.trs" >>"$state/times"
    note_cpu "$1" <"$2.trs"
}

# show_failures STAGE OUTPUT DIRECTORY: prints the ends of the logs, because CI keeps nothing else.
show_failures() {
    local name
    grep -a -E '^(FAIL|ERROR|XPASS):' "$2" | sort -u | sed "s/^/$1: /" | tee -a "$state/failures" | sed -n 1,40p
    grep -a -E '^(FAIL|ERROR):' "$2" | awk '{print $2}' | sort -u | head -n 5 |
        while IFS= read -r name; do
            [ -f "$3/${name%.sh}.log" ] || continue
            say "$name:"
            grep -a -v -E '^(ok|PASS:)' "$3/${name%.sh}.log" | tail -n 30
        done
    say "$1: the output of the failed tests is in $3/test-suite.log"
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
