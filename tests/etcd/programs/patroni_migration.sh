#!/bin/bash
# Two Patroni members move from a real etcd to dkv and back, by the steps of docs/migrate-from-etcd.md.
# PostgreSQL neither restarts nor fails over, and takes writes meanwhile.
# uses: postgres
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/etcd/clients/lib.sh
. "$(dirname "$0")/../clients/lib.sh"
# shellcheck source=tests/etcd/way_back.sh
. "$(dirname "$0")/../way_back.sh"
need_tool "$ETCD" "$ETCDCTL" "$ETCDUTL" curl jq patroni setpriv
# shellcheck source=tests/etcd/clients/patroni_lib.sh
. "$(dirname "$0")/../clients/patroni_lib.sh"

step() { migration_step "$1" "$DKVCTL" || give_up "the manual's step $1 works"; }
use_store() { store=([1]=$1 [2]=$1); }
roles() { patronictl list -f json | jq -r '.[] | .Member, .Role, .TL' | xargs; }
has_roles() { [ "$(roles)" = "$1" ]; }
start_times() { sql 1 'SELECT pg_postmaster_start_time()' && sql 2 'SELECT pg_postmaster_start_time()'; }

stop_member() {
    kill -TERM "${members[$1]}"
    wait "${members[$1]}"
}

start_dkv() {
    local port
    port=$(free_ports 3) || give_up "no free ports"
    quietly "$DKVCTL" init --dir "$work/prod" --http-port "$port" --etcd-port $((port + 1)) \
        --peer-port $((port + 2)) n1=127.0.0.1 || give_up "dkvctl init works"
    quietly "$DKVD" --setup "$work/prod/n1.bundle" --root "$work/n1" || give_up "dkvd --setup works"
    "$DKVD" --config "$work/n1/etc/dkv/dkv.conf" >"$work/n1.log" 2>&1 </dev/null &
    pids[1]=$!
    export DKVCTL_CONFIG=$work/prod/admin.conf
    patiently quietly "$DKVCTL" count || give_up "dkv serves"
}

copy_to_dkv() {
    DKVCTL_YES=1 step copy
    kill "$real_etcd_pid"
    step patroni-client
    copy_to_home "$work"/prod/clients/patroni/*
    use_store "$(sed -n '/^etcd3:/,/^  key:/p' "$work/way_back.log" | sed "s|\".*/clients/patroni|\"$home|")"
}

copy_to_etcd() {
    way_back "$DKVCTL"
    node_stop 1
    use_store "etcd3: {hosts: '$real_etcd'}"
}

# move_to dkv|etcd ROLES
move_to() {
    local before i
    patiently has_roles "$2" || give_up "the members are $2"
    before=$(start_times)
    step patroni-pause
    for i in 1 2; do stop_member "$i"; done
    "copy_to_$1"
    check "PostgreSQL takes a write during the move to $1" sql "$primary" "INSERT INTO orders VALUES ('$1')"
    for i in "$primary" $((3 - primary)); do
        start_member "$i" "${sql_port[i]}"
        patiently grep -q 'PAUSE: no action' "$work/pg$i.log" || give_up "pg$i starts paused on $1"
    done
    step patroni-resume
    await_cycles 1 2 || give_up "both members run on $1"
    is "they have the same roles and timeline on $1" "$2" "$(roles)"
    is "PostgreSQL has not restarted" "$before" "$(start_times)"
}

fails_over() {
    local old=$primary
    primary=$((3 - old))
    stop_member "$old"
    patiently is_primary "$primary" && start_member "$old" && await_cycles 1 2
}

real_etcd_start
start_dkv
# shellcheck disable=SC2119
make_home
export PATRONICTL_CONFIG_FILE=$home/pg1.yml
use_store "etcd3: {hosts: '$real_etcd'}"
primary=1
start_member 1
patiently has_cycled 1 1 || give_up "the first member leads on etcd"
sql 1 'CREATE TABLE orders (item text)'
start_member 2
await_cycles 2 || give_up "the second member follows"

move_to dkv 'pg1 Leader 1 pg2 Replica 1'
check "PostgreSQL fails over on dkv" fails_over
move_to etcd 'pg1 Replica 2 pg2 Leader 2'
check "PostgreSQL fails over on etcd" fails_over
check "and has all rows" has_rows "$primary" 'dkv etcd'
finish
