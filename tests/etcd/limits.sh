#!/bin/bash
# Limits and bad input on etcd's API, on a node with a cap on memory.
set -u
# shellcheck source=tests/etcd/lib.sh
. "$(dirname "$0")/lib.sh"
need_tool prlimit
need_module grpc etcd3 hpack

nodes_begin 1 memory '[etcd]' 'max_watches = 1000' 'max_response_bytes = 16MiB' \
    '[http]' 'max_bytes_in_flight = 32MiB' 'body_timeout = 2m' 'write_timeout = 2m'
if ! is_sanitized; then
    prlimit --pid "${pids[1]}" --data=$((768 << 20)) || give_up "the node gets a cap on memory"
    export TEST_PEAK_MIB=256
fi
node_checks check_limits.py limits
nodes_end
finish
