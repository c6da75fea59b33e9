# shellcheck shell=bash disable=SC2154
# Runs the Go tests in storage/, and gives one result for each function of Kubernetes' suite.

excuses() {
    grep '^[A-Z]' "$here/excused"
}

# The suite's functions that storage/ does not call and that have no excuse.
forgotten_tests() {
    local module names name
    module=$(cd "$here" && go list -m -f '{{.Dir}}' k8s.io/apiserver)
    names=$(sed -n '/^func RunBenchmark/d; s/^func \(Run[A-Za-z]*\)(.*/\1/p' \
        "$module"/pkg/storage/testing/*.go)
    [ -n "$names" ] || echo "no suite in $module"
    for name in $names; do
        grep -qw "suite\.$name" "$here/storage/storage_test.go" ||
            grep -qx "$name" "$here/excused" || echo "$name"
    done
}

# go_results: "PASS NAME", "FAIL NAME" or "SKIP NAME" for each test and case.
go_results() {
    sed -n 's/^ *--- \(PASS\|FAIL\|SKIP\): \([^ ]*\) .*/\1 \2/p' "$work/storage.out"
}

# The cases that failed or were skipped. A test fails with its cases, and is then left out.
failed_cases() {
    go_results | awk '$1 != "PASS" { failed[$2]; parent = $2; sub("/[^/]*$", "", parent)
                                     if (parent != $2) parents[parent] }
                      END { for (name in failed) if (!(name in parents)) print name }' | sort
}

# show_case NAME: what it has printed.
show_case() {
    awk -v name="$1" '/^=== / { ours = $3 == name; next } /^ *--- / { ours = 0 } ours' \
        "$work/storage.out" | head -n 30 | cut -c 1-200 | sed 's/^/# /'
}

# within TEST: those names on stdin that are this test or one of its cases.
within() {
    awk -v test="$1" 'index($0 "/", test "/") == 1' | sort
}

# judge_test NAME: it passes if exactly what is excused has failed.
judge_test() {
    local failed excused name
    failed=$(within "$1" <"$work/failed")
    excused=$(excuses | within "$1")
    [ "${KUBE_STORE:-dkv}" = dkv ] || excused=
    is "$1${excused:+ fails as excused}" "$excused" "$failed"
    for name in $(comm -13 <(echo "$excused") <(echo "$failed")); do show_case "$name"; done
}

# The tests have reached their end, and nothing has failed outside the suite's functions.
ran_to_end() {
    grep -aqxE 'PASS|FAIL' "$work/storage.out" && go_results | grep -q /Run &&
        ! grep -v /Run "$work/failed" && return 0
    tail -n 40 "$work/storage.out" | sed 's/^/# /'
    return 1
}

test_storage() {
    local name
    is "each storage test of Kubernetes runs or has an excuse" "" "$(forgotten_tests)"
    "$bin/storage.test" -test.v -test.timeout 1h -test.run "${KUBE_TESTS:-}" \
        -server "$here/server.sh" >"$work/storage.out" 2>&1 </dev/null
    failed_cases >"$work/failed"
    for name in $(go_results | awk '$2 ~ /\/Run[A-Za-z]*$/ { print $2 }'); do
        judge_test "$name"
    done
    # An excuse, or a failed case of the same test, would hide this failure.
    is "each cluster has started, and has stopped cleanly" "" \
        "$(grep -aE 'the cluster did not (start|stop cleanly)' "$work/storage.out")"
    check "the storage tests have run to their end" ran_to_end
    note "$(go_results | grep -c '^PASS .*/Run') tests and cases have passed"
    note "excused:"
    sed '/^#/d; /^$/d; s/^/#   /' "$here/excused"
}
