#!/usr/bin/env bash
# dkvctl init, dkvctl bundle and dkvd --setup --root, with real nodes on loopback.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

need_tool etcdctl
[ -e "$DKV_PLUGIN_PATH/lmdb.so" ] || skip_all "missing: the plugin lmdb"
grep -q '^#define HAVE_ETCD' "$lib_builddir/config.h" || skip_all "missing: etcd's API"
TEST_DKVCTL=$DKVCTL run_python "$lib_srcdir/tests/integration/setup_cluster.py" "$@"
