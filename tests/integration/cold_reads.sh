#!/usr/bin/env bash
# A storage whose reads block does not hold the Raft thread.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

run_python "$lib_srcdir/tests/integration/cold_reads.py" "$@"
