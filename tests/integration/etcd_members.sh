#!/bin/bash
# The member list of etcd's API across restarts.
set -u
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"
run_python "$lib_srcdir/tests/integration/etcd_members.py" "$@"
