#!/bin/bash
# The commands of etcdctl against three nodes. ETCDCTL names the program, of any version from 3.4 on.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/etcd/clients/lib.sh
. "$(dirname "$0")/lib.sh"
need_tool curl jq "$ETCDCTL"
start_three_nodes 3s
note "$("$ETCDCTL" version | head -n 1)"

# --- keys ---

first=$(ctl 1 put fruit/apple red -w json | jq .header.revision)
is "get reads on another node what put wrote" 'fruit/apple red' "$(ctl 2 get fruit/apple)"
check "the key is the same under /kv/" is_stored 3 fruit/apple red
put_settled 3 fruit/banana yellow || give_up "a key is written under /kv/"
is "put --prev-kv" 'OK fruit/apple red' "$(ctl 3 put fruit/apple green --prev-kv)"
is "a record has its first revision and its version" "$first 2" \
    "$(ctl 1 get fruit/apple -w json | jq -r '.kvs[] | "\(.create_revision) \(.version)"')"
is "get --rev" 'fruit/apple red' "$(ctl 2 get fruit/apple --rev "$first")"
ctl 1 put grape blue >/dev/null
is "get --prefix" 'fruit/apple green fruit/banana yellow' "$(ctl 2 get fruit/ --prefix)"
is "get of a range leaves out its end" 'fruit/banana yellow' "$(ctl 2 get fruit/b grape)"
is "get --from-key --keys-only" 'fruit/banana grape' "$(ctl 3 get fruit/b --from-key --keys-only)"
is "get --sort-by" 'grape fruit/apple fruit/banana' \
    "$(ctl 1 get '' --prefix --keys-only --sort-by MODIFY --order DESCEND)"
is "get --limit counts the whole range" '1 3 true' \
    "$(ctl 1 get '' --prefix --limit 1 -w json | jq -r '"\(.kvs | length) \(.count) \(.more)"')"
is "get --consistency=s" 'grape blue' "$(ctl 1 get grape --consistency=s)"
printf 'a\0b\377' | ctl 1 put binary >/dev/null
is "values are bytes" YQBi/w== "$(ctl 2 get binary -w json | jq -r '.kvs[].value')"
is "del --prev-kv" '1 grape blue' "$(ctl 2 del grape --prev-kv)"
is "del of an absent key" 0 "$(ctl 2 del grape)"
check "a future revision is refused" ctl_fails 'required revision is a future revision' 1 get grape --rev 999999999

# --- transactions ---

swap() {
    printf '%s\n' 'value("fruit/apple") = "green"' 'create("grape") = "0"' '' 'put fruit/apple brown' \
        'del fruit/banana' '' 'get fruit/apple' '' | ctl "$1" txn
}
is "txn runs its first branch" 'SUCCESS OK 1' "$(swap 1)"
is "and then its second" 'FAILURE fruit/apple brown' "$(swap 2)"
check "two puts of one key are refused" ctl_fails 'duplicate key given in txn request' 1 txn <<<$'\nput a 1\nput a 2\n\n'

# --- watches ---

ctl_start watch "${etcd[3]}" watch fruit/ --prefix --prev-kv --rev "$first"
ctl 1 put fruit/cherry last >/dev/null
wait_for 60 has_printed watch last
is "watch gives the past and the present, with the old values" "$(xargs <<'TEXT'
PUT fruit/apple red
PUT fruit/banana yellow
PUT fruit/apple red fruit/apple green
PUT fruit/apple green fruit/apple brown
DELETE fruit/banana yellow fruit/banana
PUT fruit/cherry last
TEXT
)" "$(xargs <"$work/watch.log")"
ctl_stop "$ctl_pid"

# --- leases ---

read -r _ lease _ < <(ctl 1 lease grant 1000)
ctl 2 put leased 1 --lease "$lease" >/dev/null
is "lease timetolive --keys" "lease $lease granted with TTL(1000s), attached keys([leased])" \
    "$(ctl 3 lease timetolive "$lease" --keys | sed 's/ remaining([0-9]*s),//')"
is "lease keep-alive" "lease $lease keepalived with TTL(1000)" "$(ctl 2 lease keep-alive --once "$lease")"
is "lease list" "found 1 leases $lease" "$(ctl 3 lease list)"
is "lease revoke" "lease $lease revoked" "$(ctl 3 lease revoke "$lease")"
is "deletes its key" 0 "$(ctl 1 get leased -w json | jq '.count + 0')"
is "a revoked lease has expired" "lease $lease already expired" "$(ctl 1 lease timetolive "$lease")"
check "and takes no key" ctl_fails 'requested lease not found' 1 put leased 1 --lease "$lease"

# On a busy machine the lease may end before the put.
put_briefly() {
    read -r _ lease _ < <(ctl 1 lease grant 2)
    brief=$(ctl 1 put brief 1 --lease "$lease" -w json) && brief=$(jq .header.revision <<<"$brief")
}
wait_for 60 put_briefly || give_up "a key gets a short lease"
ctl_start expiry "${etcd[2]}" watch brief --rev "$brief"
check "a key expires with its lease" wait_for 60 has_printed expiry DELETE
ctl_stop "$ctl_pid"

# --- locks and elections ---

has_keys() { [ "$(ctl 3 get "$1" --prefix -w json | jq '.count + 0')" = "$2" ]; }
ctl_start holder "${etcd[1]}" lock --ttl 1000 door
holder=$ctl_pid
check "lock is granted" wait_for 60 grep -q '^door/' "$work/holder.log"
ctl_start waiter "${etcd[2]}" lock --ttl 1000 door echo entered
wait_for 60 has_keys door/ 2 || give_up "a second client asks for the lock"
is "a second client waits" '' "$(cat "$work/waiter.log")"
ctl_stop "$holder"
check "until the first one releases it" wait_for 60 has_printed waiter entered
wait "$ctl_pid"
check "and leaves no key" has_keys door/ 0

ctl_start one "${etcd[1]}" elect chair one
one=$ctl_pid
check "elect makes the first candidate the leader" wait_for 60 has_printed one one
ctl_start observer "${etcd[3]}" elect --listen chair
observer=$ctl_pid
check "an observer sees it" wait_for 60 has_printed observer one
ctl_start two "${etcd[2]}" elect chair two
wait_for 60 has_keys chair/ 2 || give_up "a second candidate campaigns"
is "a second candidate waits" '' "$(cat "$work/two.log")"
ctl_stop "$one"
check "and follows when the first resigns" wait_for 60 has_printed two two
check "which the observer sees too" wait_for 60 has_printed observer two
ctl_stop "$observer"
ctl_stop "$ctl_pid"

# --- compaction ---

is "compaction" "compacted revision $brief" "$(ctl 1 compaction "$brief")"
check "all nodes refuse reads before it" ctl_fails 'required revision has been compacted' 2 get grape --rev "$first"
check "and watches" ctl_fails 'required revision has been compacted' 2 watch grape --rev "$first"
is "its own revision can be read" 'brief 1' "$(ctl 3 get brief --rev "$brief")"

# --- the cluster ---

# member_field NODE COLUMN: jq would round the ids.
member_field() {
    "$ETCDCTL" --endpoints "${etcd[1]}" "${ctl_options[@]}" member list |
        awk -F ', ' -v name="n$1" -v column="$2" '$3 == name { print $column }'
}
for i in 1 2 3; do
    is "member list has the address of n$i" "http://${etcd[i]}" "$(member_field "$i" 5)"
done
leaders() {
    ctl 1 endpoint status --cluster -w json |
        sed -E 's/"(member_id|leader)":([0-9]+)/"\1":"\2"/g' |
        jq -r '[length, (.[] | select(.Status.leader == .Status.header.member_id) | .Endpoint)] | join(" ")'
}
is_shown_as_leader() { [ "$(leaders)" = "3 http://${etcd[$1]}" ]; }
old=$(leader)
check "endpoint status finds three members, and the leader" wait_for 60 is_shown_as_leader "$old"
is "its table has an id and a version for each" 3 \
    "$(ctl all endpoint status -w table | grep -o -E ':[0-9]+ [^ ]+ +[0-9a-f]+ [^ ]+ +3\.7\.0 ' | wc -l)"
is "endpoint health" 'true true true' "$(ctl all endpoint health -w json | jq '.[].health' | xargs)"
new=$((old % 3 + 1))
check "move-leader succeeds" grep -q 'Leadership transferred' <<<"$(ctl all move-leader "$(member_field "$new" 1)")"
is "and moves it" "$new" "$(leader)"
is "alarm list is empty" 0 "$(ctl 1 alarm list && echo 0)"
is "alarm disarm has nothing to do" 0 "$(ctl 1 alarm disarm && echo 0)"
is "defrag succeeds on all nodes" 3 "$(ctl all defrag | grep -o 'Finished defragmenting' | wc -l)"
check "member remove names dkv's way" ctl_fails 'dkvctl' 1 member remove "$(member_field "$old" 1)"

# --- backups ---

check "snapshot save" quietly ctl 2 snapshot save "$work/backup"
ctl 1 put fruit/apple eaten >/dev/null
check "dkvctl restores that file" quietly "$DKVCTL" --endpoints "${http[1]}" snapshot restore --yes \
    --end-locks "$work/backup"
is "which has the old value" 'fruit/apple brown' "$(ctl 3 get fruit/apple)"

# --- failures ---

# The watch can be on any node, so each one is stopped in turn.
since=$(ctl 1 put step/0 begun -w json | jq .header.revision)
ctl_start steps "$(all_endpoints)" watch step/ --prefix --rev "$since"
wait_for 60 has_printed steps begun || give_up "a watch begins"
for i in 1 2 3; do
    node_stop "$i" || give_up "n$i stops"
    put_settled $((i % 3 + 1)) "step/$i" "without-$i" || give_up "two nodes take a write"
    wait_for 60 has_printed steps "without-$i" || give_up "the watch goes on without n$i"
    node_start "$i"
    wait_for 60 all_ready || give_up "n$i returns"
done
is "a watch gets each event once while all nodes restart" 'step/0 step/1 step/2 step/3' \
    "$(grep '^step/' "$work/steps.log" | xargs)"
ctl_stop "$ctl_pid"

node_kill "$(leader)"
check "a client with all endpoints goes on when the leader is killed" wait_for 60 quietly ctl all put after 1
finish
