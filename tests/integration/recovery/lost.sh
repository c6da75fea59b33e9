#!/bin/bash
# A node comes back without something that it had acknowledged: with an older copy of its data
# directory, with one flipped bit, or without a file of its log. It finds out, gets everything again, and
# until then no leader is elected that lacks a write.
#
# stages: gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
ask_plainly=1
need_tool curl jq

told() { # told NODE EVENT: how often its log has it
    grep -c "event=$2" "$work/n$1.log"
}

has_told_more() { # has_told_more NODE EVENT COUNT
    [ "$(told "$1" "$2")" -gt "$3" ]
}

state_in_cluster() {
    get "${http[lead]}" /cluster | jq -r ".members[] | select(.name == \"n$1\") | .state"
}

is_whole() {
    [ "$(state_in_cluster "$1")" = ok ] && [ "$(field recovering "$1")" != true ]
}

same() { # same NAME
    if wait_for 30 all_ready && wait_for 30 states_equal; then
        ok "$1: the same state on all nodes"
    else
        give_up "$1: the same state on all nodes"
    fi
}

roles() { # which node leads, and two that do not
    wait_for 30 has_leader || give_up "somebody leads"
    lead=$(leader)
    other=$((lead % 3 + 1))
    third=$((other % 3 + 1))
}

# follows NODE: somebody else leads, if need be after a hand-over.
follows() {
    until wait_for 30 has_leader && lead=$(leader) && [ "$lead" != "$1" ]; do
        node_stop "$1" || give_up "n$1 hands over"
        node_start "$1"
        wait_for 30 all_ready || give_up "n$1 is back"
    done
    third=$((6 - lead - $1))
}

for storage in lmdb memory; do
    rm -rf "$work"/n[123] "$work"/*.log
    cluster_new 3 "$storage"
    cluster_start
    wait_for 30 all_ready || give_up "three nodes with $storage form a cluster"
    roles
    put_settled "$lead" first x || give_up "a write"
    wait_for 20 states_equal || give_up "all have it"
    node_stop "$other" || give_up "a node stops"
    cp -a "$work/n$other" "$work/copy"
    node_start "$other"
    wait_for 30 all_ready || give_up "the node is back"
    follows "$other"
    for i in $(seq 20); do put_settled "$lead" "later$i" x || give_up "write $i"; done
    wait_for 20 states_equal || give_up "all have them"
    follows "$other"
    node_kill "$other"
    rm -rf "$work/n$other"
    mv "$work/copy" "$work/n$other"
    node_start "$other"
    check "$storage: an older copy is found out" wait_for 30 has_told_more "$other" raft.recovering 0
    check "$storage: and gets everything again" wait_for 30 has_told_more "$other" raft.recovered 0
    check "$storage: /cluster and /node say that it is over" wait_for 30 is_whole "$other"
    same "$storage, an older copy put back"

    node_kill "$lead"
    check "$storage: without the leader the two others go on" put_settled "$other" more x
    check "$storage: with every write" is_stored "$third" later20 x
    node_kill "$other"
    node_kill "$third"
done

# --- one flipped bit in the newest record, before anything says that it was durable ---

newest() { # the segment with the newest "needle", and its offset
    local file offset
    for file in "$work/n$other"/wal/*.seg; do
        offset=$(grep -abo needle "$file" | tail -n 1 | cut -d: -f1)
        [ -z "$offset" ] || echo "$file $offset"
    done | tail -n 1
}

has_twenty() {
    [ "$(get "${http[other]}" '/kv/w20?consistency=stale')" = needle ]
}

# A stream of writes, and the node is killed in the middle of it. At times a later write has already
# marked the newest record as durable, or the kill came late: then the start finds damage, which
# is repaired, and there is another try.
lose_newest() {
    local file offset writer before
    before=$(told "$other" raft.recovering)
    curl -s --retry 5 -o /dev/null -X PUT -d needle "http://${http[$lead]}/kv/w[1-100000]" &
    writer=$!
    lib_tests_pids+=("$writer")
    wait_for 10 has_twenty || give_up "the writes come"
    node_kill "$other"
    kill "$writer" 2>/dev/null
    wait "$writer" 2>/dev/null
    read -r file offset <<<"$(newest)"
    [ -n "$offset" ] || return 1
    printf 'N' | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
    node_start "$other"
    wait_for 20 is_ready "$other" || give_up "the node starts"
    has_told_more "$other" raft.recovering "$before" && return 0
    if ! kill -0 "${pids[$other]}" 2>/dev/null; then
        wait "${pids[$other]}"
        is "a node that refuses its log says so by its exit code" 70 $?
        pids[other]=
        printf 'n' | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
        node_start "$other"
    fi
    wait_for 30 all_ready || give_up "the node is back for another try"
    return 1
}

rm -rf "$work"/n[123] "$work"/*.log
cluster_new 3 lmdb
cluster_start
wait_for 30 all_ready || give_up "three nodes form a cluster"
roles
for try in $(seq 20); do
    ! lose_newest || break
done
note "one flipped bit was taken for a torn end at try $try"
if [ "$(told "$other" raft.recovering)" -gt 0 ]; then
    check "a node without its newest entry gets it again" wait_for 30 has_told_more "$other" raft.recovered 0
    same "one flipped bit"
else
    note "no kill came before the mark of the newest record: test_lost.c has that case"
fi

# --- one node is down, the log of another is damaged, and the third is behind ---

for i in 1 2 3; do node_kill "$i"; done
rm -rf "$work"/n[123] "$work"/*.log
cluster_new 3 memory
cluster_start
wait_for 30 all_ready || give_up "three nodes form a cluster"
node_kill 3
for value in before needle after; do put_settled 1 "key-${value:0:1}" "$value" || give_up "a write"; done
node_kill 1
node_stop 2 || give_up "a node stops"
other=2
read -r file offset <<<"$(newest)"
printf 'N' | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
check "--check-recovery names the damage" grep -q '^corrupted .* gets them from the other nodes' \
    <<<"$("$DKVD" --check-recovery "$work/n2")"
node_start 2
node_start 3
check "a node with a damaged entry starts, and says what it waits for" wait_for 30 has_told_more 2 wal.waits_for_copy 0
is "/node counts it" 1 "$(field damaged_entries 2)"
is "the node that is behind does not serve without it" 503 "$(status_of "http://${http[3]}/readyz")"
node_start 1
check "it is repaired when the intact copy is back" wait_for 30 has_told_more 2 wal.repaired 0
same "a damaged entry"
is "nothing is lost" needle "$(get "${http[3]}" '/kv/key-n?consistency=stale')"

for lost in vote:vote_lost base:cut; do
    node_kill 2
    rm "$work/n2/wal/${lost%:*}"
    node_start 2
    check "without wal/${lost%:*} a node starts, and says so" wait_for 30 has_told_more 2 "wal.${lost#*:}" 0
    same "wal/${lost%:*} lost"
done
finish
