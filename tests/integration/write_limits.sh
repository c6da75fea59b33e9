#!/usr/bin/env bash
# A write is refused, or every node applies it. TEST_SEEDS="$(seq 100)" tries more configurations.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

need_module grpc
need_module etcd3
need_tool redis-server
run_python "$lib_srcdir/tests/integration/write_limits.py" "$@"
