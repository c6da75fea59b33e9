#!/bin/bash
# Idle watches, leases, locks and large lists through etcd's API, on dkv and on etcd, alternately. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/bench/figures.sh
. "$bench_dir/figures.sh"
# shellcheck source=tests/bench/etcd/lib.sh
. "$bench_dir/etcd/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/etcd.sh [OPTION...]

Prints a Markdown table of dkv against etcd. peers.sh has the rates of writes and reads, and
commits.sh compares a node without etcd.listen with an earlier commit.

  --only A,B...  these figures, of those below
  --rounds N     3; the order of dkv and etcd changes with each
  --seconds S    of each measurement of writes (2)
  --warmup S     before it (0.5)
  --watches N    100000, on one stream to the leader; half of keys and half of prefixes
  --leases N     50000, of 10 s
  --contenders "N..."  "2 8 64"; each number gives a row of the figure lock
  --objects N    100000, of 5 kB
  --strict       a missed target is a failure; otherwise only what could not be measured is
  --json FILE    gets the value of each round

Three nodes:
  watch-writes   writes of 64 bytes beside idle watches, against the same cluster without them
  watch-bytes    by how much the leader's anonymous memory grows for each watch
  leases         one client keeps leases alive on a follower for 30 s; after 10 s the leader is killed
  lock           handovers of one lock of v3lock, whose contenders are connected to the leader
One node, which is restarted before each list, so that its peak memory is that of the list:
  stream         RangeStream
  pages500, pages10000
  range          one Range, if the server allows an answer of that size
A watch on the list's connection gets an event every 10 ms meanwhile.

It needs a build (make bench), and the Go of tests/bench/etcd/go.mod. ETCD names another etcd.
TEXT
}

only=watch-writes,watch-bytes,leases,lock,stream,pages500,pages10000,range
rounds=3 seconds=2 warmup=0.5 watches=100000 leases=50000 objects=100000 contenders='2 8 64' strict='' json=''
take_options 'only= rounds= seconds= warmup= watches= leases= objects= contenders= strict json=' "$@"
check_options count watches leases objects
check_options seconds warmup

holder_has_settled() {
    grep -q ready "$work/watches" || ! kill -0 "${lib_tests_pids[0]}" 2>/dev/null
}

# beside_watches COMMAND...: false also if the watches did not last.
beside_watches() {
    local rc=0
    : >"$work/watches"
    "$grpc_client" -watches "$watches" watches "$endpoint" >"$work/watches" &
    lib_tests_pids=($!)
    wait_for 300 holder_has_settled && grep -q ready "$work/watches" && "$@" || rc=1
    kill "${lib_tests_pids[0]}" 2>/dev/null
    wait "${lib_tests_pids[0]}" || rc=1
    lib_tests_pids=()
    return "$rc"
}

note_rate() {
    grpc_load clientv3 put && rates+=("$(jq .per_second <<<"$measured")")
}

# A new cluster slows down as it fills, so the rate without watches is taken before and after.
watch_writes() {
    local rates=()
    note_rate && beside_watches note_rate && note_rate &&
        record "writes beside $watches idle watches, against none" "$store" \
            "$(jq -n "2 * ${rates[1]} / (${rates[0]} + ${rates[2]})")" 'dkv >= 0.95'
}

figure_watch_writes() {
    on_both 3 watch_writes
}

note_growth() {
    growth_kib=$(($(memory_kib RssAnon "$leader_pid") - $1))
}

# No write comes first, because watches would reuse the memory that it has freed.
watch_bytes() {
    local growth_kib
    beside_watches note_growth "$(memory_kib RssAnon "$leader_pid")" &&
        record 'bytes for each idle watch' "$store" $((growth_kib * 1024 / watches)) 'dkv <= 300'
}

figure_watch_bytes() {
    on_both 3 watch_bytes
}

keep_leases() {
    local follower=${endpoints[1]} row="$leases leases through a failover"
    [ "$follower" != "$endpoint" ] || follower=${endpoints[2]}
    measured=$(endpoint=$follower clientv3 leases 30 -leases "$leases" -in-flight 512 -pid "$leader_pid") || return 1
    record_measured "$row: alive" "$store" .alive "dkv >= $leases"
    record_measured "$row: longest time between two renewals, s" "$store" .longest_gap_s
}

figure_leases() {
    on_both 3 keep_leases
}

hand_over() {
    local count
    for count in $contenders; do
        grpc_load clientv3 lock -in-flight "$count" || return 1
        record_measured "v3lock with $count contenders: handovers a second" "$store" .per_second 'ratio >= 2'
    done
}

figure_lock() {
    on_both 3 hand_over
}

# start_filled dkv|etcd: one node with the objects. They are written once, and kept in $work/filled.WHO.
start_filled() {
    if [ ! -d "$work/filled.$1" ]; then
        say "writing $objects objects to $1"
        store_new "$1" 1 && clientv3 fill 1 -keys "$objects" -size 5000 >/dev/null && put_away || return 1
    fi
    mv "$work/filled.$1" "$work/n1" && store_new "$1" 1
}

put_away() {
    [ -n "${pids[1]}" ] || return 1
    if [ "$store" = etcd ]; then
        # etcd ends by the signal, so its exit code says nothing.
        kill "${pids[1]}" && wait "${pids[1]}"
        pids[1]=
    else
        node_stop 1
    fi >/dev/null 2>&1
    mv "$work/n1" "$work/filled.$store"
}

# list_once NAME OPTION...
list_once() {
    local row="list of $objects objects, $1"
    measured=$(clientv3 list 1 -keys "$objects" -size 5000 -pid "$leader_pid" "${@:2}")
    case $? in
    0) ;;
    3) footnote "$store refuses $objects objects in $1." && return 0 ;;
    *) return 1 ;;
    esac
    record_measured "$row: seconds" "$store" .seconds 'ratio <= 1'
    record_measured "$row: peak anonymous MiB" "$store" .anonymous_mib 'ratio <= 0.5'
    record_measured "$row: peak resident MiB, with the mapped database" "$store" .resident_mib
    record_measured "$row: longest delay of an event, ms" "$store" .max_ms
}

lists() {
    local who
    for who in $(in_turn dkv etcd); do
        if start_filled "$who"; then
            list_once "$@" || trouble "$figure on $who"
            put_away
        else
            trouble "$figure: $who starts with the objects"
        fi
        cluster_remove
    done
}

figure_stream() { lists RangeStream -stream; }
figure_pages500() { lists 'pages of 500' -page 500; }
figure_pages10000() { lists 'pages of 10,000' -page 10000; }
figure_range() { lists 'one Range'; }

choose_figures "$only"
need_tool jq curl
grpc_tools
[ -n "$grpc_client" ] || { echo "${footnotes[0]}" >&2 && exit 1; }
make_work
run_rounds
report
