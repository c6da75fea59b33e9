#!/bin/bash
# etcd's API on one node, where a comparison with etcd cannot show what it must do.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/etcd/lib.sh
. "$(dirname "$0")/lib.sh"
need_tool curl
need_module grpc etcd3 hpack

nodes_begin 1 memory '[http]' 'allowed_origins = https://console.example' 'allowed_hosts = kv.example, n1' \
    '[etcd]' 'progress_interval = 250ms'
node_checks check_keys.py keys
node_checks check_watches.py watches
node_checks check_gateway.py gateway

# The node takes snapshots often, so that it starts with little history.
nodes_begin 1 memory '[history]' 'max_size = 512KiB' 'disk_size = 0' '[snapshot]' 'log_size = 4KiB' 'keep_size = 0' \
    '[threads]' 'workers = 2'
node_checks check_watches.py window
node_checks check_watches.py stop
# A second SIGTERM could come when the node no longer handles it.
has_exited() { ! kill -0 "${pids[1]}" 2>/dev/null; }
wait_for 60 has_exited || give_up "the node exits"
nodes_end
node_start 1
wait_for 60 all_ready || give_up "the node is ready again"
node_checks check_watches.py restarted
nodes_end
finish
