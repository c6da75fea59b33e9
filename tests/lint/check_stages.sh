#!/bin/bash
# Each test names stages that exist, and scripts/test knows the package of all that the tests of a stage demand.
# Plain scripts/test is a part of --ci, and needs no other server.
# shellcheck disable=SC2034
set -u
# shellcheck source=tests/lint/lib.sh
. "$(dirname "$0")/lib.sh"
. scripts/lib/packages.sh
. scripts/lib/go.sh
. scripts/lib/test_suites.sh
. scripts/lib/test_stages.sh
. scripts/lib/test_packages.sh
. scripts/lib/test_schedule.sh
mode=full

grep -r -E '^(#|/\*) stages: ' tests --include='*.sh' --include='*.py' --include='*.c' | while read -r file _ words; do
    for word in ${words%\*/}; do
        [[ ${word#full:} =~ ^(main|gcc|asan|tsan|lint|distcheck|none)$ ]] || echo "${file%%:*}: no stage $word has a suite"
    done
done >>"$findings"
lint_result "the comments 'stages:' name stages"

# Given both NAME.sh and NAME.py, automake runs the second in place of the first.
find tests -name '*.sh' ! -path 'tests/bench/*' | while read -r script; do
    [ ! -e "${script%.sh}.py" ] || echo "$script has the name of a Python file; rename one"
done >>"$findings"
lint_result "no Python file hides a script"

for stage in $(compgen -A function stage_); do scripts_of "${stage#stage_}"; done | demands | while read -r demand; do
    package_of "$demand" >/dev/null || echo "a test demands $demand: add it to package_of in scripts/lib/test_packages.sh"
done >>"$findings"
lint_result "every demand of a test has its package"

# There is one example for each way in which a test can demand something, or a stage can run a test.
while read -r stage package; do
    packages_for "$stage" | xargs -n 1 | grep -x -F "$package" >/dev/null || echo "$stage lacks $package"
done >>"$findings" <<'EXAMPLES'
main mandoc
asan python3-swift
gcc redis-server
lint node-typescript
etcd etcd-client
etcd python3-etcd3
nemeses xfsprogs
containers debootstrap
mutants python3-grpcio
EXAMPLES
lint_result "the stages install what their tests demand"

uses_go lint && uses_go clients && ! uses_go main || echo "uses_go is wrong for lint, clients or main" >>"$findings"
for file in $(find tests -name go.mod) .github/workflows/ci.yml; do
    grep -q -E "^go ${GO_RELEASE%.*}\b|go-version: '${GO_RELEASE%.*}'" "$file" ||
        echo "$file does not name Go ${GO_RELEASE%.*}, as scripts/lib/go.sh does"
done >>"$findings"
lint_result "the stages that need Go get the one that the modules require"

{
    all_scripts
    find tests -name 'test_*.c' -o -name 'fuzz_*.c' | sed 's/\.c$//'
} >"$scratch/tests"
mode=plain select_tests main <"$scratch/tests" | sort -u >"$scratch/main"
for stage in $CI_STAGES; do mode=ci select_tests "$stage" <"$scratch/tests"; done | sort -u |
    comm -13 - "$scratch/main" | sed 's/$/ is in the stage main, but not in --ci/' >>"$findings"
lint_result "--ci runs each test of plain scripts/test"

packages_for main | xargs -n 1 | grep -E '^(redis|etcd|postgresql|rabbitmq|nginx|haproxy)|swift' |
    sed 's/^/the stage main installs /' >>"$findings"
sed -n '/\.\(sh\|py\)$/!s/$/.c/p' "$scratch/main" | xargs grep -l '#include "redis_' |
    sed 's/$/ starts Redis, so leave main out of its stages/' >>"$findings"
lint_result "plain scripts/test needs no other server"
lint_done
