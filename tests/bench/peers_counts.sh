# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# The figure of peers.sh for counts and first pages, beside 500 writes a second that create and delete keys.

count_commands=(count count-ranges first-page)
declare -A count_names=([count]='counts of all keys' [count-ranges]='counts of random ranges'
    [first-page]='puts, each with a first page of 500')

counts_on_store() {
    local command
    local -A rates=()
    clientv3 fill-batches 1 -keys 200000 -batch 100 >/dev/null || return 1
    for command in "${count_commands[@]}"; do
        grpc_load clientv3 "$command" -keys 200000 -in-flight 16 || return 1
        rates[$command]=$(jq .per_second <<<"$measured")
        record "200,000 keys: ${count_names[$command]}, a second" "$store" "${rates[$command]}" 'ratio >= 10'
        record_measured "200,000 keys: ${count_names[$command]}, server CPU for each, µs" "$store" .cpu_us
    done
    [ "$store" = dkv ] || return 0
    clientv3 fill-batches 1 -keys 2000000 -batch 100 >/dev/null || return 1
    for command in "${count_commands[@]}"; do
        grpc_load clientv3 "$command" -keys 2000000 -in-flight 16 || return 1
        record_measured "2 million keys: ${count_names[$command]}, time relative to 200,000" dkv \
            "${rates[$command]} / .per_second" 'dkv <= 2'
    done
}

figure_counts() {
    with_clientv3 counts_on_store
}
