#!/usr/bin/env bash
# etcd's locks, elections and tools for operators. REFERENCE=ETCD-3.7 runs the common part on it too.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

need_module grpc
need_module etcd3
need_module hpack
run_python "$lib_srcdir/tests/integration/etcd_services.py" "$@"
