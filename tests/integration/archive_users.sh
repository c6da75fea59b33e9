#!/usr/bin/env bash
# A cluster with users is founded from its archive.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

run_python "$lib_srcdir/tests/integration/archive_users.py" "$@"
