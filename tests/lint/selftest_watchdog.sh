#!/bin/bash
# A test that hangs, or leaves a process behind, does not keep the suite from ending.
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../integration/harness/lib.sh"

# run SCRIPT: like automake, its callers read until the last process has closed the output.
run() {
    "$lib_srcdir/tests/watchdog.sh" bash -c "$1" 2>/dev/null
    echo "exit $?"
}

is "output and exit code pass through" $'ok 1\nexit 3' "$(run 'echo ok 1; exit 3')"
make_work
ln -s "$BASH" "$work/a=b"
is "a path with = is a command too" 'ok 1' "$("$lib_srcdir/tests/watchdog.sh" "$work/a=b" -c 'echo ok 1' | tail -n 1)"
is "a process that is left behind is killed" 'exit 0' "$(run 'setsid bash -c "sleep 300; echo alive" &')"
# A process shows no environment in the middle of an exec. An empty one has that effect for longer.
if [ "$(ulimit -H -x)" = unlimited ]; then
    is "also if it shows no environment" 'exit 0' "$(run 'env -i sh -c "(sleep 300; echo alive) &"')"
else
    ok "also if it shows no environment # SKIP file locks have a hard limit"
fi
is "also if the limit on file locks cannot be set" 'exit 0' "$(ulimit -x 1 && run '(sleep 300; echo alive) &')"
output=$(TEST_TIMEOUT=3 run 'trap "" TERM; sleep 300; echo alive')
check "a test that hangs fails" grep -q -x 'not ok - the test ends within 3 s' <<<"$output"
check "its processes are listed" grep -q '^# .*sleep 300' <<<"$output"
is "and killed" 'exit 137' "$(tail -n 1 <<<"$output")"
finish
