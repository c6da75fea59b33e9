#!/bin/bash
# A restore under readers. See --help.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

if [ "${1:-}" = --help ]; then
    cat <<'TEXT'
usage: [NAME=VALUE...] tests/bench/restore.sh

A backup of many keys goes into three running nodes, while readers look for a mixture.
KEYS (1000000) and STORAGE (lmdb) may be set.
TEXT
    exit 0
fi
: "${KEYS:=1000000}" "${STORAGE:=lmdb}"
need_tool curl jq
make_work

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }

# fill DIALECT ADDRESS KEYS VALUE-SIZE
fill() {
    "$LOAD" --dialect "$1" --prefill --keys "$3" --value-size "$4" -p 0 -d 1 --warmup 0 "$2" \
        >"$work/fill.log" 2>&1 || give_up "$1 takes $3 keys"
}

start_dkv() {
    local i
    for i in "${!pids[@]}"; do [ -z "${pids[i]}" ] || node_stop "$i"; done
    rm -rf "$work"/n[123]
    cluster_new "$1" "$STORAGE" '[wal]' 'segment_size = 64MiB'
    cluster_start
    wait_for 60 all_ready || give_up "dkv is ready"
}

# read_until_stopped NODE: the old content has fewer keys and shorter values than the new.
read_until_stopped() {
    local url="http://${http[$1]}/kv/?consistency=stale"
    until [ -e "$work/stop" ]; do
        curl -s "$url&limit=1000" "$url&count=1"
        nap 0.1
    done | jq -r --argjson old "$old_keys" --argjson new "$KEYS" '
        if .items then [.items[] | .value // .value_b64 | length > 50] | unique |
            if . == [false] then "old" elif . == [true] then "new" else "MIXTURE" end
        elif .count then if .count == $old then "old" elif .count == $new then "new" else "MIXTURE" end
        else "refused" end' >"$work/seen$1"
}

measure_restore() {
    local i began readers=()
    old_keys=$((KEYS / 2))
    start_dkv 1
    fill dkv "${http[1]}" "$KEYS" 64
    curl -fsS -o "$work/file" "http://${http[1]}/snapshot" || give_up "the backup is saved"
    start_dkv 3
    fill dkv "${http[1]}" "$old_keys" 32
    wait_for 60 states_equal || give_up "all nodes have the old content"
    rm -f "$work/stop"
    for i in 1 2 3; do
        read_until_stopped "$i" &
        readers+=($!)
    done
    nap 1
    began=$(now_ms)
    ask 1 PUT /snapshot -m 3600 -T "$work/file"
    answers 200 && wait_for 600 states_equal
    i=$?
    echo "restore: $KEYS keys over $old_keys on three nodes in $(($(now_ms) - began)) ms"
    nap 1
    : >"$work/stop"
    wait "${readers[@]}"
    sort "$work"/seen[123] | uniq -c
    [ "$i" = 0 ] || give_up "the backup is restored"
    ! grep -q MIXTURE "$work"/seen[123] || give_up "readers see no mixture"
}

measure_restore
