#!/usr/bin/env bash
# Lists with a separator agree with a model.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

run_python "$lib_srcdir/tests/integration/separator.py" "$@"
