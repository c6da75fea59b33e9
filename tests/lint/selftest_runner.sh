#!/bin/bash
# scripts/test runs each selected stage once and in the right order, and no failure is lost between its lanes.
# A copy of it runs here, with stages that only record themselves.
set -u
# shellcheck source=tests/integration/lib.sh
. "$(dirname "$0")/../integration/lib.sh"
make_work
mkdir "$work/scripts"
cp -r "$lib_srcdir/scripts/test" "$lib_srcdir/scripts/lib" "$work/scripts/"
chmod -R u+w "$work/scripts"
cat >>"$work/scripts/lib/test_stages.sh" <<'STAGES'
need_packages() { :; }
need_package_lists() { :; }
generate_configure() { :; }
configure_if_stale() { :; }
compile() { echo "build-$1" >>ran && [ "$1" != "${BROKEN_BUILD:-}" ]; }
record() {
    case $1 in
    asan | tsan | fuzz) built "$1" ;;
    *) built gcc ;;
    esac || return
    echo "$1" >>ran
    [ "$1" != "${SILENT:-}" ] || return 1
    if [ "$1" = "${FAILING:-}" ]; then run_script "$1" echo 'not ok 1'; else run_script "$1" echo "ok 1 ${SKIP:-}"; fi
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
in_order() { grep -x -E "$1" "$work/ran" | xargs; }

is "the default passes" '0 1 passed, 0 failed' "$(run)"
is "and is one build and one stage" 'build-gcc main' "$(xargs <"$work/ran")"
is "--full adds up all stages" '0 16 passed, 0 failed' "$(run --full)"
is "and runs each once" \
    'asan clients containers distcheck distros etcd fuzz gcc monitoring mutants packages page tidy trixie tsan upgrade' \
    "$(stages_run)"
is "each build is made once" 4 "$(grep -c '^build-' "$work/ran")"
is "distcheck waits for the tests in its directory" 'gcc distcheck' "$(in_order 'gcc|distcheck')"
is "so do the mutants" 'gcc mutants' "$(in_order 'gcc|mutants')"
run --quick --distcheck >/dev/null
is "--quick with --distcheck" 'distcheck gcc' "$(stages_run)"
run --only long,tsan,kubernetes >/dev/null
is "--only" 'kubernetes long tsan' "$(stages_run)"
is "an unknown stage is refused" '64 there is no stage gc; see scripts/test --help' "$(run --only gc)"
is "a failed test fails the run" '1 1 passed, 1 failed' "$(FAILING=tidy run --only asan,tidy)"
is "so does a stage that fails without a word" '1 1 passed, 1 failed' "$(SILENT=tidy run --only asan,tidy)"
is "a failed build counts once" '1 1 passed, 1 failed' "$(BROKEN_BUILD=gcc run --only asan,clients,tidy)"
is "in CI a missing tool is a failure" '1 0 passed, 1 failed' "$(AS_CI=true SKIP='# SKIP missing: jq' run)"
finish
