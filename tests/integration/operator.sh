#!/bin/bash
# An operator with curl: a node that began alone becomes three, one of them loses its disk, and one leaves.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/lib.sh
. "$(dirname "$0")/lib.sh"
need_tool curl jq
[ -e "$DKV_PLUGIN_PATH/lmdb.so" ] || skip_all "the storage plugin lmdb is not built"

# members: "n1:leader n2:joining", in the order of their names
members() {
    ask 1 GET /cluster/members && answers 200 || return 1
    jq -r '[.members[] | "\(.name):\(.role)"] | sort | join(" ")' "$work/body"
}
members_are() { [ "$(members 2>/dev/null)" = "$1" ]; }
# voters NAME...: nobody else is there, and one of them leads
voters() { [ "$(members 2>/dev/null | sed 's/:leader/:voter/')" = "$(printf '%s:voter ' "$@" | sed 's/ $//')" ]; }
has_key() { ask "$1" GET /kv/a && [ "$code $(cat "$work/body")" = "200 one" ]; }
says_done() { [ "$(jq -r .outcome "$work/body")" = "done" ]; }

cluster_new 3 lmdb '[http]' 'request_timeout = 2s'

# --- one becomes three ---

sed -i.full '/^peers = /d' "$work/n1.conf"
node_start 1
wait_for 20 is_ready 1 || give_up "a node that is alone is ready"
ask 1 PUT /kv/a --data-binary one
check "a node that is alone takes a key" answers 201
node_stop 1
mv "$work/n1.conf.full" "$work/n1.conf"
node_start 1
wait_for 20 is_ready 1
ask 1 POST /cluster/members -d '{"name":"n2"}'
check "a node that has not asked to join is refused" refused 404 not_found none 'node.name = n2'
node_start 2
node_start 3
check "nodes that are started with the same line ask to join" \
    wait_for 30 members_are "n1:leader n2:joining n3:joining"
ask 1 POST /cluster/members -d '{"name":"n2"}'
check "one is let in" answers 200
check "and the answer says that it is done" says_done
wait_for 30 members_are "n1:leader n2:voter n3:joining"
ask 2 POST /join -d "{\"id\":\"n3\",\"addr\":\"${peer[3]}\"}"
check "the other joins as hraftd's nodes do" answers 200
is "with an empty answer" "" "$(cat "$work/body")"
check "all three vote by themselves" wait_for 30 voters n1 n2 n3
check "and have the key" wait_for 30 has_key 3

# --- who leads ---

for node in 2 1; do
    ask 3 POST /cluster/leader -d "{\"name\":\"n$node\"}"
    check "leadership goes to n$node" answers 200
    is "and the answer comes when it leads" "n$node" "$(jq -r .leader "$work/body")"
done

# --- a disk is lost ---

node_kill 3
ask 1 DELETE /cluster/members/n2
check "a node that the others need is not removed" refused 409 majority_at_risk none force=yes
find "$work/n3" -mindepth 1 -delete
node_start 3
check "a node with an empty disk asks to join" wait_for 30 members_are "n1:leader n2:voter n3:joining n3:voter"
ask 1 POST /cluster/replace -d '{"old":"n3"}'
check "it replaces itself" answers 200
check "and votes" wait_for 30 voters n1 n2 n3
check "with all keys" wait_for 30 has_key 3
is "no log says that the configuration is wrong" "" "$(grep -h 'correct cluster.peers' "$work"/n?.log)"

# --- one leaves ---

ask 1 DELETE /cluster/members/n3
check "a member is removed" answers 200
check "the others are left" voters n1 n2
rc=0
wait "${pids[3]}" || rc=$?
pids[3]=
is "and it ends" 0 "$rc"
check "the others go on" has_key 2
finish
