#!/bin/bash
# Flow control, deadlines, cancellations and keep-alives on etcd's API, with low limits in flight.
set -u
# shellcheck source=tests/etcd/lib.sh
. "$(dirname "$0")/lib.sh"
need_module grpc etcd3 hpack

nodes_begin 1 memory '[etcd]' 'max_response_bytes = 32MiB' '[history]' 'max_size = 8MiB' 'disk_size = 0' '[http]' \
    'max_requests_in_flight = 4' 'max_bytes_in_flight = 1MiB' 'body_timeout = 2m' 'write_timeout = 2m'
is_sanitized || export TEST_MEASURES_MEMORY=1
node_checks check_flow.py flow

nodes_begin 3 memory '[threads]' 'workers = 1' '[http]' 'max_requests_in_flight = 1'
node_checks check_flow.py cluster
nodes_end
finish
