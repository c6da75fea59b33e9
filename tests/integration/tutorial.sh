#!/usr/bin/env bash
# The commands of docs/tutorial.md succeed, and print what the page shows.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

need_tool curl
[ -e "$DKV_PLUGIN_PATH/lmdb.so" ] || skip_all "missing: the plugin lmdb"
run_python "$lib_srcdir/tests/integration/tutorial.py"
