#!/bin/bash
# The daemon with every thread it can have: two workers, and a thread that applies. A mixed load on
# all nodes, logs that are cut all the time, a leader that is killed and comes back behind the cut.
# What this must show shows under the thread sanitizer.
#
# stages: full:gcc full:asan tsan
# order: first
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq
need_built "$LOAD"

# mixed NAME SECONDS SERVER...
mixed() {
    local name=$1
    shift
    check "$name: writes and reads are answered" wait_for 120 mixed_once "$@"
}
# Once more where a busy machine let the cluster look for a new leader.
mixed_once() { # SECONDS SERVER...
    local seconds=$1 out
    shift
    out=$("$LOAD" --json -c 16 -d "$seconds" --warmup 0 -p 50 --keys 2000 "$@" 2>"$work/load.log")
    jq -e '.put.count > 0 and .get.count > 0 and (.errors | del(.missing)) == {}' <<<"$out" >"$work/answered" && return
    note "load: $(jq -c .errors <<<"$out") $(tail -n 1 "$work/load.log")"
    return 1
}

# While it is written: what a node says of its state is of one moment, so equal indexes have equal
# digests, whichever node was asked and whenever.
one_moment() { # one_moment NAME SERVER...
    local name=$1 url=() i load
    shift
    for i in "$@"; do url+=("http://$i/node"); done
    "$LOAD" -c 8 -d 600 -p 100 --keys 2000 "$@" >/dev/null 2>&1 &
    load=$!
    lib_tests_pids+=("$load")
    : >"$work/moments"
    many_moments() {
        for _ in $(seq 10); do
            curl -s -m 30 "${url[@]}" | jq -r 'select(.digest != null) | "\(.applied_index) \(.digest)"'
        done >>"$work/moments"
        sort -u -o "$work/moments" "$work/moments"
        [ "$(wc -l <"$work/moments")" -ge 50 ]
    }
    wait_for 120 many_moments
    kill "$load"
    wait "$load" 2>/dev/null
    is "$name: an index has one digest, under load" "" "$(cut -d' ' -f1 "$work/moments" | uniq -d | head -n 1)"
    check "$name: and many were seen: $(wc -l <"$work/moments")" test "$(wc -l <"$work/moments")" -ge 50
}

# However slow the machine: more is written until the logs of all others begin after what the node has.
leave_behind() { # leave_behind INDEX SERVER
    mixed_once 2 "$2" && logs_begin_after "$1"
}

with() { # with STORAGE
    local old had i
    cluster_new 3 "$1" '[threads]' 'workers = 2' 'apply = on' '[cluster]' 'value_max = 16KiB' \
        '[wal]' 'segment_size = 128KiB' '[snapshot]' 'log_size = 256KiB' 'keep_size = 16KiB' \
        'catch_up_size = 64KiB'
    cluster_start
    wait_for 30 all_ready || give_up "$1: a cluster"
    mixed "$1: all nodes" 2 "${http[@]:1:3}"
    one_moment "$1" "${http[@]:1:3}"
    is "$1: a page is full" 1000 "$(get "${http[1]}" '/kv/?limit=1000&keys=1' | jq '.keys | length')"
    old=$(leader) || give_up "$1: a node leads"
    had=$(field applied_index "$old")
    node_kill "$old"
    check "$1: without the old leader writes go on, and the logs are cut" wait_for 120 \
        leave_behind $((had + 1)) "${http[old % 3 + 1]}"
    node_start "$old"
    if ! wait_for 30 all_ready || ! wait_for 30 states_equal; then give_up "$1: all nodes equal"; fi
    ok "$1: all nodes equal, the old leader too, at index ${same_state% *}"
    check "$1: it got a snapshot" wait_for 10 logged "$old" snapshot.installed
    for i in 1 2 3; do check "$1: n$i stops in order" node_stop "$i"; done
    rm -rf "$work"/n[123]
}

# Each worker has files of its own; what clients may open leaves the log enough to go on.
few_files() {
    local load most=0 open
    # With core_dumps the user that runs a node may see in /proc which files it has open.
    cluster_new 1 lmdb '[threads]' 'workers = 16' '[wal]' 'segment_size = 2MiB' '[cluster]' 'value_max = 512KiB' \
        '[snapshot]' 'log_size = 2MiB' 'keep_size = 0' '[node]' 'core_dumps = yes'
    ulimit -n 300
    cluster_start
    wait_for 30 all_ready || give_up "few files: a node"
    "$LOAD" -c 250 -d 600 -p 100 --value-size 65536 --keys 100 "${http[1]}" >/dev/null 2>&1 &
    load=$!
    lib_tests_pids+=("$load")
    clients_come() {
        open=$(find "/proc/${pids[1]}/fd" -mindepth 1 2>/dev/null | wc -l)
        [ "$open" -le "$most" ] || most=$open
        [ "$most" -gt 180 ]
    }
    wait_for 120 clients_come
    for _ in $(seq 20); do # the log goes on to its next segments meanwhile
        clients_come
        sleep 0.1
    done
    kill "$load"
    wait "$load" 2>/dev/null
    note "$most files of 300 were open"
    check "few files: clients came" test "$most" -gt 180
    check "few files: and left some over" test "$most" -lt 290
    check "few files: the node goes on" node_stop 1
}

# Lists of storage in memory are made on the raft thread, a page takes a millisecond, and there are always a
# hundred of them. A write waits for a few of them and the disk, not for all.
beside_lists() {
    cluster_new 1 memory
    cluster_start
    wait_for 30 all_ready || give_up "lists: a node"
    "$LOAD" -d 1 --warmup 0 -p 0 --keys 5000 --prefill "${http[1]}" >/dev/null 2>&1
    is "lists: a page is full" 1000 "$(get "${http[1]}" '/kv/?limit=1000&keys=1' | jq '.keys | length')"
    # On a busy machine one try says little.
    check "lists: writes are answered meanwhile" \
        eval 'writes_overtake_lists || writes_overtake_lists || writes_overtake_lists'
    check "and the node stops" node_stop 1
    rm -rf "$work/n1"
}
median() { jq "$1.latency_us.p50 / 1000 | round" "$work/$2"; }
writes_overtake_lists() {
    local lists
    "$LOAD" --json --dialect fixed --path '/kv/?limit=1000' --warmup 0 -p 0 -c 100 -d 600 "${http[1]}" >"$work/lists" 2>/dev/null &
    lists=$!
    lib_tests_pids+=("$lists")
    sleep 1 # for the lists to be under way; where they are late the writes are just quicker
    "$LOAD" --json --lone -d 3 --warmup 0 "${http[1]}" >"$work/writes" 2>/dev/null
    kill "$lists"
    wait "$lists"
    note "a write takes $(median .put writes) ms, beside lists of which each waits for the others, $(median .get lists) ms"
    [ "$(median .put writes)" -lt "$(median .get lists)" ]
}

with lmdb
with memory
beside_lists
few_files
finish
