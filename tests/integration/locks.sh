#!/usr/bin/env bash
# Waiters get a lock in order, and dkvctl holds it as long as its job runs.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

TEST_DKVCTL=$DKVCTL run_python "$lib_srcdir/tests/integration/locks.py" "$@"
