# shellcheck shell=bash disable=SC2154
# Which tests of `make check` each stage of scripts/test runs, and how their results are read. Sourced.
# A test that no pattern names runs under AddressSanitizer in --ci, and on the plain build too in --full.

# The stage main and --ci leave out stacked storages, bounds on space, and tests of the suite and the benchmarks.
full_only='/storage_(delay_.*|cache_(delay|trie|lmdb|redis)|lmdb_stall)\.sh|/(suite_bites|storage_bench|selftest_runner)\.sh'
# Each of these takes over half a minute of CPU time, and cheaper scripts cover most of its subject.
full_only+='|/(recovery_manual|backends|plugin_outside|check_musl)\.sh'
full_only+='|/(storage_(cache_)?rocksdb|rocksdb_long)\.(sh|py)'
# It repeats commands under strace, with a kill at each of their renames.
full_only+='|/setup_machine\.sh'

# The stage main has every test program, the comparison with etcd, and these scripts.
main_scripts='/(sim|conformance)/.*\.sh|/integration/(cmdline|dkvctl|rest|cluster|recovery|reload|tokens|tls|redis|cache|upgrade)\.sh'
main_scripts+='|/integration/(txn|watch|backup)\.sh|/etcd/differential\.sh'
main_scripts+='|/lint/check_(includes|purity|symbols|style|rules|conf_docs|rest_docs|log_events|links|advice|languages|replica)\.sh'

# Sanitizers add nothing to the checks of sources, installed files and scripts, nor to the proof that the suite
# finds planted bugs. They see the cache and the storage `delay` over one storage each.
# upgrade_0.3.sh repeats upgrade_0.2.sh on another sample. recipes.sh is about the clients' programs.
not_for_sanitizers='/lint/|/(plugin_outside|plugin_abi|demo|storage_bench|suite_bites|backends)\.sh'
not_for_sanitizers+='|/(upgrade_0\.3|recipes)\.sh'
not_for_sanitizers+='|/storage_(delay_memory|cache_(trie|lmdb|redis|rocksdb))\.sh'

has_threads='/(integration|conformance)/.*\.(sh|py)|/(conformance|integration|base|plugin|node)/test_|/test_rwlock'
has_threads+='|/etcd/(methods|cluster)\.sh'
# These start no node, or send requests one by one to one thread; rest_workers.sh repeats rest.sh with more threads.
not_for_tsan='/(cmdline|errors|malformed|addresses|rest|typed)\.sh'
# These vary the files that a node finds at its start, and use its threads as recovery.sh and upgrade.sh do.
not_for_tsan+='|/(recovery_manual|upgrade_0\..*|volumes)\.sh'
# On corrupted pages liblmdb follows wild pointers, from which the plugin recovers and ThreadSanitizer does not.
not_for_tsan+='|/test_lmdb_(damage|flips)'
# ThreadSanitizer does not see the atomics of a library that was built without it.
not_for_tsan+='|rocksdb'

# make distcheck runs the tests that read files of the tree, or install.
in_tarball='/lint/|/fuzz/|/(plugin_outside|demo|cmdline|recovery)\.sh'
# These are slow, and would find the same in the same files. The stage distcheck checks that no file is missing.
same_in_tarball='/lint/(check_(shell|build|musl|web|go)|selftest_runner)\.sh'

# The slowest tests start first, so that none of them runs alone at the end.
slowest='/(blackbox/quick|sim/simulate|lint/check_shell|conformance/storage_((delay|cache)_)?lmdb)\.sh'
slowest+='|/(tokens|storage_away|cluster|redis|backends|trouble|threads|stops|recovery|recovery_manual|operator|errors|damage)\.sh'

# These scripts leave out some checks under a sanitizer.
need_plain_build='/(members|recovery|secrets|footprint|etcd/limits|blackbox/(quick|verdicts))\.sh'

# These repeat one scenario for each crash point or flipped bit, so --ci runs them on the plain build alone.
exhaustive='/test_(crash_images|bit_flips|lmdb_flips|restore_crashes)$'

programs='/[^/.]*$'

# first_steps.sh builds dkv, so it has the stage demo to itself.
all_tests() {
    variable "$1" TESTS | tr ' ' '\n' | grep -v '/first_steps\.sh'
}

# select_tests STAGE: filters lines of tests. In --ci, each script runs on one of the two builds.
select_tests() {
    local with_gcc="$main_scripts|$need_plain_build|$not_for_sanitizers"
    case $mode:$1 in
    *:main) grep -E "$programs|$main_scripts|/archive_s3\.py" | grep -v -E "$full_only" ;;
    ci:lint) grep /lint/ | grep -v -E "$full_only" ;;
    *:lint) grep /lint/ ;;
    ci:gcc) grep -E "$programs|$with_gcc" | grep -v -E "/lint/|$full_only" ;;
    ci:asan) grep -v -E "$with_gcc|$full_only|$exhaustive" ;;
    *:gcc) grep -v /lint/ ;;
    *:asan) grep -v -E "$not_for_sanitizers" ;;
    *:tsan) grep -v -E "$not_for_sanitizers|$not_for_tsan" | grep -E "$has_threads" ;;
    *:distcheck) grep -E "$in_tarball" | grep -v -E "$same_in_tarball" ;;
    esac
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
    local list
    list=$(cat)
    { grep -E "$slowest" <<<"$list"; grep -v -E "$slowest" <<<"$list"; } | xargs
}

# run_suite STAGE BUILD: runs make check with the tests of the stage, and counts the results.
run_suite() {
    local stage=$1 dir=$work/$2 output=$logs/$1-check.log summary=$1-suite.log tests test rc=0
    # Tests of daemons mostly wait for elections and timeouts, so more of them run than there are cores.
    local at_once=$((4 * jobs))
    [ "$stage" != lint ] || at_once=$jobs
    tests=$(tests_of "$stage" "$2" | pending_among "$stage")
    rm -f "$dir/$summary"
    make -C "$dir" -k -j"$at_once" check TESTS="$(slowest_first <<<"$tests")" TEST_SUITE_LOG="$summary" \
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
    grep -q -s '^:recheck: no' "$3.trs" || note_failed_test "$1" "$2"
    [ -f "$3.trs" ] || return 0
    note_skips "$1" "$2" "$3.log"
    awk -v name="$1 $2" '/^milliseconds / { printf "%.0f %s\n", $2 / 1000, name }' "$3.trs" >>"$state/times"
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
