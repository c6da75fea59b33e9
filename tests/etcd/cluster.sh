#!/bin/bash
# etcd's API on three nodes with serving threads: maintenance, members, and the loss of the leader.
set -u
# shellcheck source=tests/etcd/lib.sh
. "$(dirname "$0")/lib.sh"
need_tool curl
need_module grpc etcd3
[ -e "$DKV_PLUGIN_PATH/lmdb.so" ] || skip_all "missing: the storage plugin lmdb is not built"

# A node must notice the loss of its leader before requests time out.
election_timeout=
nodes_begin 3 lmdb '[threads]' 'workers = 2' '[http]' 'request_timeout = 5s'
node_checks check_cluster.py cluster
node_stop 3
printf '%s\n' '[storage "lmdb"]' 'map_size = 8MiB' 'overlay_max = 4MiB' 'commit_bytes = 1MiB' >>"$work/n3.conf"
node_start 3
wait_for 60 all_ready || give_up "the node with a small storage is ready"
node_checks check_cluster.py one_full

nodes_begin 1 lmdb '[storage "lmdb"]' 'map_size = 4MiB' 'overlay_max = 4MiB' 'commit_bytes = 1MiB' \
    '[cluster]' 'value_max = 1MiB'
node_checks check_cluster.py full
nodes_end
finish
