#!/usr/bin/env bash
# The lists of locks and of backups.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

TEST_DKVCTL=$DKVCTL run_python "$lib_srcdir/tests/integration/listings.py" "$@"
