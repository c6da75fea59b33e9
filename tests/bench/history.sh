#!/bin/bash
# What the history on disk costs, and how fast it is read. See --help.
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
usage: tests/bench/history.sh [OPTION...]

Prints a Markdown table for three nodes on lmdb, through clientv3, with values that do not compress.
Before it is measured, dkv's history is filled to its limit with overwrites.

  --only A,B     cost: writes, reads of the present, memory and a start, against disk_size = 0
                 past: old gets, old pages and resumed watches, against etcd
  --rounds N     1; the order of the two sides changes with each
  --seconds S    of each measurement (60)
  --warmup S     before it (1)
  --size N       history.disk_size in MiB (2048); the disk needs about eight times that free
  --filler N     bytes of the values that fill it (64); larger ones take less time
  --keys N       10000
  --back N       revisions between the old reads and the present (1000000)
  --watches N    10000, of one key each; they resume a tenth as far back
  --strict       a missed target is a failure; otherwise only what could not be measured is
  --json FILE    gets the value of each round

It needs a build (make bench), and the Go of tests/bench/etcd/go.mod. ETCD names another etcd.
TEXT
}

only=cost,past rounds=1 seconds=60 warmup=1 size=2048 filler=64 keys=10000 back=1000000 watches=10000
strict='' json=''
take_options 'only= rounds= seconds= warmup= size= filler= keys= back= watches= strict json=' "$@"
check_options count size filler keys back watches
check_options seconds warmup
declare -A anonymous_kib start_ms

# A change takes more than 50 bytes beside its value. Both sides get the same writes.
fill_history() {
    local batch=$((filler > 5000 ? 1 : 100))
    say "writing $size MiB of changes"
    clientv3 churn 3600 -keys "$keys" -size "$filler" -batch "$batch" -in-flight 16 \
        -revisions $(((size << 20) * 21 / 20 / (filler + 50) / batch)) >/dev/null &&
        clientv3 fill 1 -keys "$keys" >/dev/null
}

is_history_full() {
    local mib
    mib=$(du -sm "$work/n1/history" | cut -f 1)
    [ "$mib" -ge $((size * 8 / 10)) ] || { say "the history has only $mib of $size MiB" && return 1; }
}

# rate ROW WHO TARGET COMMAND [OPTION...]
rate() {
    grpc_load clientv3 "$4" -keys "$keys" "${@:5}" || return 1
    record_measured "$1, a second" "$2" .per_second "ratio >= $3"
    record_measured "$1, µs of CPU each" "$2" .cpu_us
}

# --- cost ---

# A list at the oldest revision opens every file.
read_oldest() {
    local oldest
    oldest=$(get "${http[$1]}" '/kv/?revision=1' | jq '.oldest_revision // 1')
    get "${http[$1]}" "/kv/?limit=1&revision=$oldest" | jq -e .items >/dev/null
}

time_start() {
    local node=1 since
    [ "${endpoints[1]}" != "$endpoint" ] || node=2
    node_stop "$node" || return 1
    since=${EPOCHREALTIME/[.,]/}
    node_start "$node"
    until is_ready "$node"; do kill -0 "${pids[node]}" && sleep 0.01 || return 1; done
    start_ms[$1]=$(((${EPOCHREALTIME/[.,]/} - since) / 1000))
}

costs() {
    fill_history && { [ "$1" != dkv ] || is_history_full; } &&
        rate 'overwrites of 64 bytes' "$1" 0.9 put &&
        rate 'reads of the present' "$1" 0.98 get &&
        read_oldest 1 && read_oldest 2 && read_oldest 3 || return 1
    anonymous_kib[$1]=$(memory_kib RssAnon "${pids[@]:1:3}")
    rate 'lone writes' "$1" 0.98 put -in-flight 1 && time_start "$1" &&
        clientv3 fill 1 -keys "$keys" -size 5000 >/dev/null &&
        rate 'overwrites of 5 kB' "$1" 0.8 put -size 5000
}

figure_cost() {
    local who mib peer_name='disk_size = 0'
    start_ms=()
    for who in $(in_turn dkv window); do
        if [ "$who" = dkv ]; then mib=$size; else mib=0; fi
        if ! store_new dkv 3 '[history]' "disk_size = ${mib}MiB" || ! costs "$who"; then
            trouble "cost with disk_size = ${mib}MiB"
        fi
        cluster_remove
    done
    [ "${#start_ms[@]}" = 2 ] || return 0
    record "$size MiB of history: more anonymous memory, MiB" dkv \
        $(((anonymous_kib[dkv] - anonymous_kib[window]) / 1024)) 'dkv <= 64'
    record "$size MiB of history: more time for a start, ms" dkv \
        $((start_ms[dkv] - start_ms[window])) 'dkv <= 500'
}

# --- past ---

resume_watches() {
    with_usage clientv3 resume 1 -watches "$watches" -revisions $((back / 10)) &&
        record_measured "$watches watches resumed $((back / 10)) revisions back$1, s of CPU" "$store" \
            '.cpu_us / 1e6' 'ratio <= 1'
}

restart_store() {
    local i
    # etcd ends by the signal, so its exit code says nothing.
    for i in 1 2 3; do node_stop "$i" >/dev/null 2>&1; done
    store_start
}

old_reads() {
    local revision
    if [ "$store" = dkv ]; then
        fill_history && is_history_full || return 1
    fi
    say "writing $back revisions to $store"
    clientv3 fill 1 -keys "$keys" >/dev/null &&
        revision=$(clientv3 churn 3600 -keys "$keys" -revisions "$back" -in-flight 512 | jq .revision) &&
        rate "gets $back revisions back" "$store" 0.5 get-past -revision "$revision" &&
        rate "pages of 500, $back revisions back" "$store" 0.5 page-past -revision "$revision" \
            -page 500 -in-flight 1 &&
        resume_watches '' && restart_store && resume_watches ', after a restart'
}

figure_past() {
    local dkv_lines=('[history]' "disk_size = ${size}MiB")
    on_both 3 old_reads
}

choose_figures "$only"
need_tool jq curl
grpc_tools
[ -n "$grpc_client" ] || { echo "${footnotes[0]}" >&2 && exit 1; }
make_work
run_rounds
report
