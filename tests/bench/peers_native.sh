# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# The figures of peers.sh that need no etcd: Redis, fdatasync, and failover.

# http_load ARGUMENT...: leaves the JSON in $measured; false if a request failed.
http_load() {
    measured=$("$LOAD" --json --keys "$keys" --key-size 16 --value-size 64 --seed "$round" -d "$seconds" \
        --warmup "$warmup" "$@") && jq -e '.failed == 0' <<<"$measured" >/dev/null && return 0
    say "requests failed: $(jq -c .errors <<<"$measured")"
    return 1
}

# dkv_single STORAGE ARGUMENT...
dkv_single() {
    local rc=0
    cluster_new 1 "$1" '# segment_size has its default'
    cluster_start
    if ! wait_for 20 all_ready || ! http_load "${@:2}" --prefill "${http[1]}"; then
        trouble "$figure on dkv"
        rc=1
    fi
    cluster_remove
    return "$rc"
}

redis_answers() {
    ! port_is_free "$1"
}

redis_name() {
    echo "Redis $("$REDIS_SERVER" --version | sed 's/.* v=\([^ ]*\).*/\1/')"
}

# on_redis FUNCTION [OPTION...]: the function gets the port of a new Redis with these options.
on_redis() {
    local port pid
    port=$(free_ports 1)
    mkdir -p "$work/redis"
    (cd "$work/redis" && exec "$REDIS_SERVER" --port "$port" --bind 127.0.0.1 "${@:2}") \
        >"$work/redis.log" 2>&1 </dev/null &
    pid=$!
    lib_tests_pids=("$pid")
    wait_for 10 redis_answers "$port" && "$1" "$port"
    kill "$pid" 2>/dev/null
    wait "$pid" 2>/dev/null
    lib_tests_pids=()
    rm -rf "${work:?}/redis"
}

redis_gets() {
    local benchmark=("$REDIS_BENCHMARK" -h 127.0.0.1 -p "$1" -c 64 -d 64 -r "$keys")
    "${benchmark[@]}" -n $((10 * keys)) -t set -q >/dev/null 2>&1
    "${benchmark[@]}" -n "$(jq -n "$seconds * 80000 | ceil")" -t get --csv 2>/dev/null |
        awk -F '"' '$2 == "GET" {print $4}'
}

figure_redis() {
    local row='REST, reads of one node on memory, a second' who peer_name
    peer_name="$(redis_name), GET"
    for who in $(in_turn dkv redis); do
        if [ "$who" = redis ]; then
            on_redis redis_gets >"$work/redis.rate"
            record "$row" redis "$(<"$work/redis.rate")" 'ratio >= 0.9'
        elif dkv_single memory --put 0 -c 64; then
            record_measured "$row" dkv .get.per_second 'ratio >= 0.9'
        fi
    done
}

figure_fdatasync() {
    local row='REST, one write at a time on one node: p50, µs' peer_name=fdatasync
    record "$row" fdatasync "$("$LOAD" --fsync "$work" -d 1 --json | jq -r .fdatasync_us.p50)" 'ratio <= 2'
    dkv_single lmdb --lone && record_measured "$row" dkv .put.latency_us.p50 'ratio <= 2'
}

# Prints the milliseconds until the first write.
kill_leader() {
    local old others=() i
    wait_for 20 all_ready && old=$(leader) || return 1
    for i in 1 2 3; do
        [ "$i" = "$old" ] || others+=("${http[i]}")
    done
    "$LOAD" --failover "${pids[old]}" --json "${http[old]}" "${others[@]}" | jq -en 'input.failover_ms' || return 1
    node_kill "$old"
    node_start "$old"
}

# The kills are its repetitions, so it runs in the last round only.
figure_failover() {
    local n row="from the leader's death to the first write, $kills kills"
    [ "$round" = "$rounds" ] || return 0
    cluster_new 3 lmdb
    cluster_start
    say "killing the leader $kills times"
    for ((n = 1; n <= kills; n++)); do
        kill_leader >>"$work/failovers" 2>>"$work/failover.log" && continue
        tail -n 5 "$work/failover.log" >&2
        trouble "failover: kill $n of $kills"
        break
    done
    cluster_remove
    measured=$(jq -sc sort "$work/failovers")
    record_measured "$row: p50, ms" dkv '.[(length * 0.5 | ceil) - 1]' 'dkv <= 800'
    record_measured "$row: p99, ms" dkv '.[(length * 0.99 | ceil) - 1]' 'dkv <= 1200'
}
