#!/bin/bash
# Transactions, leases, watches and idempotent writes on three nodes. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/features.sh [OPTION...] [PART...]

Each part starts three new nodes. Without a PART, all run.

  writes    transactions of one key, writes with Idempotency-Key and with ttl, against plain writes
  idle      writes beside 10,000 idle watches on the leader, against writes without them
  latency   from the start of a write to its event on a follower, against a lone write
  fanout    one change for 3,000 watchers on a follower
  leases    leases that end within 20 s, while the leader is killed
  retries   writes with Idempotency-Key that are repeated across leader kills
  memory    an idle node, and the history window under large writes with stalled watchers

  --rounds N        for writes and idle (5)
  --seconds S       for each measurement of a rate (2)
  --storage PLUGIN  lmdb
  --leases N        1000000
  --grant-time S    from the first grant to the first end of a lease (60)
  --kills N         200

It needs a build with the test programs (make check TESTS=). commits.sh compares plain writes and
reads with earlier commits.
TEXT
}

rounds=5 seconds=2 storage=lmdb leases=1000000 grant_time=60 kills=200
take_options 'rounds= seconds= storage= leases= grant-time= kills= ...' "$@"
[ "${#words[@]}" -gt 0 ] || words=(writes idle latency fanout leases retries memory)
need_tool curl jq
features=$lib_builddir/tests/bench/features/features
[ -x "$features" ] || give_up "no $features: make check TESTS="
ulimit -n 20000 || give_up "20,000 open files are allowed"
make_work
root=$work

start_cluster() {
    work=$root/cluster
    mkdir -m 700 "$work"
    cluster_new 3 "$storage" '[wal]' 'segment_size = 64MiB' '[http]' 'max_connections = 16384' "$@"
    cluster_start
    wait_for 60 all_ready || give_up "three nodes are ready"
    lead=$(leader) || give_up "a node leads"
}

end_cluster() {
    local i
    for i in 1 2 3; do [ -z "${pids[i]}" ] || node_kill "$i"; done
    rm -rf "$work"
    work=$root
}

# client NAME COUNT: replaces the shell, so call it in a subshell.
client() {
    exec "$features" "$1" "$2" "$grant_time" "${pids[lead]}" \
        "${http[lead]}" "${http[lead % 3 + 1]}" "${http[(lead + 1) % 3 + 1]}"
}

# rate OPTION...: writes each second.
rate() {
    "$LOAD" --json -d "$seconds" --warmup 0.5 --keys 10000 --leader "$@" "${http[@]}" |
        jq -e 'if .failed > 0 then error("requests failed: \(.errors)") else .per_second end'
}

# report TEXT FILE BASE-FILE: the median of the ratios within a round.
report() {
    paste "$2" "$3" | awk '{ print $1 / $2 }' >"$root/ratios"
    printf '%-42s %6.0f/s against %6.0f/s, ratio %.3f (%s)\n' "$1" "$(median "$2")" "$(median "$3")" \
        "$(median "$root/ratios")" "$(sort -g "$root/ratios" | xargs printf '%.2f ' | xargs)"
}

# Receipts and leases stay in the storage, so each kind gets a new cluster.
part_writes() {
    local kinds=(plain txn idempotent ttl) round k kind
    for ((round = 0; round < rounds; round++)); do
        for k in 0 1 2 3; do
            kind=${kinds[(round + k) % 4]}
            start_cluster
            rate --prefill --write "$kind" >>"$root/$kind" || give_up "writes of the kind $kind are measured"
            end_cluster
        done
    done
    report 'a transaction of one key' "$root/txn" "$root/plain"
    report 'a write with Idempotency-Key' "$root/idempotent" "$root/plain"
    report 'a write with ttl' "$root/ttl" "$root/plain"
}

rate_beside_watches() {
    local watcher
    : >"$root/idle.log"
    client idle 10000 >"$root/idle.json" 2>"$root/idle.log" &
    watcher=$!
    lib_tests_pids+=("$watcher")
    wait_for 60 grep -q -x ready "$root/idle.log" || give_up "10,000 watches are opened"
    rate >>"$root/watched" || give_up "writes beside watches are measured"
    kill "$watcher" && wait "$watcher"
    unset 'lib_tests_pids[-1]'
    [ "$(jq .open "$root/idle.json")" = 10000 ] || give_up "all watches stay open"
    wait_for 60 has_metric dkv_watchers 0 || give_up "the watches end"
}

metric() { get "${http[lead]}" /metrics | awk -v name="$1" '$1 == name { printf "%.0f\n", $2 }'; }
has_metric() { [ "$(metric "$1")" = "$2" ]; }

part_idle() {
    local round
    start_cluster
    rate --prefill >/dev/null
    for ((round = 0; round < rounds; round++)); do
        ((round % 2 == 0)) || rate_beside_watches
        rate >>"$root/unwatched" || give_up "writes are measured"
        ((round % 2 == 1)) || rate_beside_watches
    done
    report 'writes beside 10,000 idle watches' "$root/watched" "$root/unwatched"
    end_cluster
}

part_latency() {
    start_cluster
    (client latency 5000) | jq -r '"event on a follower, p99 \(.event_p99_ms) ms; lone write \(.write_p99_ms) ms;" +
        " ratio \(.event_p99_ms / .write_p99_ms * 100 | round / 100)"' || give_up "the latency is measured"
    end_cluster
}

part_fanout() {
    start_cluster
    (client fanout 3000) | jq -r '"one change for 3,000 watchers: median \(.median_ms) ms, at most \(.max_ms) ms"' ||
        give_up "the delivery is measured"
    end_cluster
}

part_leases() {
    start_cluster
    (client leases "$leases") | jq -r '"\(.leases) leases, granted in \(.granted_in_s) s: \(.early) early," +
        " \(.least_late_s) to \(.most_late_s) s late"' || give_up "the leases end"
    end_cluster
}

part_retries() {
    local writer k
    start_cluster
    client retries 1 >"$root/retries.json" &
    writer=$!
    lib_tests_pids+=("$writer")
    for ((k = 0; k < kills; k++)); do
        lead=$(leader) || give_up "a node leads"
        node_kill "$lead"
        node_start "$lead"
        wait_for 60 all_ready || give_up "the killed leader returns"
    done
    kill "$writer"
    wait "$writer" || give_up "the writes are verified"
    unset 'lib_tests_pids[-1]'
    jq -r --arg kills "$kills" '"\(.writes) writes across \($kills) leader kills, \(.unknown_outcomes) unknown" +
        " outcomes: \(.doubled) doubled, \(.lost) lost"' "$root/retries.json"
    end_cluster
}

mebibytes() { awk -v name="$1:" '$1 == name { printf "%.1f\n", $2 / 1024 }' "/proc/${pids[$2]}/status"; }

# The same load runs with the smallest window too, which shows what the rest of the node takes.
part_memory() {
    local size i fd stalled load
    work=$root/cluster
    mkdir -m 700 "$work"
    cluster_new 3 "$storage" '[wal]' 'segment_size = 64MiB'
    cluster_start
    wait_for 60 all_ready || give_up "three nodes are ready"
    echo "idle nodes, resident MiB: $(for i in 1 2 3; do mebibytes VmRSS "$i"; done | xargs)"
    end_cluster
    for size in 1MiB 64MiB; do
        start_cluster '[history]' "max_size = $size"
        stalled=()
        for ((i = 0; i < 20; i++)); do
            exec {fd}<>"/dev/tcp/${http[lead]/://}"
            printf 'GET /watch?prefix= HTTP/1.1\r\nHost: localhost\r\n\r\n' >&"$fd"
            stalled+=("$fd")
        done
        : >"$root/anonymous" && : >"$root/window"
        seconds=8 rate --keys 1000 --value-size 10000 -c 16 >"$root/large" &
        load=$!
        while kill -0 "$load" 2>/dev/null; do
            mebibytes RssAnon "$lead" >>"$root/anonymous"
            metric dkv_history_size_bytes >>"$root/window"
            nap 0.2
        done
        wait "$load" || give_up "large values are written"
        printf 'history.max_size = %s, %.0f MB written: window at most %.1f MiB, anonymous memory at most %s MiB\n' \
            "$size" "$(jq '. * 8.5 / 100' "$root/large")" "$(jq -s 'max / 1048576' "$root/window")" \
            "$(jq -s max "$root/anonymous")"
        for fd in "${stalled[@]}"; do exec {fd}>&-; done
        end_cluster
    done
}

for part in "${words[@]}"; do
    [ "$(type -t "part_$part")" = function ] || { usage >&2 && exit 64; }
done
for part in "${words[@]}"; do "part_$part"; done
