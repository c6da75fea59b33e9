#!/bin/bash
# cluster.key_max and cluster.value_max: what one node cannot hold, no node accepts, while they are
# raised node by node too.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
ask_plainly=1
need_tool curl jq

key600=$(printf 'k%.0s' $(seq 600))
put() { # put NODE KEY: leaves the answer's status in $code
    ask_settled "$1" PUT "/kv/$2" --data-binary x
}
accepts() { # accepts NODE KEY
    put "$1" "$2"
    [ "$code" = 201 ] || [ "$code" = 204 ]
}
set_key_max() { # set_key_max NODE SIZE
    sed -i "s/^key_max = .*/key_max = $2/" "$work/n$1.conf"
}
restart() { # restart NODE KEY_MAX
    set_key_max "$1" "$2"
    node_stop "$1" && node_start "$1" && wait_for 20 all_ready
}

# --- at the first start one node has another limit ---

cluster_new 3 lmdb '[cluster]' 'key_max = 500B' 'bootstrap = yes'
sed -i 's/^plugin = lmdb/plugin = memory/' "$work/n1.conf"
set_key_max 1 1KiB
cluster_start
ended() { ! kill -0 "${pids[1]}" 2>/dev/null; }
wait_for 20 ended || give_up "a node with another cluster.key_max than the others stops"
rc=0
wait "${pids[1]}" || rc=$?
pids[1]=
is "a node with another cluster.key_max than the others stops: exit code" 78 "$rc"
check "and says which values differ" grep -q "node n1 has cluster.key_max = 1024 and .* node n[23] has 500 and" "$work/n1.log"
check "the others go on" wait_for 20 accepts 2 early
put 2 "$key600"
check "with their own limit" refused 400 bad_key none
set_key_max 1 500B
node_start 1
check "corrected, it is one of them" wait_for 20 all_ready
check "and has their state" wait_for 20 states_equal
for i in 1 2 3; do check "n$i stops" node_stop "$i"; done

# --- raised, node by node ---

rm -rf "$work"/n[123]
cluster_new 3 memory '[cluster]' 'key_max = 500B'
cluster_start
wait_for 20 all_ready || give_up "three nodes are ready"
for i in 1 2; do
    check "n$i comes back with a higher limit" restart "$i" 1KiB
    for n in 1 2 3; do
        put "$n" "$key600"
        check "n$n accepts no more than before" refused 400 bad_key none
    done
done
check "the last one comes back with it" restart 3 1KiB
for n in 1 2 3; do check "n$n accepts long keys" wait_for 10 accepts "$n" "$key600"; done
check "n1 comes back once more" restart 1 1KiB
check "and accepts them at once" accepts 1 "$key600"

# --- one node alone cannot go back ---

node_stop 2
set_key_max 2 500B
: >"$work/n2.log" # The first cluster has logged the same refusal.
node_start 2
is_refused() { grep -q "node n2 has cluster.key_max = 500 and .* node n[13] has 1024 and" "$work/n2.log"; }
check "a node that comes back with a lower limit is not let in" wait_for 20 is_refused
check "the others go on" accepts 1 "$key600"
check "and the refused node runs until it is stopped" node_stop 2
set_key_max 2 1KiB
node_start 2
check "corrected, it is" wait_for 20 all_ready
check "all have the same state" wait_for 20 states_equal
for i in 1 2 3; do check "n$i stops" node_stop "$i"; done
for i in 1 2 3; do set_key_max "$i" 500B; done
cluster_start
check "all together can" wait_for 20 all_ready
put 1 "$key600"
check "and accept less from then on" refused 400 bad_key none
check "a storage that holds leases gets no warning" test "$(grep -c event=storage.no_leases "$work/n1.log")" = 0
finish
