#!/bin/bash
# A cluster of release 0.3.0 upgrades node by node under load.
#
# usage: rolling_upgrade_0.3.sh PREFIX    where 0.3.0 is installed; if it is not, it is built from git's history
set -u
prefix=$(realpath -m "${1:?usage: rolling_upgrade_0.3.sh PREFIX}")
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

need_release 0.3.0 "$prefix"
TEST_RELEASE=$prefix run_python "$lib_srcdir/tests/integration/rolling_upgrade.py"
