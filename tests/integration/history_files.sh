#!/usr/bin/env bash
# The files of the history outlast crashes, keep their limits, and are fetched from peers.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

run_python "$lib_srcdir/tests/integration/history_files.py" "$@"
