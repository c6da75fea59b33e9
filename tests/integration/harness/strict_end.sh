#!/bin/bash
# A test in shell or Python fails on an exit or a sanitizer's report that it did not ask for.
#
# stages: full:gcc full:asan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/lib.sh"
need_tool "$PYTHON"
make_work

cat >"$work/scenario.sh" <<'SHELL'
. "$1/tests/integration/harness/lib.sh"
election_timeout=
cluster_new 3 trie
cluster_start
check "the nodes are ready" wait_for 60 all_ready
follower=$(($(leader) % 3 + 1))
abort() { kill -ABRT "${pids[follower]}" && wait_for 60 test ! -e "/proc/${pids[follower]}"; }
report() { echo '==1==ERROR: LeakSanitizer: planted' >"${ASAN_OPTIONS##*log_path=}.1"; }
eval "$2"
finish
SHELL

cat >"$work/scenario.py" <<'PYTHON'
import os
import signal
from nodes import Cluster, Tap, wait_for

def abort(node):
    node.process.send_signal(signal.SIGABRT)
    wait_for(node.process.poll)

def test_planted():
    with Cluster(3, conf="[raft]\nelection_timeout = 500ms") as cluster:
        follower = cluster.follower()
        exec(os.environ["PLANT"])

tap = Tap()
tap.run(test_planted)
tap.finish()
PYTHON

in_shell() { bash "$work/scenario.sh" "$lib_srcdir" "$1"; }
in_python() { PLANT=$1 "$lib_srcdir/tests/python.sh" "$work/scenario.py" "${@:2}"; }

# ends CODE TEXT COMMAND...
ends() {
    local rc=0
    "${@:3}" >"$work/output" 2>&1 || rc=$?
    [ "$rc" = "$1" ] && grep -q -e "$2" "$work/output" && return 0
    sed 's/^/# /' "$work/output"
    return 1
}

# shellcheck disable=SC2016
{
    check "shell: a paused follower stops" ends 0 '^1\.\.1' in_shell 'kill -STOP "${pids[follower]}"'
    check "an aborted one fails the test" ends 1 '^not ok.*exited with 134' in_shell abort
    check "also if it is then killed" ends 1 'exited with 134' in_shell 'abort; node_kill "$follower"'
    check "or restarted in a benchmark" ends 1 'exited with 134' in_shell 'abort; node_start "$follower"; exit 0'
    check "a report fails the test" ends 1 '^# .*LeakSanitizer: planted' in_shell report
}
check "Python: a paused follower stops" ends 0 '^1\.\.1' in_python 'follower.pause()'
check "an aborted one fails the test" ends 1 'exited with -6' in_python 'abort(follower)'
check "also if it is then killed and restarted" ends 1 'exited with -6' \
    in_python 'abort(follower); follower.kill(); follower.start()'
check "a filter that selects nothing fails" ends 1 "^not ok.*no test has 'absent'" in_python pass absent
finish
