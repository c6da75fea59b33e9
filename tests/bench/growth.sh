#!/bin/bash
# How one node's costs grow with keys, data and connections. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/bench/figures.sh
. "$bench_dir/figures.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/growth.sh [OPTION...]

Measures one node on lmdb through the REST API, and prints a Markdown table that compares it with
a smaller one in the same run. Keys are chosen at random, so writes replace stored values.

  --only A,B...  these figures, of those below
  --rounds N     1
  --seconds S    of each measurement (10)
  --strict       a missed target is a failure
  --json FILE    gets the value of each round

  million      a million keys of 100 bytes in random order: bytes written, and the start after kill -9
  keys         10 million keys against a million; needs 5 GB of disk
  data         1 GB and 10 GB in values of 5 kB, against an empty node; needs 25 GB of disk
  connections  10,000 connections against 100; needs 16,384 open files

It needs a build of this tree for the load generator (make check TESTS=). TEST_TMP names another
disk than that of /var/tmp.
TEXT
}

only=million,keys,data,connections rounds=1 seconds=10 strict='' json=''
take_options 'only= rounds= seconds= strict json=' "$@"

node_new() {
    cluster_new 1 lmdb '# segment_size has its default' '[http]' 'request_timeout = 120s' "$@" &&
        cluster_start && wait_for 60 all_ready
}

# load OPTION...: prints JSON with the number of requests, and fails if one of them has.
load() {
    "$LOAD" --json --warmup 0 --timeout 120000 "$@" "${http[1]}" |
        jq -ce 'if .failed > 0 then error("requests failed: \(.errors)")
            elif .per_second == 0 then error("no request completed in \(.seconds) s")
            else .requests = .per_second * .seconds end'
}

# fill KEYS VALUE-BYTES: writes each key once, in random order.
fill() {
    say "writing $1 keys"
    load --keys "$1" --value-size "$2" --prefill -c 256 -p 0 -d 0.1 >/dev/null
}

# rates WHO LABEL TARGET OPTION...: reads come first, while the data is as the fill has left it.
rates() {
    with_usage load -d "$seconds" -p 0 "${@:4}" &&
        record_measured "$2: reads, a second" "$1" .per_second &&
        record_measured "$2: CPU for a read, µs" "$1" .cpu_us &&
        write_rates "$@"
}

write_rates() {
    with_usage load -d "$seconds" "${@:4}" &&
        record_measured "$2: writes, a second" "$1" .per_second "$3" &&
        record_measured "$2: CPU for a write, µs" "$1" .cpu_us &&
        record_measured "$2: disk bytes for a write" "$1" .disk_bytes
}

# restart WHO LABEL [TARGET]
restart() {
    local began
    node_kill 1
    began=$EPOCHREALTIME
    node_start 1
    wait_for 600 all_ready &&
        record "$2: ready after kill -9, s" "$1" "$(jq -n "$EPOCHREALTIME - $began")" "${3:-}"
}

written_mb() {
    cluster_usage | awk '{ print $2 / 1e6 }'
}

# The second node is killed at once, when its replay is longest.
million() {
    local label='a million random keys of 100 bytes'
    node_new && fill 1000000 100 && wait_for 60 is_committed &&
        record "$label: MB written" dkv "$(written_mb)" 'dkv <= 1200' &&
        cluster_remove && node_new && fill 1000000 100 && restart dkv "$label" 'dkv <= 2'
}

# The last commit of a bulk load begins within eight seconds.
is_committed() {
    local before
    before=$(written_mb)
    sleep 10
    [ "$(written_mb)" = "$before" ]
}

# keys WHO COUNT
keys() {
    local label='10 million keys'
    node_new && fill "$2" 100 && rates "$1" "$label" '' --keys "$2" --value-size 100 &&
        record "$label: anonymous MiB" "$1" "$(($(memory_kib RssAnon "${pids[1]}") / 1024))" &&
        restart "$1" "$label"
}

# data GIGABYTES: the empty node gets the same requests.
data() {
    local count=$(($1 * 200000)) label="$1 GB" target='' who
    [ "$1" != 10 ] || target='ratio >= 0.5'
    for who in $(in_turn empty dkv); do
        node_new && { [ "$who" = empty ] || fill "$count" 5000; } &&
            write_rates "$who" "$label" "$target" --keys "$count" --value-size 5000 &&
            restart "$who" "$label" && cluster_remove || return 1
    done
}

# connections WHO COUNT
connections() {
    node_new 'max_connections = 11000' 'max_requests_in_flight = 11000' && fill 10000 64 &&
        rates "$1" '10,000 connections' '' --keys 10000 -c "$2"
}

attempt() {
    "$@" || trouble "$*"
    cluster_remove
}

figure_million() {
    attempt million
}

figure_keys() {
    peer_name='a million keys'
    attempt keys small 1000000
    attempt keys dkv 10000000
}

figure_data() {
    peer_name='an empty node'
    attempt data 1
    attempt data 10
}

figure_connections() {
    peer_name='100 connections'
    ulimit -n 16384 || trouble 'the limit of open files'
    attempt connections small 100
    attempt connections dkv 10000
}

choose_figures "$only"
need_tool jq
make_work
run_rounds
report
