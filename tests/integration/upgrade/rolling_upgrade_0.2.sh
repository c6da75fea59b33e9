#!/bin/bash
# A cluster of release 0.2.0 upgrades node by node while a client writes.
#
# usage: rolling_upgrade_0.2.sh PREFIX    where 0.2.0 is installed; if it is not, it is built from git's history
# shellcheck disable=SC2317
set -u
prefix=$(realpath -m "${1:?usage: rolling_upgrade_0.2.sh PREFIX}")
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq
for plugin in lmdb memory trie; do
    [ -e "${DKV_PLUGIN_PATH:-}/$plugin.so" ] || skip_all "missing: the plugin $plugin is not built"
done
make_work
need_release 0.2.0 "$prefix"

old_start() {
    DKVD=$prefix/sbin/dkvd DKV_PLUGIN_PATH=$prefix/lib/dkv/plugins node_start "$1"
}

# restart_with START NODE: as the manual says, and waits until the client has got further.
restart_with() {
    node_stop "$2" || give_up "n$2 stops"
    "$1" "$2"
    wait_for 60 is_ready "$2" || give_up "n$2 is ready again"
    await_writes
}

# --- the client ---

# Writes new keys to the nodes in turn, and logs each that is acknowledged.
write_on() {
    local n status
    for ((n = 1; ; n++)); do
        [ ! -e "$work/stop" ] || return 0
        nap 0.01
        lib_send $((n % 3 + 1)) PUT "/kv/w/$n" "$n" || continue
        read -r -t 30 -u "$lib_fd" _ status _ 2>/dev/null && [ "$status" = 201 ] && echo "w/$n=$n" >>"$work/acknowledged"
        exec {lib_fd}>&-
    done
}

has_written() {
    [ "$(wc -l <"$work/acknowledged")" -ge "$1" ]
}

await_writes() {
    wait_for 60 has_written $(($(wc -l <"$work/acknowledged") + 20)) || give_up "writes go on"
}

# content NODE [REVISION]: all pages, as lines of KEY=VALUE.
content() {
    local next=''
    while ask_settled "$1" GET "/kv/?prefix=w/&after=$next${2:+&revision=$2}" && answers 200; do
        jq -r '.items[] | "\(.key)=\(.value)"' "$work/body"
        next=$(jq -r '.next // ""' "$work/body")
        [ -n "$next" ] || return 0
    done
    return 1
}

newest_revision() {
    ask_settled "$1" GET '/kv/?limit=1' && jq .revision "$work/body"
}

# --- what the new version adds ---

has_watched() {
    [ "$(jq -s 'map(.revision) | max // 0' "$work/events" 2>/dev/null || echo 0)" -ge "$1" ]
}

# A list and the events after it must add up to a later list.
check_watch_and_lists() {
    local first last
    first=$(newest_revision "$1")
    await_writes
    last=$(newest_revision "$1")
    : >"$work/events"
    curl -sN "http://${http[$1]}/watch?prefix=w/&since=$first" >>"$work/events" &
    lib_tests_pids[1]=$!
    wait_for 60 has_watched "$last"
    kill "${lib_tests_pids[1]}"
    lib_tests_pids[1]=
    content "$1" "$first" >"$work/rebuilt"
    jq -rR "fromjson? | select(.revision <= $last) | .events[] | \"\(.key)=\(.value)\"" "$work/events" >"$work/watched"
    check "$2: a watch has events" [ -s "$work/watched" ]
    is "$2: they lead from one exact list to the next" "$(content "$1" "$last" | sort)" \
        "$(sort "$work/rebuilt" "$work/watched")"
}

# new_commands NODE: prints the status and the code of each.
new_commands() {
    local key=${EPOCHREALTIME//[.,]/}
    answer_of "$1" POST /txn -d '{"then":[{"put":{"key":"new/txn","value":"x"}}]}'
    answer_of "$1" POST /leases -d '{"ttl":"1h"}'
    answer_of "$1" PUT '/kv/new/ttl?ttl=1h' -d x
    answer_of "$1" PUT /kv/new/once -d x -H "Idempotency-Key: $key"
    answer_of "$1" POST "/lock/new/lock$key?ttl=1h" -d x
    answer_of "$1" DELETE '/kv/?prefix=new/t'
}

answer_of() {
    ask_settled "$@"
    if [[ $code = 20? ]]; then echo ok; else echo "$code $(jq -r '"\(.code) \(.outcome)"' "$work/body")"; fi
}

check_refused() {
    is "$2: the new commands are refused" "501 upgrade_first none" "$(new_commands "$1" | sort -u)"
    ask_settled "$1" GET '/kv/?prefix=new/&count=1'
    is "$2: and change nothing" 0 "$(jq .count "$work/body")"
}

leads() {
    ask_settled "$1" POST /cluster/leader -d "{\"name\":\"n$1\"}" && [ "$(leader)" = "$1" ]
}

takes_a_lease() {
    ask_settled "$1" POST /leases -d '{"ttl":"1h"}' && [ "$code" = 201 ]
}

is_absent() {
    look "$1" "/kv/$2" && [ "$look_status" = 404 ]
}

# --- node by node ---

cluster_new 3 lmdb
sed -i 's/^plugin = .*/plugin = memory/' "$work/n2.conf"
sed -i 's/^plugin = .*/plugin = trie/' "$work/n3.conf"
for i in 1 2 3; do old_start "$i"; done
wait_for 60 all_ready || give_up "three nodes of 0.2.0 are ready"
: >"$work/acknowledged"
write_on &
lib_tests_pids[0]=$!
await_writes

restart_with node_start 1
wait_for 60 leads 3 || give_up "an old node leads"
check_refused 1 "under an old leader"
check_watch_and_lists 1 "on the first new node"
restart_with old_start 1
ok "a node goes back to 0.2.0 while another member has not been upgraded"

restart_with node_start 1
restart_with node_start 2
wait_for 60 leads 2 || give_up "a new node leads"
check_refused 2 "on a new leader with an old follower"
check_refused 1 "on its new follower"
check_watch_and_lists 2 "on the second new node"

restart_with node_start 3
wait_for 60 takes_a_lease 3 || give_up "a lease is granted once all members are upgraded"
lease=$(jq -r .id "$work/body")
for i in 1 2 3; do is "n$i takes the new commands" ok "$(new_commands "$i" | sort -u)"; done

# Both others restart, so that whoever leads has not met n3.
ask_settled 1 PUT '/kv/brief?ttl=3s' -d x
check "a key gets a TTL" answers 201
for i in 3 1 2; do node_kill "$i"; done
for i in 1 2; do node_start "$i"; done
wait_for 60 is_ready 1 || give_up "two nodes are ready"
wait_for 60 is_ready 2 || give_up "two nodes are ready"
ask_settled 2 POST "/leases/$lease/renew"
check "after the leader's restart with a member down, a lease is renewed" answers 200
is "the new commands are taken" ok "$(new_commands 1 | sort -u)"
check "and the key expires" wait_for 60 is_absent 2 brief
node_start 3
wait_for 60 all_ready || give_up "three nodes are ready"
await_writes
touch "$work/stop"
wait "${lib_tests_pids[0]}"
lib_tests_pids[0]=

# --- no way back ---

has_ended() {
    ! kill -0 "${pids[$1]}" 2>/dev/null
}

files_of() {
    (cd "$work/n$1" && find . -type f -size +0 ! -name LOCK -exec cksum {} + | sort)
}

for i in 1 2; do
    node_stop "$i" || give_up "n$i stops"
    before=$(files_of "$i")
    old_start "$i"
    wait_for 60 has_ended "$i" || give_up "0.2.0 does not run on n$i's data"
    wait "${pids[i]}"
    is "0.2.0 refuses the data of n$i" 65 $?
    pids[i]=
    is "and leaves it as it was" "$before" "$(files_of "$i")"
    node_start "$i"
    wait_for 60 is_ready "$i" || give_up "n$i is ready again"
done
for i in 1 2 3; do
    is "n$i has all $(wc -l <"$work/acknowledged") acknowledged writes" '' \
        "$(comm -23 <(sort "$work/acknowledged") <(content "$i" | sort))"
done
is "no node found another digest or damage" '' "$(grep -E 'event=(digest\.|storage\.(damaged|lost))' "$work"/n?.log)"
finish
