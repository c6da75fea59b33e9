#!/bin/bash
# Storage that is damaged, lost, exchanged for another plugin or full, in a real cluster: it is noticed
# and named, and the node is back by itself.
#
# stages: gcc full:asan tsan
# order: first
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
ask_plainly=1
need_tool curl jq

# The log is cut soon, so that it cannot bring the content back.
cluster_new 3 lmdb '[wal]' 'segment_size = 2MiB' '[snapshot]' 'log_size = 1MiB' 'keep_size = 0'

settled() {
    wait_for 60 all_ready && wait_for 60 states_equal
}

fill() { # fill PREFIX
    local i
    head -c 20000 /dev/zero >"$work/value"
    for i in $(seq 200); do
        put_settled 1 "$1$((i % 50))" "@$work/value" || give_up "a write of $1$i: $code"
    done
}

follower() {
    local i
    for i in $(seq "$nodes"); do [ "$i" = "$(leader)" ] || break; done
    echo "$i"
}

# flip FILE TEXT: one bit in the last byte of each place that has the text.
flip() {
    local at last=${2: -1}
    last=$(printf '%d' "'$last")
    grep -obUaF -e "$2" "$1" | cut -d: -f1 >"$work/places"
    while read -r at; do
        # shellcheck disable=SC2059
        printf "\\x$(printf '%x' $((last ^ 1)))" |
            dd of="$1" bs=1 seek=$((at + ${#2} - 1)) conv=notrunc status=none
    done <"$work/places"
}

is_checked() {
    [ "$(get "${http[$1]}" /node | jq -r .storage_check.result)" = ok ]
}

says() { # says NODE EVENT
    grep -q "event=$2" "$work/n$1.log"
}

cluster_start
wait_for 60 all_ready || give_up "three nodes are ready"
put_settled 1 precious-key kept || give_up "a write"
fill a
settled || give_up "all nodes have it"
wait_for 60 logs_begin_after 1 || give_up "the logs are cut"
check "a node says that its storage is as it should be" wait_for 30 is_checked 1

# --- one bit in a key ---

n=$(follower)
node_stop "$n" || give_up "a follower stops"
flip "$work/n$n/store/lmdb/data.mdb" precious-key
node_start "$n"
pid=${pids[$n]}
check "a flipped bit in a key is found" wait_for 60 says "$n" storage.damaged
# What is stored counts as settled until it is set aside.
is_set_aside() { [ -s "$work/n$n/store/lmdb/damaged.mdb" ]; }
wait_for 60 is_set_aside || give_up "what is damaged is set aside"
check "and the content is rebuilt" settled
check "the key is there again" is_stored "$n" precious-key kept
check "in the same process" kill -0 "$pid"
check "what was damaged is kept" test -s "$work/n$n/store/lmdb/damaged.mdb"

# --- one bit in a key while the node runs: it is never taken for a missing key ---

# restart_checked NODE: afterwards its file has every write, and no background check is due.
restart_checked() {
    settled || give_up "all nodes have the value"
    node_stop "$1" || give_up "it stops"
    node_start "$1"
    wait_for 60 is_checked "$1" || give_up "it has checked its storage"
}

answers=
reads_kept() {
    ask "$n" GET /kv/precious-key
    answers+=" $code"
    [ "$code" = 200 ]
}

restart_checked "$n"
rm "$work/n$n/store/lmdb/damaged.mdb"
flip "$work/n$n/store/lmdb/data.mdb" precious-key
check "a key that is damaged while the node runs comes back" wait_for 60 reads_kept
check "and is never answered with 404" test "${answers/404/}" = "$answers"
check "its file is set aside" is_set_aside

# --- a lost write: the old record has a valid checksum, so only the other nodes can tell ---

has_compared() {
    [ "$(get "${http[$1]}" /node | jq '.digest_check == "ok" and .agreed_index == .applied_index')" = true ]
}

# Offsets of what follows the key: the checksum, the record's header and the value.
records() { grep -obUaF -e "$2" "$1" | cut -d: -f1 | while read -r at; do echo $((at + ${#2})); done; }

file=$work/n$n/store/lmdb/data.mdb
put_settled 1 rotting-key oldest-value || give_up "a write"
restart_checked "$n"
at=$(records "$file" rotting-key | head -n 1)
size=$(($(records "$file" oldest-value | head -n 1) - at))
dd if="$file" of="$work/record" bs=1 skip="$at" count="$size" status=none
put_settled 1 rotting-key middle-value || give_up "a write"
restart_checked "$n"
check "a node says that it has the digest of the others" wait_for 60 has_compared "$n"
for at in $(records "$file" rotting-key); do
    dd if="$work/record" of="$file" bs=1 seek="$at" conv=notrunc status=none
done
wait_for 60 put_settled 1 rotting-key new || give_up "a write"
check "a node that differs is told so by the others" wait_for 60 says "$n" digest.differs
check "and gets their content" settled
check "with which it agrees" wait_for 60 has_compared "$n"
is "no other node gave up its content" 1 "$(grep -l event=digest.differs "$work"/n?.log | wc -l)"

# --- the folder is gone ---

node_stop "$n" || give_up "it stops"
rm -rf "$work/n$n/store"
rm -f "$work/n$n"/snap/*.snap
"$DKVD" --check-recovery "$work/n$n" >"$work/verdict"
check "without storage a start is said to succeed" grep -q 'gets its data from the leader' "$work/verdict"
node_start "$n"
check "a node whose storage is gone comes back" settled
check "and has said why" says "$n" storage.lacks_content

# --- another plugin ---

node_stop "$n" || give_up "it stops"
sed -i 's/^plugin = lmdb/plugin = memory/' "$work/n$n.conf"
node_start "$n"
check "so does one that was given another plugin" settled
is "which it has now" memory "$(field storage "$n")"

# --- one bit in each of its snapshots ---

node_stop "$n" || give_up "it stops"
for file in "$work/n$n"/snap/*.snap; do flip "$file" precious-key; done
node_start "$n"
check "a corrupted snapshot is found" wait_for 60 says "$n" snapshot.damaged
check "and the node has the content of the others" settled
for i in $(seq "$nodes"); do node_kill "$i"; done

# --- a full map ---

rm -rf "$work"/n?
cluster_new 3 lmdb '[cluster]' 'value_max = 1MiB' \
    '[storage "lmdb"]' 'map_size = 4MiB' 'overlay_max = 4MiB' 'commit_bytes = 1MiB'
cluster_start
wait_for 60 all_ready || give_up "three nodes with small maps are ready"
head -c 50000 /dev/zero >"$work/value"
for i in $(seq 2000); do
    put_settled 1 "$i" "@$work/value" || break
done
check "the first refusal names the map, whichever nodes are full" refused 507 disk_full none map_size
names_the_map() {
    local i
    for i in $(seq "$nodes"); do
        ask "$i" PUT /kv/more --data-binary "@$work/value"
        refused 507 disk_full none map_size >/dev/null || return
    done
}
check "so does every node" wait_for 60 names_the_map
ask_settled 1 GET /kv/1
is "reads go on" 200 "$code"
for n in $(seq "$nodes"); do node_stop "$n" >/dev/null; done
cluster_start
wait_for 60 has_leader || give_up "a leader after a restart"
check "after a restart too" wait_for 20 names_the_map
deleted=0
for k in $(seq "$i"); do
    ask_settled 1 DELETE "/kv/$k" # a second try finds nothing
    [[ $code != 204 && $code != 404 ]] || deleted=$((deleted + 1))
done
is "deletions go on" "$i" "$deleted"
writes_again() {
    ask 1 PUT /kv/more --data-binary "@$work/value"
    [ "$code" = 201 ] || [ "$code" = 204 ]
}
check "and make room for values" wait_for 30 writes_again
check "all nodes are equal" settled
finish
