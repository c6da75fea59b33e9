#!/usr/bin/env bash
# CoreDNS with its plugin etcd. COREDNS names a build of the folder coredns.
# shellcheck source=tests/etcd/programs/lib.sh
. "$(dirname "$0")/lib.sh"

export COREDNS=${COREDNS:-coredns}
need_tool "$COREDNS"
need_module dns
run_python "$lib_srcdir/tests/etcd/programs/coredns.py" "$@"
