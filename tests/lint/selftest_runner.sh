#!/bin/bash
# scripts/test runs each selected stage once and in the right order, and no failure is lost between its lanes.
# A copy of it runs here, with stages that only record themselves.
#
# It tests a tool of the tests, not the product.
# stages: full:lint
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../integration/harness/lib.sh"
make_work
mkdir "$work/scripts"
cp -r "$lib_srcdir/scripts/test" "$lib_srcdir/scripts/lib" "$work/scripts/"
chmod -R u+w "$work/scripts"
mkdir -p "$work"/plugins "$work"/tests/{conformance,integration,mutants,unit}
cp "$lib_srcdir/tests/watchdog.sh" "$work/tests/"
: >"$work/tests/mutants/table"
echo '# stages: main gcc full:asan' >"$work/tests/integration/rest.sh"
echo '# stages: full:gcc full:asan tsan' >"$work/tests/conformance/storage_delay_lmdb.sh"
echo '/* stages: gcc full:asan */' >"$work/tests/unit/test_slow.c"
cat >>"$work/scripts/lib/test_stages.sh" <<'STAGES'
need_packages() { :; }
need_package_lists() { :; }
need_go() { [ -z "${NO_GO:-}" ]; }
generate_configure() { :; }
configure_if_stale() { :; }
compile() { echo "build-$1" >>ran && [ "$1" != "${BROKEN_BUILD:-}" ]; }
build_debs() { compile debs; }
build_old_debs() { compile old_debs; }
build_releases() { compile releases; }
build_versitygw() { compile versitygw; }
build_etcd37() { compile etcd37; }
build_helm() { compile helm; }
build_noetcd() { compile noetcd; }
variable() {
    echo tests/unit/test_{new,slow} tests/conformance/test_new tests/lint/check_new.sh tests/integration/{new,rest}.sh \
        tests/conformance/storage_delay_lmdb.sh tests/integration/scenario.py
}
record() {
    echo "$1" >>ran
    [ "$1" != "${SILENT:-}" ] || return 1
    [[ $1 != "${FAILING:-}" && $1 != "${FIXED:-}" ]] || run_script "$1" printf '%s\n' "${FAILING:+not }ok 1 in $mode"
    run_script "$1" echo "ok 1 ${SKIP:-}"
}
for name in $(compgen -A function stage_); do eval "$name() { record ${name#stage_}; }"; done
STAGES

# run [OPTION...]: prints the exit code and the last line.
run() {
    : >"$work/ran"
    CI=${AS_CI:-} TEST_DIR=$work/build "$work/scripts/test" "$@" >"$work/output" 2>&1
    echo "$? $(tail -n 1 "$work/output")"
}

stages_run() { grep -v '^build-' "$work/ran" | sort | xargs; }
# stages_of TEST: in the output of --list.
stages_of() { awk -v test="tests/$1" '$2 == test { print $1 }' "$work/output" | xargs; }

is "--failed needs an earlier run" 64 "$(run --failed | cut -d ' ' -f 1)"
is "the default passes" '0 1 passed, 0 failed, 0 skipped' "$(run)"
is "and is one build and one stage" 'build-main main' "$(xargs <"$work/ran")"
is "--ci adds up its stages" '0 10 passed, 0 failed, 0 skipped' "$(run --ci)"
is "and runs each once" 'asan clients etcd gcc lint page slow tidy tsan upgrade' "$(stages_run)"
is "after all builds" 'build-asan build-gcc build-releases build-tsan' "$(head -n 4 "$work/ran" | sort | xargs)"
is "--full passes" 0 "$(run --full | cut -d ' ' -f 1)"
is "and runs each stage of --help once, with main and slow as parts of gcc" \
    "$("$work/scripts/test" --help | awk '/^  [a-z]/ && $1 !~ /^(main|slow)$/ { print $1 }' | sort | xargs)" \
    "$(stages_run)"
is "each build is made once, before any stage" '1 2 3 4 5 6 7 8 9 10 11' "$(sed -n '/^build-/=' "$work/ran" | xargs)"
run --quick --distcheck >/dev/null
is "--quick with --distcheck" 'distcheck gcc lint' "$(stages_run)"
run --only long,tsan,kubernetes >/dev/null
is "--only" 'kubernetes long tsan' "$(stages_run)"
is "an unknown stage is refused" '64 there is no stage gc; see scripts/test --help' "$(run --only gc)"
is "without Go, a stage that needs it does not begin" '1 0 passed, 1 failed, 0 skipped' "$(NO_GO=1 run --only etcd37)"
is "and the default passes" '0 1 passed, 0 failed, 0 skipped' "$(NO_GO=1 run)"
is "a failed test fails the run" '1 2 passed, 1 failed, 0 skipped' "$(FAILING=tidy run --only asan,tidy)"
is "so does a stage that fails without a word" '1 1 passed, 1 failed, 0 skipped' "$(SILENT=tidy run --only asan,tidy)"
is "a failed build counts once" '1 1 passed, 1 failed, 0 skipped' "$(BROKEN_BUILD=gcc run --only asan,clients,tidy)"
is "in CI a missing tool is a failure" '1 0 passed, 1 failed, 0 skipped' "$(AS_CI=true SKIP='# SKIP missing: jq' run)"
is "--failed repeats the stage of that skip" '0 1 passed, 0 failed, 0 skipped' "$(run --failed)"
is "--ci allows other skips" '0 1 passed, 0 failed, 1 skipped' \
    "$(FIXED=gcc SKIP='# SKIP needs root' run --ci --only gcc)"
is "--full does not" '1 1 passed, 1 failed, 0 skipped' "$(FIXED=gcc SKIP='# SKIP needs root' run --full --only gcc)"
without_vectors() { DKV_SHARED_DATA=$1 FIXED=gcc SKIP=$2 run --full --only gcc; }
is "but for outside vectors" '0 1 passed, 0 failed, 1 skipped' "$(without_vectors '' '# SKIP outside vectors a')"
is "also of a unit test" '0 2 passed, 0 failed, 1 skipped' \
    "$(without_vectors '' $'\n# outside vectors b\nok 2 # SKIP test_b')"
check "which are named" grep -q 'SKIP test_b: outside vectors b' "$work/output"
is "unless they were given" '1 1 passed, 1 failed, 0 skipped' "$(without_vectors /data '# SKIP outside vectors a')"

FAILING=page SILENT=tidy run --ci >/dev/null
is "--failed repeats a failed test, and a silent stage" '1 1 passed, 1 failed, 0 skipped' "$(FAILING=page run --failed)"
is "and no other stage" 'page tidy' "$(stages_run)"
check "in the same mode" grep -q 'not ok 1 in ci' "$work/output"
is "until the test passes" '0 1 passed, 0 failed, 0 skipped' "$(FIXED=page run --failed)"
is "and nothing is left" '0 0 passed, 0 failed, 0 skipped' "$(run --failed)"

run --ci --list >/dev/null
is "--ci runs a new script under ASan" asan "$(stages_of integration/new.sh)"
is "also one in Python" asan "$(stages_of integration/scenario.py)"
is "a program in the stages that its source names" gcc "$(stages_of unit/test_slow)"
is "a main script with gcc" gcc "$(stages_of integration/rest.sh)"
is "a new lint once" lint "$(stages_of lint/check_new.sh)"
is "a new program under ASan, and under TSan where there are threads" 'asan, asan tsan' \
    "$(stages_of unit/test_new), $(stages_of conformance/test_new)"
is "and no stacked storage" '' "$(stages_of conformance/storage_delay_lmdb.sh)"
run --full --list >/dev/null
is "--full has that too" 'asan gcc tsan' "$(stages_of conformance/storage_delay_lmdb.sh)"
is "and a program on both builds" 'asan gcc' "$(stages_of unit/test_new)"

touch "$work/config.status"
# shellcheck disable=SC2016
printf 'distdir:\n\tmkdir $(distdir) && cp -r scripts plugins tests $(distdir)\n' >"$work/Makefile"
is "a tree that is configured in place is tested too" '0 1 passed, 0 failed, 0 skipped' "$(run --only gcc)"
is "in a copy" 'build-gcc gcc' "$(xargs <"$work/build/source/ran")"
# shellcheck disable=SC2016
is "a test inherits no client's variables" DKVCTL_CONFIG=/dev/null \
    "$(ETCDCTL_ENDPOINTS=127.0.0.1:1 DKVCTL_TOKEN=secret bash -c '. "$0" && env' \
        "$lib_srcdir/tests/integration/harness/lib.sh" | grep -E '^(DKV|ETCD)CTL_')"
finish
