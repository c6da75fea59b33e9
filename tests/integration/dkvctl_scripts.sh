#!/usr/bin/env bash
# dkvctl in scripts: its configuration file, pipes, and the command of a watch.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

TEST_DKVCTL=$DKVCTL run_python "$lib_srcdir/tests/integration/dkvctl_scripts.py" "$@"
