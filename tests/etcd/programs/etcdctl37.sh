#!/usr/bin/env bash
# The subcommands of etcdctl 3.7, which ETCDCTL names.
# shellcheck source=tests/etcd/programs/lib.sh
. "$(dirname "$0")/lib.sh"

export ETCDCTL=${ETCDCTL:-etcdctl}
need_tool "$ETCDCTL"
run_python "$lib_srcdir/tests/etcd/programs/etcdctl37.py" "$@"
