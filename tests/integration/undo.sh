#!/usr/bin/env bash
# The routes of the history, and dkvctl history, get --time, revert and compact.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

TEST_DKVCTL=$DKVCTL run_python "$lib_srcdir/tests/integration/undo.py" "$@"
