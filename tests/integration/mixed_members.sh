#!/usr/bin/env bash
# Members with other storages or settings, and members that are down, apply the same log.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

run_python "$lib_srcdir/tests/integration/mixed_members.py" "$@"
