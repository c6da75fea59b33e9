#!/bin/bash
# The storage rocksdb beside lmdb, and with far more data than memory. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/rocksdb.sh [OPTION...] [compare] [cold]

Values are random bytes, and keys have 16 bytes. Clients use REST with 256 requests at a time.

compare: one node on lmdb and one on rocksdb, without history, are filled once. They then take turns
with random overwrites, and the other is paused meanwhile, so that unfinished compactions count in
the next round. It prints the medians of the rate, of all bytes that dkvd writes for a request,
log included, and of the size of the storage's directory.

  --keys N          with values of 100 bytes (5000000)
  --rounds N        3
  --seconds N       of a round (30)

cold: three nodes on rocksdb with default settings, each in a memory cgroup that also limits its page
cache. They are filled, and then get random writes and reads, half of each, through all nodes. It
fails if there is an election or a failed request. It needs the right to create cgroups below its
own; with cgroup v2, start it by `systemd-run --scope -p Delegate=yes`.

  --megabytes N     of values (4000); the disk needs about eight times as much
  --value-size N    4000
  --memory N        MiB for each node (512)
  --cold-seconds N  300
TEXT
}

keys=5000000 rounds=3 seconds=30
megabytes=4000 value_size=4000 memory=512 cold_seconds=300
take_options 'keys= rounds= seconds= megabytes= value-size= memory= cold-seconds= ...' "$@"
check_options count keys rounds seconds megabytes value-size memory cold-seconds
[ "${#words[@]}" -gt 0 ] || words=(compare cold)
for part in "${words[@]}"; do
    [[ $part =~ ^(compare|cold)$ ]] || refuse "there is no part $part"
done
need_tool jq
[ -e "$DKV_PLUGIN_PATH/rocksdb.so" ] || give_up "the storage plugin rocksdb is built"

end_nodes() {
    local i
    for i in "${!pids[@]}"; do [ -z "${pids[i]}" ] || node_kill "$i"; done
}

clean_up() {
    [ "$BASHPID" = "$lib_shell" ] || return 0
    end_nodes
    remove_cgroups
    lib_cleanup
}
trap clean_up EXIT
make_work

# The tests' small segments would be no default.
new_cluster() {
    rm -rf "$work"/n?
    cluster_new "$@"
    sed -i '/^segment_size/d' "$work"/n?.conf
}

load() {
    "$LOAD" --json --random-values --connections 256 --warmup 0 "$@"
}

fill() { # fill NODE KEYS VALUE-SIZE
    local began=$SECONDS
    load --prefill --duration 0.1 --keys "$2" --value-size "$3" "${http[$1]}" >"$work/filled.$1"
    [ "$(field keys "$1")" = "$2" ] || give_up "n$1 takes $2 keys"
    echo "n$1 was filled in $((SECONDS - began)) s" >&2
}

# --- compare ---

# Bytes of write calls. write_bytes counts a large folio of the page cache whole for one changed page.
written_bytes() {
    sed -n 's/^wchar: //p' "/proc/${pids[$1]}/io"
}

cpu_ticks() {
    awk '{ print $14 + $15 }' "/proc/${pids[$1]}/stat"
}

overwrite() { # overwrite NODE SEED
    local bytes ticks writes
    bytes=$(written_bytes "$1") ticks=$(cpu_ticks "$1")
    kill -CONT "${pids[$1]}"
    wait_for 60 is_ready "$1" || give_up "n$1 is ready"
    load --duration "$seconds" --keys "$keys" --value-size 100 --seed "$2" "${http[$1]}" >"$work/round.json"
    [ "$(jq .failed "$work/round.json")" = 0 ] || give_up "all writes to n$1 succeed"
    kill -STOP "${pids[$1]}"
    writes=$(jq .put.count "$work/round.json")
    echo "$((writes / seconds))" >>"$work/rate.$1"
    echo "$((($(written_bytes "$1") - bytes) / writes))" >>"$work/written.$1"
    echo "$((($(cpu_ticks "$1") - ticks) * 1000000000 / $(getconf CLK_TCK) / writes))" >>"$work/cpu.$1"
    du -s --block-size=1000000 "$work/n$1/store" | cut -f 1 >>"$work/disk.$1"
    sync -f "$work"
}

row() { # row FIGURE TITLE
    echo "rounds of $1: lmdb $(xargs <"$work/$1.1"); rocksdb $(xargs <"$work/$1.2")" >&2
    awk -v title="$2" -v a="$(median "$work/$1.1")" -v b="$(median "$work/$1.2")" \
        'BEGIN { printf "| %s | %d | %d | %.2f |\n", title, a, b, b / a }'
}

compare() {
    local i round fills=()
    new_cluster 2 lmdb '[history]' 'disk_size = 0'
    sed -i '/^peers = /d' "$work"/n[12].conf
    sed -i 's/^plugin = lmdb/plugin = rocksdb/' "$work/n2.conf"
    for i in 1 2; do
        node_start "$i"
        wait_for 60 is_ready "$i" || give_up "n$i is ready"
        fill "$i" "$keys" 100 &
        fills+=($!)
    done
    wait "${fills[0]}" && wait "${fills[1]}" || return 1
    kill -STOP "${pids[@]:1:2}"
    for ((round = 1; round <= rounds; round++)); do
        for i in 1 2; do overwrite "$i" $((round + 1)); done
    done
    {
        echo "| $keys keys with values of 100 bytes | \`lmdb\` | \`rocksdb\` | ratio |"
        echo '|---|---|---|---|'
        row written 'bytes written for a write'
        row disk 'MB on disk'
        row rate 'writes a second'
        row cpu 'ns of CPU for a write'
    } >"$work/table"
    cat "$work/table"
}

# --- cold ---

cgroup=

make_cgroups() {
    local i own limit=memory.limit_in_bytes swap=memory.swappiness
    if own=$(grep -oP '^\d+:memory:\K.*' /proc/self/cgroup); then
        cgroup=/sys/fs/cgroup/memory$own/${work##*/}
    else
        own=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)
        cgroup=$own/${work##*/} limit=memory.max swap=memory.swap.max
        # Version 2 passes a controller down only from a cgroup that has no processes itself.
        if ! grep -qw memory "$own/cgroup.subtree_control"; then
            mkdir "$cgroup.shell" && echo 0 >"$cgroup.shell/cgroup.procs" &&
                echo +memory >"$own/cgroup.subtree_control" || return 1
        fi
    fi
    for i in 1 2 3; do
        mkdir "$cgroup.$i" && echo "${memory}M" >"$cgroup.$i/$limit" || return 1
        [ ! -e "$cgroup.$i/$swap" ] || echo 0 >"$cgroup.$i/$swap"
    done
}

remove_cgroups() {
    local i
    [ -n "$cgroup" ] || return 0
    for i in 1 2 3; do [ ! -d "$cgroup.$i" ] || wait_for 60 rmdir "$cgroup.$i" 2>/dev/null; done
    [ -d "$cgroup.shell" ] || return 0
    echo -memory >"${cgroup%/*}/cgroup.subtree_control"
    echo 0 >"${cgroup%/*}/cgroup.procs" && rmdir "$cgroup.shell"
}

start_limited() {
    (echo 0 >"$cgroup.$1/cgroup.procs" && exec "$DKVD" --config "$work/n$1.conf") >>"$work/n$1.log" 2>&1 </dev/null &
    pids[$1]=$!
}

highest_term() {
    local i
    for i in 1 2 3; do field term "$i" || return 1; done | sort -n | tail -n 1
}

# shellcheck disable=SC2016
cold_rows='"| failed requests | \(.failed) \(.errors | select(length > 0) // "") |",
    (("put", "get") as $kind | .[$kind] | "| \($kind)s a second | \(.per_second | round) |",
        "| ms of a \($kind): p50, p99, slowest | \(.latency_us | [.p50, .p99, .max] | map(. / 1000 | round) | join(", ")) |")'

cold() {
    local i count=$((megabytes * 1000000 / value_size)) first_term filled_term last_term
    make_cgroups || give_up "memory cgroups can be created: see --help"
    new_cluster 3 rocksdb
    for i in 1 2 3; do start_limited "$i"; done
    wait_for 60 all_ready || give_up "three nodes are ready"
    first_term=$(highest_term)
    fill "$(leader)" "$count" "$value_size"
    wait_for 600 states_equal || give_up "all nodes have the keys"
    filled_term=$(highest_term)
    load --duration "$cold_seconds" --put 50 --keys "$count" --value-size "$value_size" --seed 2 "${http[@]}" \
        >"$work/cold.json"
    last_term=$(highest_term) || give_up "all nodes still run"
    echo "| $megabytes MB in values of $value_size bytes, $memory MiB for a node, $cold_seconds s | |"
    echo '|---|---|'
    echo "| elections while filling | $((filled_term - first_term)) |"
    echo "| elections afterwards | $((last_term - filled_term)) |"
    jq -r "$cold_rows" "$work/cold.json"
    echo "| anonymous MiB of the largest node | $(($(memory_kib RssAnon "${pids[@]}") / 1024)) |"
    echo "| MB on disk in one storage | $(du -s --block-size=1000000 "$work/n1/store" | cut -f 1) |"
    # A machine that is busy with other work causes elections too.
    for i in 1 2 3; do
        awk -v i="$i" '{ printf "the Raft thread of n%d ran for %d s, and waited %d s for a core\n", i, $1 / 1e9, $2 / 1e9 }' \
            "/proc/${pids[i]}/schedstat" >&2
    done
    grep -ahE ' (WARN|ERROR) ' "$work"/n?.log | grep -o 'event=[^ ]*' | sort | uniq -c >&2
    [ "$(jq .failed "$work/cold.json")" = 0 ] && [ "$last_term" = "$first_term" ]
}

for part in "${words[@]}"; do
    "$part" || exit 1
    end_nodes
    echo
done
