#!/bin/bash
# Users, roles and passwords through etcd's gateway, REST and dkvctl.
# If ETCD names an etcd 3.7, random calls must also get the same answers from both.
set -u
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"
need_tool openssl
TEST_DKVCTL=${DKVCTL:-$lib_builddir/dkvctl} run_python "$lib_srcdir/tests/integration/users.py" "$@"
