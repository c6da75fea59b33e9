#!/bin/bash
# Backup under load beside etcd, and a restore under readers. See --help.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

if [ "${1:-}" = --help ]; then
    cat <<'TEXT'
usage: [NAME=VALUE...] tests/bench/backup.sh [save|restore]

save     One dkvd and one etcd get the same keys. Each is backed up in turn while clients write, by
         dkvctl and by etcdctl: seconds, failed writes, and the peak anonymous memory of both sides.
restore  A backup of many keys goes into three running nodes, while readers look for a mixture.

MIB (1024) and VALUE (4096) size the backup, RATE (500) is the writes a second, and ROUNDS (3) the
repetitions. KEYS (1000000) sizes the restore. STORAGE (lmdb) and DKVCTL may be set too.
TEXT
    exit 0
fi
: "${MIB:=1024}" "${VALUE:=4096}" "${RATE:=500}" "${ROUNDS:=3}" "${KEYS:=1000000}" "${STORAGE:=lmdb}"
: "${DKVCTL:=$lib_builddir/dkvctl}"
need_tool curl jq
make_work

# The processes beside the nodes end with the script.
others=()
end_all() {
    [ "$BASHPID" != "$lib_shell" ] || [ "${#others[@]}" = 0 ] || kill "${others[@]}" 2>/dev/null
    lib_cleanup
}
trap end_all EXIT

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

etcd_is_ready() { curl -s "http://$etcd/health" | grep -q true; }

start_etcd() {
    local base
    base=$(free_ports 2) || give_up "no free ports"
    etcd=127.0.0.1:$base
    etcd --name e --data-dir "$work/etcd" --quota-backend-bytes $((8 << 30)) \
        --listen-client-urls "http://$etcd" --advertise-client-urls "http://$etcd" \
        --listen-peer-urls "http://127.0.0.1:$((base + 1))" \
        --initial-advertise-peer-urls "http://127.0.0.1:$((base + 1))" \
        --initial-cluster "e=http://127.0.0.1:$((base + 1))" >"$work/etcd.log" 2>&1 </dev/null &
    etcd_pid=$!
    others+=("$etcd_pid")
    wait_for 60 etcd_is_ready || give_up "etcd is ready"
}

# anonymous PID: its memory in KiB, without mapped files, is left in $kib.
anonymous() {
    local name value
    kib=0
    while read -r name value _; do
        [ "$name" != RssAnon: ] || kib=$value
    done 2>/dev/null <"/proc/$1/status"
}

# write_until_stopped DIALECT ADDRESS: in runs of a second, each of which reports its failures.
write_until_stopped() {
    until [ -e "$work/stop" ]; do
        "$LOAD" --dialect "$1" --keys "$keys" --value-size "$VALUE" --rate "$RATE" -c 8 -d 1 \
            --warmup 0 --json "$2"
    done >"$work/writes"
}

# time_save DIALECT ADDRESS SERVER-PID COMMAND...
time_save() {
    local name=$1 server=$3 writer client began ms before server_peak=0 client_peak=0
    rm -f "$work/stop" "$work/file"
    write_until_stopped "$1" "$2" &
    writer=$!
    nap 2
    anonymous "$server"
    before=$kib
    began=$(now_ms)
    "${@:4}" "$work/file" >"$work/client.log" 2>&1 &
    client=$!
    while kill -0 "$client" 2>/dev/null; do
        anonymous "$server"
        ((kib < server_peak)) || server_peak=$kib
        anonymous "$client"
        ((kib < client_peak)) || client_peak=$kib
        nap 0.02
    done
    ms=$(($(now_ms) - began))
    : >"$work/stop"
    wait "$client" || give_up "$name saves a backup"
    wait "$writer"
    echo "$ms" >>"$work/$name.ms"
    printf '%-5s %7d ms  file %5d MiB  server %5d -> %5d MiB  client %4d MiB  failed writes %s\n' \
        "$name" "$ms" $(($(stat -c %s "$work/file") >> 20)) $((before >> 10)) \
        $((server_peak >> 10)) $((client_peak >> 10)) "$(jq -s 'map(.failed) | add' "$work/writes")"
}

measure_save() {
    need_tool etcd etcdctl
    [ -x "$DKVCTL" ] || give_up "no dkvctl at $DKVCTL"
    keys=$(((MIB << 20) / VALUE))
    start_dkv 1
    fill dkv "${http[1]}" "$keys" "$VALUE"
    start_etcd
    fill etcd "$etcd" "$keys" "$VALUE"
    for _ in $(seq "$ROUNDS"); do
        time_save dkv "${http[1]}" "${pids[1]}" "$DKVCTL" --endpoints "${http[1]}" snapshot save
        time_save etcd "$etcd" "$etcd_pid" env ETCDCTL_API=3 etcdctl --endpoints "http://$etcd" \
            snapshot save
    done
    awk -v dkv="$(median "$work/dkv.ms")" -v etcd="$(median "$work/etcd.ms")" \
        'BEGIN { printf "backup: dkv takes %.2f of the time of etcd\n", dkv / etcd }'
    kill "$etcd_pid"
    wait "$etcd_pid"
    others=()
    rm -rf "$work/etcd" "$work/file"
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

[ "${1:-save}" != save ] || measure_save
[ "${1:-restore}" != restore ] || measure_restore
