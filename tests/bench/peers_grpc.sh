# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# The figures of peers.sh that compare three nodes of dkv and of etcd through gRPC.

# rows NAME [RATE-TARGET [CPU-TARGET]]
rows() {
    record_measured "$1, a second" "$store" .per_second "${2:+ratio >= $2}"
    record_measured "$1: server CPU for each, µs" "$store" .cpu_us "${3:+ratio <= $3}"
    [[ $1 == *reads* ]] || record_measured "$1: disk bytes for each, all nodes" "$store" .disk_bytes
}

# with_clientv3 FUNCTION [ARGUMENT...]
with_clientv3() {
    [ -z "$grpc_client" ] || on_both 3 "$@"
}

# writes NAME VALUE-BYTES IN-FLIGHT KEYS [RATE-TARGET [CPU-TARGET]]
writes() {
    grpc_load clientv3 put -size "$2" -in-flight "$3" -keys "$4" && rows "clientv3, writes of $1" "${@:5}"
}

figure_write64() {
    with_clientv3 writes '64 bytes' 64 64 "$keys" 3.5 0.125
}

writes_5k() {
    writes '5 kB' 5000 64 "$keys" 3 0.25 || return 1
    [ "$store" = dkv ] || half_rate[round]=$(jq '.per_second / 2' <<<"$measured")
}
half_rate=()

figure_write5k() {
    [ -n "${half_rate[round]:-}" ] || with_clientv3 writes_5k
}

figure_write100k() {
    with_clientv3 writes '100 kB' 100000 16 $(((keys + 9) / 10))
}

reads() {
    clientv3 fill 1 -keys "$keys" >/dev/null && grpc_load clientv3 get -keys "$keys" &&
        rows 'clientv3, linearizable reads of 64 bytes' 1.8 0.125
}

figure_read64() {
    with_clientv3 reads
}

open_loop() {
    grpc_load clientv3 put -size 5000 -keys "$keys" -rate "${half_rate[round]}" -in-flight 256 &&
        record_measured "clientv3, writes of 5 kB at half of etcd's rate: p99, ms" "$store" .p99_ms 'ratio <= 0.333'
}

figure_p99() {
    figure_write5k
    [ -z "${half_rate[round]:-}" ] || with_clientv3 open_loop
}

lone_writes() {
    grpc_load clientv3 put -keys "$keys" -in-flight 1 &&
        record_measured 'clientv3, one write at a time: p50, ms' "$store" .p50_ms 'ratio <= 0.5'
}

figure_lone() {
    with_clientv3 lone_writes
}

kubernetes_mix() {
    local objects=(-size 5000 -keys $((keys / 5 > 64 ? keys / 5 : 64)))
    clientv3 fill 1 "${objects[@]}" >/dev/null && grpc_load clientv3 mix "${objects[@]}" &&
        rows 'clientv3, calls of the Kubernetes mix'
}

figure_mix() {
    local dkv_lines=('[history]' 'max_size = 256MiB')
    with_clientv3 kubernetes_mix
}

# Snapshots and compaction need a longer run to show.
disk_bytes() {
    grpc_load clientv3 put -size 5000 -keys "$keys" &&
        record_measured "disk bytes of a node for each byte of 5 kB values, over $seconds s" "$store" \
            '.disk_bytes / 3 / 5000' 'dkv <= 3.5'
}

figure_disk() {
    local seconds=$disk_seconds
    with_clientv3 disk_bytes
}

# light NAME COMMAND VALUE-BYTES IN-FLIGHT [RATE-TARGET]
light() {
    grpc_load h2load_client "$2" "$3" "$4" && rows "h2load, one key, $1" "${@:5}"
}

figure_h2_write64() {
    on_both 3 light 'writes of 64 bytes' put 64 64 8
}

figure_h2_read64() {
    on_both 3 light 'linearizable reads of 64 bytes' get 64 64 5
}

figure_h2_write5k() {
    on_both 3 light 'writes of 5 kB' put 5000 64
}

figure_h2_write100k() {
    on_both 3 light 'writes of 100 kB' put 100000 16
}

# rest_load ARGUMENT...: dkv's own API, and etcd's JSON gateway.
rest_load() {
    local server=$endpoint
    [ "$store" = etcd ] || server=${http[$(leader)]}
    http_load --dialect "$store" "$@" "$server"
}

rest() {
    local peer_name="$peer_name, JSON gateway"
    record 'idle node of three: resident MiB' "$store" \
        "$(memory_kib VmRSS "${pids[@]:1:3}" | awk '{ print $1 / 1024 }')" 'dkv <= 15'
    rest_load --prefill -c 64 &&
        record_measured 'REST, writes of 64 bytes, a second' "$store" .put.per_second 'ratio >= 5' &&
        rest_load --put 0 -c 64 &&
        record_measured 'REST, linearizable reads, a second' "$store" .get.per_second 'ratio >= 6'
}

figure_rest() {
    on_both 3 rest
}
