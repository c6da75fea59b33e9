#!/usr/bin/env bash
# dkvctl repeats writes safely, and checks an import before it writes.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

TEST_DKVCTL=$DKVCTL run_python "$lib_srcdir/tests/integration/dkvctl_writes.py" "$@"
