#!/bin/bash
# This version restores the sample of each version of the backup format and of each release: backup_*.backup.
# `upgrade_backup.sh make FILE` writes a new sample.
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq cc

make_work
"$DKVD" --make-token "$work/admin.token" >/dev/null 2>&1 || give_up "a token is made"
admin=$(<"$work/admin.token")
cluster_new 1 memory '[access]' 'mode = token' "token_file = $work/admin.token"
node_start 1
wait_for 60 is_ready 1 || give_up "the node is ready"
call() { ask_settled 1 "$@" -H "Authorization: Bearer $admin"; }

if [ "${1:-}" = make ]; then
    call PUT /access/tokens/reader --data '{"rules":["allow read *"]}'
    call PUT /kv/plain --data first
    call PUT /kv/plain --data second -H 'Idempotency-Key: once'
    call PUT /kv/%FF%20empty --data ''
    call PUT '/kv/leased?ttl=24h' --data held
    call GET /snapshot
    answers 200 && cp "$work/body" "$2"
    exit
fi

# The age of a backup counts against its TTLs, so the node gets the clock of that backup's day.
restart_soon_after() {
    local saved
    saved=$("$DKVCTL" snapshot verify -o json "$1" | jq '.time | fromdate') && node_stop 1 || return 1
    LD_PRELOAD=$work/wrong_clock.so WRONG_CLOCK_S=$((saved + 60 - EPOCHSECONDS)) \
        ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 node_start 1
    wait_for 60 is_ready 1
}

cc -shared -fPIC -o "$work/wrong_clock.so" "$lib_srcdir/tests/integration/harness/wrong_clock.c" ||
    give_up "a wrong clock is built"
for sample in "$lib_srcdir"/tests/integration/samples/backup_*.backup; do
    name=${sample##*/}
    restart_soon_after "$sample" || give_up "the node runs on the day of $name"
    call PUT '/snapshot?tokens=backup&locks=end' -T "$sample"
    is "$name is restored" "200 3" "$code $(jq .keys "$work/body")"
    call GET /kv/
    is "$name: keys and values" 'leased=held plain=second /yBlbXB0eQ===' \
        "$(jq -r '[.items[] | "\(.key // .key_b64)=\(.value)"] | join(" ")' "$work/body")"
    call PUT /kv/plain --data second -H 'Idempotency-Key: once'
    is "$name: the receipt" true "$(header dkv-replayed)"
    call GET /kv/leased
    call GET "/leases/$(header dkv-lease)"
    is "$name: the lease" "86400000 true" "$(jq -r '"\(.ttl_ms) \(.remaining_ms > 8e7)"' "$work/body")"
    call GET /access/tokens/reader
    check "$name: the token" answers 200
done
finish
