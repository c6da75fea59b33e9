#!/usr/bin/env bash
# The default sizes of keys and values, when they take effect, and long transactions.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

run_python "$lib_srcdir/tests/integration/sizes.py" "$@"
