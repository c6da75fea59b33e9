#!/bin/bash
# Data directories that version 0.1 has left: of three nodes with lmdb, memory and lmdb, whose logs have been
# cut. n3 was stopped and lacks three writes, the others were killed. The new version goes on with them.
#
# stages: gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq tar xz

reads() { # reads NODE KEY VALUE
    ask_settled "$1" GET "/kv/$2"
    [ "$code $(cat "$work/body")" = "200 $3" ]
}

settled() {
    wait_for 60 all_ready && wait_for 60 states_equal
}

make_work
tar -C "$work" -xJf "$(dirname "$0")/../samples/data_0.1.tar.xz" || give_up "the data of 0.1 can be unpacked"
cluster_new 3 lmdb '[cluster]' 'value_max = 16KiB' '[wal]' 'segment_size = 128KiB' \
    '[snapshot]' 'log_size = 256KiB' 'keep_size = 0'
sed -i 's/^plugin = lmdb/plugin = memory/' "$work/n2.conf"
cluster_start
settled || give_up "three nodes go on with the data of 0.1"
ok "three nodes go on with the data of 0.1"
is "with the same state" "9f366cebe4ea0252ffb3274d95bb57c6 63" \
    "${same_state#* } $(get "${http[1]}" /node | jq .keys)"
for i in 1 2 3; do
    wrong=0
    for k in $(seq 49) 51 52 53; do reads "$i" "key$k" "value $k" || wrong=$((wrong + 1)); done
    is "n$i has every acknowledged write" 0 "$wrong"
    check "and what has a strange name" reads "$i" 'a%2Fb%20%C3%A4' kept
done
ask_settled 1 GET /kv/key50
is "what was deleted stays away" 404 "$code"
ask_settled 2 PUT /kv/new --data-binary x
check "writes go on" answers 201
for i in 1 2 3; do node_kill "$i"; done
cluster_start
settled || give_up "after a restart"
check "also after a restart" reads 3 new x
finish
