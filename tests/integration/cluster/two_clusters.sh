#!/bin/bash
# An emptied node founds no second cluster if a member can call it.  Where that could not be
# prevented, the two clusters exchange nothing, and the younger one is fenced.
#
# stages: gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq
ask_plainly=1

# configure NODE LINE...: these lines replace the list of peers.
configure() {
    sed -i -e '/^peers = /d' -e '/^# varies/,$d' "$work/n$1.conf"
    printf '%s\n' '# varies' '[peer]' "listen = ${peer[$1]}" "advertise = ${peer[$1]}" '[cluster]' \
        "${@:2}" >>"$work/n$1.conf"
}
empty() { rm -rf "${work:?}/n$1" && : >"$work/n$1.log"; }
stop_all() { for i in 1 2 3; do [ -z "${pids[i]}" ] || node_kill "$i"; done; }
runs() { kill -0 "${pids[$1]}"; }
# shows NODE PATH FILTER VALUE
shows() { look "$1" "$2" && [ "$(jq -r "$3" <<<"$look_body" 2>/dev/null)" = "$4" ]; }
members='[.members[] | .name + {"learner": "+", "joining": "?"}[.role]] | sort | join(" ")'
members_are() { shows "$1" /cluster/members "$members" "$2"; }
conflict='.conflict | "\(.fenced) \(.older) \(.other_state)"'
is_fenced() { ask "$1" GET /kv/old && [ "$code" = 503 ] && grep -q cluster_conflict "$work/body"; }
# A node that has just been started does not listen yet.
stores() { wait_for 60 put_settled "$@"; }
has() { wait_for 60 is_stored "$@"; }
is_done() { ask "$@" && [ "$code" = 200 ]; }

# n1 founds a cluster of one, and the others join it.
grow() {
    stop_all
    for i in 1 2 3; do empty "$i"; done
    configure 1 "peers = n1=${peer[1]}" 'auto_join = yes'
    for i in 2 3; do configure "$i" "join = n1=${peer[1]}" 'auto_join = yes'; done
    cluster_start
    wait_for 60 members_are 1 "n1 n2 n3" && wait_for 60 all_ready && put_settled 1 old data &&
        wait_for 60 states_equal
}

cluster_new 3 memory '[wal]' 'segment_size = 2MiB' '[http]' 'request_timeout = 2s'
grow || give_up "a cluster grows from one node"
first=$(field identity 1)
check "a cluster has an identity" [ "${#first}" = 32 ]
is "that its members share" "$first $first" "$(field identity 2) $(field identity 3)"
check "and /cluster shows" shows 2 /cluster '"\(.identity) \(.conflict)"' "$first null"

note "every member gets another address"
stop_all
base=$(free_ports 3) || give_up "no free ports"
for i in 1 2 3; do peer[i]=127.0.0.1:$((base + i - 1)); done
for i in 1 2 3; do configure "$i" "peers = n1=${peer[1]}, n2=${peer[2]}, n3=${peer[3]}"; done
cluster_start
check "cluster.peers says where members that joined are reached" wait_for 60 all_ready
check "without a warning about them" [ "$(cat "$work"/n?.log | grep -c event=node.stranger)" = 0 ]

note "the founder is emptied, and nobody can call it"
grow || give_up "a second cluster grows"
check "the same configuration founds another identity" [ "$(field identity 1)" != "$first" ]
first=$(field identity 1)
stop_all
empty 1
node_start 1
check "it founds a second cluster" stores 1 young data
node_start 2
check "a member without a quorum says so" \
    wait_for 60 shows 2 /node "$conflict" "false this serving"
check "also in /cluster" shows 2 /cluster '"\(.code) \(.conflict.other_node)"' "no_leader n1"
check "and in its log" wait_for 60 logged 2 cluster.conflict
check "so does the cluster that serves" \
    wait_for 60 shows 1 /cluster "$conflict" "false other no_quorum"
check "which goes on" stores 1 young more
node_start 3
check "with a quorum, the older cluster serves" has 2 old data
check "and by then the younger one refuses reads" is_fenced 1
ask 1 PUT /kv/young --data-binary lost
check "and writes" refused 503 cluster_conflict none 'Both keep their data'
ask 1 GET '/kv/young?consistency=stale'
check "and stale reads" refused 503 cluster_conflict none
ask 1 GET /readyz
check "and is not ready" answers 503
check "it says why in /cluster" shows 1 /cluster '.conflict | "\(.fenced) \(.other_identity)"' \
    "true $first"
check "and calls its member fenced" wait_for 60 shows 1 /cluster '.members[0].state' fenced
check "and in its log" wait_for 60 logged 1 cluster.fenced
check "the older one says it too" wait_for 60 shows 3 /cluster "$conflict" "false this fenced"
ask_settled 3 GET /kv/young
check "no entry has crossed" answers 404
check "nobody believes that it was removed" eval 'runs 2 && runs 3'
ask 1 DELETE /cluster/conflict
check "the fence stays while the older cluster serves" refused 409 not_possible none 'stop its nodes'
stop_all
node_start 1
check "and across a restart, when it is gone" wait_for 60 is_fenced 1
check "an operator lifts it" wait_for 60 is_done 1 DELETE /cluster/conflict
check "and nothing was lost" has 1 young more
node_start 2
node_start 3
check "it is fenced again when the older cluster returns" wait_for 60 is_fenced 1

note "the founder is emptied, and members call it"
node_kill 1
empty 1
# A busy machine may keep the members from calling in time, and this setting does not depend on that.
configure 1 "peers = n1=${peer[1]}" 'bootstrap = no'
node_start 1
check "it joins those that call it, although it knows none of them" has 1 old data
is "it is of their cluster" "$first" "$(field identity 1)"
check "and votes again" wait_for 60 members_are 2 "n1 n2 n3"

note "a node that joined goes on alone"
wait_for 60 states_equal || give_up "all have everything"
stop_all
echo yes | "$DKVD" --recover-alone "$work/n3" >"$work/said" 2>&1 || give_up "--recover-alone"
node_start 3
check "it serves" has 3 old data
check "with an identity of its own" [ "$(field identity 3)" != "$first" ]
node_start 2
check "a former member with its old data does not stop it" \
    wait_for 60 shows 3 /cluster "$conflict" "false other no_quorum"
check "nor is it stopped" wait_for 60 shows 2 /node "$conflict" "false this serving"
node_kill 2
for i in 1 2; do
    empty "$i"
    configure "$i" "peers = n1=${peer[1]}, n2=${peer[2]}" 'bootstrap = no'
    node_start "$i"
done
check "it calls the former members, so they join although they do not know it" \
    wait_for 60 members_are 3 "n1 n2 n3"
check "and get its data" has 1 old data
node_kill 1
node_start 1
check "and keep its identity, although their log begins with the old one" has 1 old data
is "which all share" "$(field identity 3)" "$(field identity 1)"

note "the founder starts on a copy from the time when it was alone"
stop_all
for i in 1 2 3; do empty "$i"; done
configure 1 "peers = n1=${peer[1]}" 'auto_join = yes'
for i in 2 3; do configure "$i" "join = n1=${peer[1]}"; done
node_start 1
stores 1 old stale || give_up "the founder takes a write"
node_stop 1
cp -a "$work/n1" "$work/copy"
cluster_start
wait_for 60 members_are 1 "n1 n2 n3" || give_up "the cluster grows"
stores 1 old data || give_up "it takes a write"
wait_for 60 states_equal || give_up "all have everything"
stop_all
empty 1
mv "$work/copy" "$work/n1"
# A node that members reach before it has elected itself just follows them.
node_start 1
stores 1 old forked || give_up "the copy serves by itself"
node_start 2
node_start 3
check "it is fenced" wait_for 60 is_fenced 1
check "the members report it" wait_for 60 shows 2 /cluster "$conflict" "false this fenced"
check "and go on" has 2 old data

note "emptied nodes found a cluster while the survivor is down"
stop_all
for i in 1 2 3; do
    empty "$i"
    configure "$i" "peers = n1=${peer[1]}, n2=${peer[2]}, n3=${peer[3]}" 'bootstrap = no'
done
cluster_start
wait_for 60 logged 1 node.joining || give_up "the first node starts"
stop_all
sed -i 's/^bootstrap = no/bootstrap = yes/' "$work"/n?.conf
cluster_start
check "nodes that nobody has admitted found a cluster once they may" stores 1 old data
wait_for 60 states_equal || give_up "all have everything"
stop_all
for i in 1 2; do empty "$i" && node_start "$i"; done
stores 1 young data || give_up "a second cluster is founded"
echo yes | "$DKVD" --recover-alone "$work/n3" >"$work/said" 2>&1 || give_up "--recover-alone"
node_start 3
check "the survivor counts as older" has 3 old data
for i in 1 2; do check "and n$i is fenced" wait_for 60 is_fenced "$i"; done
stop_all
empty 1
node_start 3
wait_for 60 is_ready 3 || give_up "the survivor serves"
node_start 1
wait_for 60 logged 1 node.joining || give_up "an emptied node learns of the cluster"
stop_all
: >"$work/n1.log"
node_start 1
check "a node that has met its cluster founds none after a restart" wait_for 60 logged 1 node.joining

note "two clusters that have only their names in common"
stop_all
for i in 1 2; do
    empty "$i"
    sed -i 's/^name = .*/name = n1/' "$work/n$i.conf"
    configure "$i" "peers = n1=${peer[i]}"
    node_start "$i"
    stores "$i" old "data$i" || give_up "cluster $i is founded"
done
ask 1 POST /cluster/members --data-binary "{\"name\":\"n1\",\"peer\":\"${peer[2]}\"}"
check "an address in the other cluster is refused" refused 409 not_possible none
check "and fences nobody" shows 2 /node .conflict null
empty 3
configure 3 "peers = n3=${peer[3]}, n4=${peer[2]}" 'bootstrap = yes'
node_start 3
wait_for 60 logged 3 net.refused || node_kill 3
rc=0
wait "${pids[3]}" || rc=$?
pids[3]=
is "a new node with a mistyped address is refused, and does not join that cluster" 65 "$rc"
stop_all
finish
