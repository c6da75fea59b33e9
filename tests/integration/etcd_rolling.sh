#!/bin/bash
# Calls of etcd's API that meet a node while it starts or stops.
set -u
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"
need_module grpc
need_module etcd3
need_module hpack
[ -e "$DKV_PLUGIN_PATH/lmdb.so" ] || skip_all "missing: the storage plugin lmdb is not built"
run_python "$(dirname "$0")/etcd_rolling.py" "$@"
