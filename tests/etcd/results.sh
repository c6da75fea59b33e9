#!/bin/bash
# The results of transactions over large ranges.
set -u
# shellcheck source=tests/etcd/lib.sh
. "$(dirname "$0")/lib.sh"
need_module grpc etcd3

nodes_begin 1 memory '[etcd]' 'max_response_bytes = 8MiB'
node_checks check_results.py results
nodes_end
finish
