#!/bin/bash
# Reads and watches at old revisions, through both APIs, against a model that forgets nothing.
set -u
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"
need_module grpc
need_module etcd3
[ -e "$DKV_PLUGIN_PATH/lmdb.so" ] || skip_all "missing: the storage plugin lmdb is not built"
run_python "$(dirname "$0")/history_reads.py" "$@"
