#!/bin/bash
# dkvctl against three nodes: its commands, its exit codes, and what it does while nodes fail.
# stages: gcc full:asan tsan
# shellcheck disable=SC2317,SC2016
set -u
# shellcheck source=tests/integration/harness/dkvctl_lib.sh
. "$(dirname "$0")/../harness/dkvctl_lib.sh"
need_tool jq tar

cluster_new 3 memory '[cluster]' 'value_max = 64KiB' 'key_max = 500B'
cluster_start
wait_for 60 all_ready || give_up "three nodes are ready"
export DKVCTL_ENDPOINTS=${http[1]},${http[2]},${http[3]} TMPDIR=$work
cd "$work" || exit 1

is_healthy() { "$DKVCTL" status -o json >out 2>err; }
has_line() { [[ -f $1 && $(<"$1") = *"$2"* ]]; }
is_gone() { ! kill -0 "$1" 2>/dev/null; }

# --- keys ---

printf 'a\0\033[2J\377\n' >bytes
key='odd/../ ?#%+é'
expect 0 '' put "$key" <bytes
expect 0 '' get "$key"
check "a pipe gets the exact bytes" cmp out bytes
expect 0 '' put -o raw a 1
revision=$(<out)
expect 4 "at revision $revision" put --if-absent a 2
expect 0 '' put --if-revision "$revision" a 2
expect 0 '"value":"1"' get -o json --revision "$revision" a
expect 4 'condition failed' del --if-revision "$revision" a
expect 0 '' del a
expect 3 'no key "a"' get --stale a
expect 2 'the key is empty' get ''
expect 9 value_max put big < <(printf '%70000s' '')
expect 0 'a\x00\x1b[2J\xff\n' list --values
expect 0 "curl -X PUT -H 'Idempotency-Key: " put --debug a 3

# --- import and export ---

# The key "same" is in every transaction, and some of its values go as single writes.
awk 'BEGIN { print "key,value"; while (length(large) < 40000) large = large "0123456789"
    for (i = 1; i <= 2500; i++) { print "row/" i "," i; if (i % 100 == 0) print "same," (i % 300 ? i : large) } }' >rows.csv
expect 1 'line 2527: the row has no value' import - < <(cat rows.csv && echo bad)
expect 9 'line 2527: ' import - < <(cat rows.csv && printf 'big,%070000d\n' 0)
expect 9 'line 2527: ' import - < <(cat rows.csv && printf '%0600d,1\n' 0)
expect 1 keys-only import - <<<'{"kvs":[{"key":"YQ==","mod_revision":2}]}'
expect 0 '{"count":0}' count -o json row/
expect 0 'Imported 2525 keys' import rows.csv
expect 0 2500 get same
expect 0 'Exported 2503 keys' export
mv out first.jsonl

# --- backup ---

expect 0 'Saved and verified' snapshot save dkv.snap
expect 0 '"keys":2503' snapshot verify -o json dkv.snap
head -c 3000 dkv.snap >short.snap
expect 1 truncated snapshot restore --yes short.snap
cp short.snap older.snap
(ulimit -f 8 && exec "$DKVCTL" snapshot save older.snap 2>err)
is "a save that does not fit fails, and leaves nothing" "9 older.snap" "$? $(echo older.snap*)"
check "and the older file is as it was" cmp short.snap older.snap

expect 2 'This deletes 2500 keys' del --prefix row/
expect 2 'add --all' del --prefix --yes ''
expect 0 'Deleted 2503 keys' del --prefix --all --yes ''
expect 0 '' import first.jsonl
expect 0 '' export
is "import reads back what export wrote" "$(jq -c 'del(.revision)' first.jsonl)" "$(jq -c 'del(.revision)' out)"
expect 2 'This replaces the' snapshot restore dkv.snap
expect 0 'Restored 2503 keys' snapshot restore --yes dkv.snap
# Status shows what a node has applied, and a follower may still be restoring.
shows_new_revision() { is_healthy && [ "$(jq '.revision > 1000000000' out)" = true ]; }
check "status shows the revision after it" wait_for 60 shows_new_revision
expect 0 '' export
check "a restore gives the same export" cmp out first.jsonl

awk 'BEGIN { print "key,value"; for (i = 0; i <= 10000; i++) print "many/" i "," }' >many.csv
# On a busy machine a step of 10,000 keys may cause an election, and then its outcome is unknown.
deletes_many() { "$DKVCTL" import many.csv >out 2>&1 && "$DKVCTL" del --prefix --yes many/ >out 2>&1; }
check "del --prefix takes more keys than one step has" wait_for 120 deletes_many
check "and counts them all" has_line out 'Deleted 10001 keys'

# --- transactions, leases and locks ---

txn='{"if":[{"key":"t","exists":false}],"then":[{"put":{"key":"t","value":"x"}}],"else":[{"get":{"key":"t"}}]}'
expect 0 Succeeded txn <<<"$txn"
expect 4 $'\tt\tx' txn -o raw <<<"$txn"
expect 1 'rows.csv: ' txn rows.csv
expect 0 '' lease grant 10m
lease=$(<out)
expect 0 "$lease" put -o json --lease "$lease" leased x
expect 0 600000 lease renew -o json "$lease"
expect 0 "$lease" lease list
expect 2 'This deletes the 1 key' lease revoke "$lease"
expect 0 '' lease revoke -y "$lease"
expect 3 '' lease renew "$lease"
expect 0 '"lease":' put -o json --ttl 10m leased x

expect 42 'is taken' lock --ttl 1m l -- sh -c \
    '"$0" lock --wait 0 l -- true; [ $? = 4 ] && [ "$DKVCTL_FENCE" -gt 0 ] && exit 42' "$DKVCTL"
expect 127 'cannot run' lock --wait 0 l -- ./nothing
expect 1 'lost the lock' lock --ttl 4s l -- sh -c '"$0" lease revoke -y "$DKVCTL_LEASE"; sleep 600' "$DKVCTL"

# The holder cannot renew, and its command's child ignores SIGTERM.
"$DKVCTL" lock --ttl 6s l -- sh -c 'trap "" TERM; sleep 600 & echo $! >child; wait' 2>holder.err &
holder=$!
lib_tests_pids+=("$holder")
wait_for 60 test -s child
kill -STOP "$holder"
expect 0 '' lock l -- sh -c '! grep State: "/proc/$(cat child)/status"'
kill -CONT "$holder"
wait "$holder"
is "the holder that was stopped has lost its lock" 1 $?

# --- the cluster ---

wait_for 60 is_healthy
expect 0 HEALTHY status --endpoints "${http[2]}"
expect 0 ready health
expect 0 "${peer[3]}" members
expect 0 n1 leader transfer n1
expect 0 n leader
expect 0 learner members demote n3
expect 0 '' members promote n3
expect 2 'This removes n3' members remove n3
expect 3 '"dkvctl members" shows' members remove -y n9
expect 3 '' members replace -y n9 n8
expect 0 '' members add n2 --peer "${peer[2]}"
expect 0 '[' slowlog -o json
expect 0 '' debug bundle debug.tar
is "the bundle has five files of each node, and the status" 17 "$(tar -tf debug.tar | wc -l)"
expect 0 '"p99_us"' bench -o json --duration 10ms --connections 2
expect 0 '{"count":0}' count -o json dkvctl-bench/
expect 0 'dkvctl 0.' version
expect 0 '' completion bash
is "bash completes a command" verify "$(
    # shellcheck source=/dev/null
    . out && COMP_LINE='dkvctl snapshot v' COMP_POINT=17 _dkvctl "$DKVCTL" && echo "${COMPREPLY[@]}"
)"

# --- nodes fail ---

wait_for 60 is_healthy
expect 0 '' put -o raw w/0 0
revision=$(<out)
"$DKVCTL" watch --prefix --since "$revision" --count 3 -o raw w/ >events 2>watch.err &
watcher=$!
lib_tests_pids+=("$watcher")
expect 0 '' put w/1 one
wait_for 60 has_line events one || give_up "the watch shows a change: $(<watch.err)"

kill -STOP "${pids[1]}"
expect 7 'may or may not' put --endpoints "${http[1]}" --timeout 2s unknown x
# The write waits at the node that hangs, and is repeated when that dies.
"$DKVCTL" put --debug w/2 two 2>writer.err &
writer=$!
lib_tests_pids+=("$writer")
wait_for 60 has_line writer.err curl
node_kill 1
check "a write outlasts its node" wait "$writer"
expect 0 '' put w/3 three
wait_for 60 is_gone "$watcher"
is "a watch resumes on another node without loss" $'one\ntwo\nthree' "$(<events)"
expect 5 'Check that dkvd runs on n1' status
expect 5 'connection refused' health
expect 6 'connection refused' put --endpoints "${http[1]}" a 1

node_kill 2
lacks_leader() { [ -z "$(field leader 3)" ]; }
wait_for 60 lacks_leader
expect 5 'Start dkvd on n1, n2' status --endpoints "${http[3]}"
expect 0 'Exported 2500 keys' export --stale row/
finish
