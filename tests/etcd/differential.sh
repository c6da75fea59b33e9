#!/bin/bash
# The same random requests to a real etcd and to a follower of three nodes get the same answers.
# SEEDS and STEPS say how many, STORAGE names the plugin, and ETCD the program to compare with.
set -u
# shellcheck source=tests/etcd/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/conformance/redis_server.sh
. "$lib_srcdir/tests/conformance/redis_server.sh"
need_tool curl "$ETCD"
need_module grpc etcd3
storage=${STORAGE:-lmdb}
[ -e "$DKV_PLUGIN_PATH/$storage.so" ] || skip_all "missing: the storage plugin $storage is not built"
read -r -d '' -a seeds <<<"${SEEDS:-1 2 3 4}"

# No request may fail here, so a stall of the machine must not cause an election.
lines=('[raft]' 'election_timeout = 5s' '[cluster]' 'value_max = 1MiB')
# Most reads and watches of the past then come from the files.
lines+=('[history]' 'max_size = 64KiB' 'disk_size = 256MiB')
if [ "$storage" = redis ]; then
    trap '[ "$BASHPID" != "$lib_shell" ] || redis_stop; lib_cleanup' EXIT
    # shellcheck disable=SC2119
    redis_start
    lines+=('[storage "redis"]' "server = $redis_socket")
fi
# shellcheck disable=SC2119
real_etcd_start
nodes_begin 3 "$storage" "${lines[@]}"
leads=$(leader) || give_up "a node leads"
python_checks differential.py "$real_etcd" "${etcd[leads % 3 + 1]}" "${STEPS:-400}" "${seeds[@]}"
check "the nodes have the same data" wait_for 60 states_equal
nodes_end
finish
