# shellcheck shell=bash disable=SC2154
# The stages of scripts/test. Each stage_NAME runs in a process of its own, after build_for NAME. Sourced.
# A stage fails by its exit code, or if one of its calls of run_script notes a failure.

# run_gcc_suite STAGE: on the build of that name.
run_gcc_suite() {
    local rc=0
    run_suite "$1" "$1" || rc=1
    [ -z "$failed" ] || return "$rc"
    say "dkv-plugin-check over each plugin:"
    (cd "$work/$1/tests/conformance" && shopt -s nullglob && plugin_counts {storage,transport,archive}_*.log)
    return "$rc"
}

stage_main() {
    # The variable reaches every test, and dkvd refuses those that begin with DKV_.
    export SIM_RUNS=10
    run_gcc_suite main
}

stage_gcc() {
    [ "$mode" != ci ] || export SIM_RUNS=50
    run_gcc_suite gcc
}

stage_lint() {
    run_suite lint gcc
}

stage_long() {
    local store
    export DKV_PLUGIN_PATH=$work/gcc/tests/plugindir DKV_SRCDIR=$srcdir
    for store in memory trie lmdb redis cache_redis; do
        run_script long "tests/conformance/storage_$store.sh" --long
    done
}

# LeakSanitizer of clang 14 crashes when the thread-local block of a plugin lies at one offset in its page, which it
# takes for a header of an old glibc (google/sanitizers#1322). It still finds such blocks through the loader.
stage_asan() {
    local options=detect_leaks=1:abort_on_error=1:intercept_tls_get_addr=0
    # With the default of 256 MB, nearly every allocation of a test takes fresh pages.
    [ "$mode" != ci ] || options+=:quarantine_size_mb=32
    ASAN_OPTIONS=$options UBSAN_OPTIONS=print_stacktrace=1 run_suite asan asan
}

stage_tsan() {
    TSAN_OPTIONS=halt_on_error=1:abort_on_error=1:suppressions=$srcdir/tests/tsan.supp run_suite tsan tsan
}

stage_fuzz() {
    local log=$logs/fuzz.log found name rc=0
    measured fuzz tests/fuzz/run.sh --build "$work/fuzz" --work "$work/corpus" --time 8 --jobs "$jobs" \
        >"$log" 2>&1 </dev/null || rc=1
    cat "$log"
    note_counts "$(grep -c ' 0 findings$' "$log")" 0
    found=$(awk '/ findings$/ && $(NF - 1) > 0 { print $1 }' "$log")
    for name in $found; do
        tail -n 30 "$work/corpus/$name.log"
        note_failure "fuzz: $name, see $work/corpus/$name.log"
    done
    return "$rc"
}

stage_clients() {
    run_script clients tests/integration/clients/clients.sh
    run_script clients tests/integration/clients/examples.py
    run_script clients tests/ordinary/main.py
}

stage_etcd() {
    local script
    for script in tests/etcd/clients/*.sh; do
        [ ! -x "$script" ] || run_script etcd "$script"
    done
}

stage_etcd37() {
    ETCD=$work/etcd37/etcd SEEDS=$(seq 20) run_script etcd37 tests/etcd/differential.py
    REFERENCE=$work/etcd37/etcd run_script etcd37 tests/integration/etcd/etcd_services.py
    REFERENCE=$work/etcd37/etcd run_script etcd37 tests/integration/security/identities.py
    REFERENCE=$work/etcd37/etcd run_script etcd37 tests/integration/monitoring/etcd_metrics.py
    REFERENCE=$work/etcd37/etcd CLIENTV3=$work/etcd37/clientv3 run_script etcd37 tests/etcd/programs/clientv3.py
    ETCDCTL=$work/etcd37/etcdctl run_script etcd37 tests/etcd/programs/etcdctl37.py
    ETCDCTL=$work/etcd37/etcdctl CLIENTV3_DRIVER=$work/etcd37/clientv3-driver \
        run_script etcd37 tests/ordinary/main.py clientv3 restart outage
    COREDNS=$work/etcd37/coredns run_script etcd37 tests/etcd/programs/coredns.py
    run_script etcd37 tests/etcd/programs/rabbitmq.py
    ETCD=$work/etcd37/etcd ETCDUTL=$work/etcd37/etcdutl run_script etcd37 tests/integration/etcd/to_etcd.sh
    ETCD=$work/etcd37/etcd ETCDCTL=$work/etcd37/etcdctl ETCDUTL=$work/etcd37/etcdutl \
        run_script etcd37 tests/integration/etcd/from_etcd_file.py
    ETCDUTL=$work/etcd37/etcdutl run_script etcd37 tests/etcd/programs/patroni_migration.sh
    ETCD=$work/etcd37/etcd run_script etcd37 tests/bench/selftest_values.sh
}

stage_archive() {
    VERSITYGW=$work/versitygw/versitygw run_script archive tests/integration/archive/archive_s3.py
    run_script archive tests/integration/archive/archive_packages.py
}

stage_noetcd() {
    script_build=noetcd run_script noetcd tests/integration/etcd/without_etcd.py
}

stage_nemeses() {
    run_script nemeses tests/blackbox/all.sh
}

stage_demo() {
    run_script demo tests/integration/install/first_steps.sh
}

stage_page() {
    run_script page tests/page/main.py
}

# The Go programs stay in the work directory for the next run.
stage_kubernetes() {
    ETCD=$work/etcd37/etcd ETCDUTL=$work/etcd37/etcdutl \
        run_script kubernetes tests/kubernetes/run.sh "$work/kubernetes"
    run_script kubernetes tests/lint/check_go.sh --vet
}

stage_helm() {
    export KUBE_BIN=$work/kubernetes ETCD=$work/etcd37/etcd ETCDCTL=$work/etcd37/etcdctl \
        ETCDUTL=$work/etcd37/etcdutl
    run_script helm tests/kubernetes/own_store.py
    run_script helm tests/kubernetes/move_external_etcd.py
    run_script helm tests/kubernetes/move_stacked_etcd.py
    run_script helm tests/kubernetes/chart_render.py
    run_script helm tests/kubernetes/chart.py
    run_script helm tests/kubernetes/chart_manual.py
    KUBE_IPV6=1 run_script helm tests/kubernetes/cluster.sh "$KUBE_BIN" run tests/kubernetes/chart.py another_namespace
}

stage_monitoring() {
    run_script monitoring tests/integration/monitoring/monitoring.sh
    run_script monitoring tests/integration/monitoring/etcd_alerts.py
}

stage_upgrade() {
    local version
    run_script upgrade tests/integration/upgrade/rolling_upgrade.py 0.11.0 "$work/release-0.11.0"
    [ "$mode" != ci ] || return 0
    for version in 0.2.0 0.4.0 0.6.0 0.10.0; do
        run_script upgrade tests/integration/upgrade/stopped_upgrade.py "$version" "$work/release-$version"
    done
    run_script upgrade tests/integration/history/history_model.py "$work/release-0.4.0"
}

stage_slow() {
    run_script slow tests/bench/degraded/scenarios.py elected_on_slow_disks
}

stage_packages() {
    run_script packages tests/integration/cluster/packages.sh
    run_script packages tests/integration/cluster/packages_watch.sh
}

stage_containers() {
    # The script needs no plugins from a build.
    TEST_DEBS=$work/debs TEST_OLD_DEBS=$work/old-debs-0.10 DKV_PLUGIN_PATH=/nonexistent \
        run_script containers tests/integration/install/containers.sh
    DKV_PLUGIN_PATH=/nonexistent run_script containers tests/integration/install/debian13.sh
}

stage_distros() {
    DKV_PLUGIN_PATH=/nonexistent run_script distros tests/integration/install/distribution.sh "$work/debs" \
        "$work"/debs/dkv-*.tar.xz
}

stage_mutants() {
    local log=$logs/mutants.log number rc=0
    measured mutants make -s -C "$work/gcc" mutants MUTANTS="$(xargs <"$pending/mutants")" \
        >"$log" 2>&1 </dev/null || rc=1
    cat "$log"
    note_counts "$(grep -c -E '^ +[0-9]+  [a-z]' "$log")" 0
    sed -n 's/^[0-9]* mutants; not killed://p' "$log" | grep -o -E '[0-9]+' | while read -r number; do
        note_failure "mutant $number is not killed; see $log"
        note_failed_test mutants "$number"
    done
    return "$rc"
}

stage_tidy() {
    [ "$mode" = full ] || set -- --changed
    # The analyzer's whole budget takes several times as long as all other checks.
    [ "$mode" != ci ] || export TIDY_NODES=2500
    # Huge pages save clang-tidy a tenth of its time.
    GLIBC_TUNABLES=glibc.malloc.hugetlb=1 run_script tidy tests/lint/check_tidy.sh "$@"
}

# run_on_platform NAME SCRIPT: the stage spells out the script, because its packages are found by that name.
run_on_platform() {
    built gcc && built_platform "$1" && PLATFORMS_DIR=$work/platforms run_script platforms "$2"
}

# The parts are in test_platforms.sh. A part that fails does not keep the others from running.
stage_platforms() {
    local part rc=0
    for part in ${PLATFORMS:-simulated arm64 musl gcc11 newest}; do
        case $part in
        simulated) built gcc && run_script platforms tests/platforms/simulated.py ;;
        arm64) run_on_platform arm64 tests/platforms/arm64.py ;;
        musl) run_on_platform musl tests/platforms/musl.py ;;
        gcc11) built_other gcc11 && script_build=gcc11 run_script platforms tests/integration/rest/rest.sh ;;
        newest) built_platform testing && check_on_debian testing ;;
        *) note_failure "PLATFORMS has no part $part; see scripts/test --help" && false ;;
        esac || rc=1
    done
    return "$rc"
}

stage_trixie() {
    built_platform trixie
}

# Optimization is not needed to show that the tarball is complete.
make_distcheck() {
    local tests
    tests=$(tests_of distcheck gcc)
    XZ_OPT=-1 make -C "$work/gcc" -j"$jobs" distcheck TESTS="$(xargs <<<"$tests")" \
        DISTCHECK_CONFIGURE_FLAGS='--disable-dependency-tracking CFLAGS=-O0' \
        check_PROGRAMS="$(programs_among <<<"$tests")"
}

stage_distcheck() {
    local log=$logs/distcheck.log
    if ! measured distcheck make_distcheck >"$log" 2>&1 </dev/null; then
        grep -a -E '^(FAIL|ERROR):|\*\*\*' "$log" | head -n 20
        tail -n 20 "$log"
        note_failure "make distcheck, see $log"
        return 1
    fi
    note_counts 1 0
}
