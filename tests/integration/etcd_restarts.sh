#!/bin/bash
# The revisions and watches of etcd's API through restarts, crashes and restores, and with threads.
set -u
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"
need_module grpc
need_module etcd3
[ -e "$DKV_PLUGIN_PATH/lmdb.so" ] || skip_all "missing: the storage plugin lmdb is not built"
run_python "$(dirname "$0")/etcd_restarts.py" "$@"
