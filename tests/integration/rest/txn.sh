#!/bin/bash
# Transactions, leases and Idempotency-Key on three nodes: through followers, and across the loss of
# the leader.
#
# stages: main gcc full:asan tsan
# shellcheck disable=SC2317
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/integration/harness/lib.sh
. "$here/../harness/lib.sh"
need_tool curl

cluster_new 3 memory
cluster_start
wait_for 60 all_ready || give_up "three nodes are ready"
first=$(leader) || give_up "a node leads"
second=$((first % 3 + 1))
third=$((second % 3 + 1))

# send NODE KEY METHOD PATH BODY: with this Idempotency-Key, so that it may be repeated.
send() {
    ask_settled "$1" "$3" "$4" -H "Idempotency-Key: $2" --data-binary "$5"
    read -r look_body <"$work/body"
}

is_gone() {
    look "$1" "/kv/$2" && [ "$look_status" = 404 ]
}

send "$second" put PUT /kv/n 1
check "a follower takes a write with a key" answers 201
swap='{"if":[{"key":"n","value":"1"}],
    "then":[{"get":{"prefix":"n"}},{"put":{"key":"n","value":"2"}}],"else":[{"get":{"key":"n"}}]}'
send "$second" swap POST /txn "$swap"
answer=$look_body
check "a follower shows the records before its transaction" \
    grep -q '"succeeded":true,"results":\[{"items":\[{"key":"n","value":"1",' "$work/body"

send "$third" grant POST /leases '{"ttl":"1h"}'
find_in_look id
lease=$found
send "$second" attach PUT "/kv/held?lease=$lease" x
is "a key is attached through another node" "201 $lease" "$code $(header dkv-lease)"
send "$first" short PUT '/kv/short?ttl=100ms' x
check "a key with a TTL is written" answers 201

node_kill "$first"
send "$third" swap POST /txn "$swap"
is "after an election another node replays the answer" "true $answer" "$(header dkv-replayed) $look_body"
send "$third" swap POST /txn '{"then":[{"delete":{"key":"n"}}]}'
check "the key is refused for another request" answers 422
check "the transaction took effect once" is_stored "$second" n 2
check "the key with the TTL expires" wait_for 60 is_gone "$second" short
for node in "$second" "$third"; do
    ask_settled "$node" POST "/leases/$lease/renew"
    check "n$node renews the lease" answers 200
done
ask_settled "$second" GET "/leases/$lease"
check "the lease has its key" grep -q '"keys":\["held"\]' "$work/body"
send "$third" revoke DELETE "/leases/$lease" ''
check "revoking it deletes the key" wait_for 60 is_gone "$second" held
ask_settled "$second" POST "/leases/$lease/renew"
check "and it cannot be renewed" answers 404
send "$second" prefix DELETE '/kv/?prefix=n' ''
check "a prefix is deleted" grep -q '"deleted":1}' "$work/body"
for node in "$second" "$third"; do
    check "n$node stops in good order" node_stop "$node"
done
finish
