#!/bin/bash
# Each test names stages that exist, and scripts/test knows the package of all that the tests of a stage demand.
# shellcheck disable=SC2034
set -u
# shellcheck source=tests/lint/lib.sh
. "$(dirname "$0")/lib.sh"
. scripts/lib/packages.sh
. scripts/lib/test_suites.sh
. scripts/lib/test_stages.sh
. scripts/lib/test_packages.sh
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
main python3-swift
lint node-typescript
etcd etcd-client
etcd python3-etcd3
nemeses xfsprogs
containers debootstrap
mutants python3-grpcio
EXAMPLES
lint_result "the stages install what their tests demand"
lint_done
