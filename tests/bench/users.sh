#!/bin/bash
# What a user's token costs, and what a flood of wrong passwords does. See --help.
set -u
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/../integration/nodes.sh"
run_python "$lib_srcdir/tests/bench/users.py" "$@"
