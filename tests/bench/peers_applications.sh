# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# The figures of peers.sh for dkv as an application's store. Most of their rows are in etcd/wide_applications.go.

adds_row='adds to one key by 64 callers, a second'

# application_rows REGEXP [OPTION...]: runs them on the leader, and leaves their JSON in $measured, by name.
application_rows() {
    local rest='' processes
    [ -n "$grpc_client" ] || return 1
    [ "$store" = etcd ] || rest=${http[leader_number]}
    processes=$(IFS=, && echo "${pids[*]:1:nodes}")
    measured=$("$grpc_client" wide -group applications -rows "/($1)-[0-9]+$" -rest "$rest" "${@:2}" \
        -duration "${wide_seconds}s" -warmup "${wide_warmup}s" -pids "$processes" "$endpoint" |
        jq -sc 'INDEX(.row | sub(".*/"; "") | sub("-[0-9]+$"; ""))')
}

# record_pair ROW TARGET NAME JQ-EXPRESSION OTHER-JQ-EXPRESSION: the second figure is of dkv too, and has that name.
record_pair() {
    local peer_name=$3
    record_measured "$1" dkv "$4" "$2" && record_measured "$1" other "$5" "$2"
}

# --- adds and touches ---

# counted_load ARGUMENT...: all requests are counted, so that the CPU time and a sum can be checked.
counted_load() {
    local warmup=0
    http_load -c 64 "$@" "${http[leader_number]}" && jq -c '.requests = .acknowledged' <<<"$measured"
}

# against_puts ROW TARGET ONE-OF-THEM PUTS: both are JSON of counted_load.
against_puts() {
    measured="[$3, $4]"
    record_pair "$1, a second" "$2" puts '.[0].per_second' '.[1].per_second'
    record_pair "$1: CPU time of all nodes for each, µs" '' puts '.[0].cpu_us' '.[1].cpu_us'
}

# The first key of one byte is "0".
is_exact_sum() {
    local sum
    sum=$(curl -sf "http://${http[1]}/kv/0")
    [ "$sum" = "$(jq .acknowledged <<<"$measured")" ] && return 0
    say "the sum is $sum after $(jq .acknowledged <<<"$measured") adds"
    return 1
}

dkv_adds() {
    local keys=1 puts adds
    with_usage counted_load --post add=1 --key-size 1 && is_exact_sum && adds=$measured &&
        with_usage counted_load --key-size 2 --value-size 8 && puts=$measured || return 1
    against_puts "${adds_row%,*}" 'ratio >= 0.8' "$adds" "$puts"
    measured=$adds
    record_measured "$adds_row, against etcd" dkv .per_second 'ratio >= 50'
    record_measured "$adds_row, against Redis" dkv .per_second
}

adds() {
    local peer_name="$peer_name, compare-and-swap loop" wide_seconds=$seconds
    if [ "$store" = dkv ]; then
        dkv_adds
    else
        application_rows swap && record_measured "$adds_row, against etcd" etcd .swap.value 'ratio >= 50'
    fi
}

redis_increments() {
    local count rate
    count=$(jq -n "$seconds * 20000 | ceil")
    rate=$("$REDIS_BENCHMARK" -h 127.0.0.1 -p "$1" -c 64 -n "$count" --csv INCR counter |
        awk -F '"' '$2 == "INCR counter" {print $4}')
    [ "$("$REDIS_CLI" -h 127.0.0.1 -p "$1" GET counter)" != "$count" ] || echo "$rate"
}

figure_adds() {
    on_both 3 adds
    local peer_name
    peer_name="one $(redis_name), \`appendfsync always\`"
    on_redis redis_increments --appendonly yes --appendfsync always --save '' >"$work/redis.rate"
    record "$adds_row, against Redis" redis "$(<"$work/redis.rate")"
}

# The puts have keys of another length, because a put would end a session.
touches() {
    local puts
    seconds=1 counted_load --prefill --fill-query ttl=10m --post touch=1 >/dev/null &&
        seconds=1 counted_load --prefill --key-size 15 >/dev/null &&
        with_usage counted_load --key-size 15 && puts=$measured &&
        with_usage counted_load --post touch=1 || return 1
    against_puts "touches of $keys sessions by 64 callers" 'ratio >= 1' "$measured" "$puts"
    with_usage counted_load --post 'touch=1&get=1' || return 1
    against_puts "reads with a touch of $keys sessions by 64 callers" 'ratio >= 1' "$measured" "$puts"
}

figure_touches() {
    on_store dkv 3 touches
}

# --- events ---

appends_row='appends to one prefix by 64 callers'

# The first key of one byte is "0", which is the prefix.
append_load() {
    local keys=1
    counted_load --post append=1 --key-size 1
}

count_events() {
    curl -sf "http://${http[leader_number]}/kv/?count=1&prefix=0" | jq .count
}

# appends_beside EVENTS: fills the prefix up to that count first.  Each append must have made one key.
appends_beside() {
    local before batch
    batch=$(jq -nc '{then: [range(100) | {append: {prefix: "0", value: ("x" * 64)}}]}')
    before=$(count_events) || return 1
    if [ "$before" -lt "$1" ]; then
        # Only the fragment differs, so curl repeats one request on a few connections.
        curl -sf --parallel --parallel-max 8 --data "$batch" \
            "http://${http[leader_number]}/txn#[0-$((($1 - before - 1) / 100))]" >/dev/null 2>&1 || return 1
    fi
    before=$(count_events) && with_usage append_load || return 1
    [ "$(($(count_events) - before))" = "$(jq .acknowledged <<<"$measured")" ] && return 0
    say "there are $(count_events) events after $before and $(jq .acknowledged <<<"$measured") appends"
    return 1
}

dkv_appends() {
    local few puts events=$((keys * 100))
    with_usage counted_load && puts=$measured && appends_beside 1000 && few=$measured || return 1
    against_puts "$appends_row" 'ratio >= 0.9' "$few" "$puts"
    measured=$few
    record_measured "$appends_row, a second, against Redis" dkv .per_second
    appends_beside "$events" || return 1
    measured="[$measured, $few]"
    record_pair "$appends_row beside $events events, a second" 'ratio >= 0.8' 'beside 1000' \
        '.[0].per_second' '.[1].per_second'
}

redis_stream() {
    local count rate
    count=$(jq -n "$seconds * 20000 | ceil")
    rate=$("$REDIS_BENCHMARK" -h 127.0.0.1 -p "$1" -c 64 -n "$count" --csv XADD events '*' v "$(printf %064d 0)" |
        awk -F '"' '$2 ~ /^XADD/ {print $4}')
    [ "$("$REDIS_CLI" -h 127.0.0.1 -p "$1" XLEN events)" != "$count" ] || echo "$rate"
}

figure_appends() {
    on_store dkv 3 dkv_appends
    local peer_name
    peer_name="\`XADD\` on one $(redis_name), \`appendfsync always\`"
    on_redis redis_stream --appendonly yes --appendfsync always --save '' >"$work/redis.rate"
    record "$appends_row, a second, against Redis" redis "$(<"$work/redis.rate")"
}

# queued_jobs COMMAND COUNT
queued_jobs() {
    "${PYTHON:-/usr/bin/python3}" -B "$(dirname "$0")/queued_jobs.py" "$1" "${http[leader_number]}" "$2"
}

jobs_of_queue() {
    local count few row="a queued job with 8 workers beside $((keys * 10)) waiting"
    count=$(jq -n "$seconds * 200 | ceil")
    queued_jobs fill 100 && with_usage queued_jobs work "$count" && few=$measured &&
        queued_jobs fill $((keys * 10)) && with_usage queued_jobs work "$count" || return 1
    measured="[$measured, $few]"
    record_pair "$row: requests" 'dkv <= 6' 'beside 100' '.[0].per_job' '.[1].per_job'
    record_pair "$row: CPU time of all nodes, µs" 'ratio <= 1.2' 'beside 100' '.[0].cpu_us' '.[1].cpu_us'
}

figure_jobs() {
    on_store dkv 3 jobs_of_queue
}

# --- ranges ---

last_keys() {
    local size row names='(first|last)' peer_name="$peer_name, descending range"
    [ "$store" = dkv ] || names=descending
    application_rows "$names-[0-9]+" || return 1
    for size in 50,000 500,000; do
        row="the last 20 of $size keys, µs" size=${size/,/}
        if [ "$store" = dkv ]; then
            record_pair "$row" 'ratio <= 2' 'the first 20' "1e6 / .\"last-$size\".value" "1e6 / .\"first-$size\".value"
            record_measured "$row, against etcd" dkv "1e6 / .\"last-$size\".value" 'ratio <= 0.05'
        else
            record_measured "$row, against etcd" etcd "1e6 / .\"descending-$size\".value" 'ratio <= 0.05'
        fi
    done
}

figure_last() {
    on_both 3 last_keys
}

# --- costs that must not grow ---

# creations NAME WHAT [OPTION...]
creations() {
    application_rows "$1-[0-9]+" "${@:3}" &&
        record_pair "creating $2 beside 1,500: CPU time of all nodes, µs" 'ratio <= 4' 'beside 150' \
            ".\"$1-1500\".cpu_us" ".\"$1-150\".cpu_us"
}

# Filling the table takes long, so these two run in the last round only.
figure_tokens() {
    [ "$round" = "$rounds" ] || return 0
    local dkv_lines=('[access]' 'mode = token' "token_file = $work/token")
    [ -f "$work/token" ] || "$DKVD" --make-token "$work/token" >/dev/null 2>&1
    # The harness finds the leader with curl, which reads this file.
    local -x CURL_HOME=$work
    echo "oauth2-bearer = $(<"$work/token")" >"$work/.curlrc"
    on_store dkv 3 creations tokens 'a token' -token-file "$work/token"
}

figure_users() {
    [ "$round" = "$rounds" ] || return 0
    on_store dkv 3 creations users 'a user with a role'
}

queues() {
    local kind
    application_rows '(mutex|service)-[0-9]+' || return 1
    for kind in "mutex \`concurrency.Mutex\`" "service \`Lock\`"; do
        record_pair "queueing 3,000 waiters with ${kind#* }: CPU time of all nodes, ms" 'ratio <= 15' \
            '300 waiters' ".\"${kind%% *}-3000\".cpu_us / 1000" ".\"${kind%% *}-300\".cpu_us / 1000"
    done
}

figure_queues() {
    on_store dkv 3 queues
}
