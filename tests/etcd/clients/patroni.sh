#!/bin/bash
# Two Patroni members with real PostgreSQL servers on three nodes, set up as in docs/etcd.md.
# The death of dkv's leader causes no failover of PostgreSQL, and that of the primary exactly one.
# It also fails over after restarts of all nodes, and after a restore. RESTART_ORDERS='123 132 213 231 312 321'
# tries each order.
# uses: postgres
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/etcd/clients/lib.sh
. "$(dirname "$0")/lib.sh"
need_tool curl jq openssl patroni setpriv
bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
[ -x "$bin/postgres" ] || skip_all "missing: postgresql is not installed"

# A primary steps down when it cannot reach dkv for retry_timeout, which no busy machine must cause.
# Patroni demands that the TTL is more than twice as long.
retry_timeout=40 ttl=85
members=()
sql_port=()

end_members() {
    local i
    [ "$BASHPID" = "$lib_shell" ] || return 0
    for i in "${!members[@]}"; do kill_member "$i"; done
    [ "${KEEP_WORK:-0}" = 1 ] || rm -rf "$home"
    lib_cleanup
}

start_three_secure_nodes 1s
rules=('allow read /service/' 'allow write /service/' 'allow list /service/')
secret=$(admin token create patroni "${rules[@]}") || give_up "a token is created"
quietly admin token create --certificate app app "${rules[@]}" || give_up "a certificate gets rights"
# PostgreSQL does not run as root, and its user cannot enter $work.
home=$(mktemp -d "${TEST_TMP:-/var/tmp}/dkv-patroni.XXXXXX") || give_up "a directory is made"
trap end_members EXIT
cp "$certs/ca.pem" "$certs/app.pem" "$certs/app.key" "$home"
as_user=()
if [ "$(id -u)" = 0 ]; then
    chown -R postgres: "$home"
    as_user=(setpriv --reuid postgres --regid postgres --clear-groups)
fi

# The first member has a certificate, and learns two of the nodes from the member list. The second has a password.
hosts=$(all_endpoints | sed 's|https://||g')
access[1]="hosts: '${hosts%%,*}', cert: $home/app.pem, key: $home/app.key"
access[2]="hosts: '$hosts', username: patroni, password: $secret, use_proxies: true"

start_member() {
    local port
    port=$(free_ports 2) || give_up "no free ports"
    sql_port[$1]=$port
    cat >"$home/pg$1.yml" <<TEXT
scope: shop
name: pg$1
etcd3: {protocol: https, cacert: $home/ca.pem, ${access[$1]}}
restapi: {listen: "127.0.0.1:$((port + 1))", connect_address: "127.0.0.1:$((port + 1))"}
watchdog: {mode: "off"}
bootstrap:
  dcs: {ttl: $ttl, retry_timeout: $retry_timeout, loop_wait: 2}
  initdb: [no-sync, {auth: trust}, {locale: C}, {wal-segsize: "1"}]
postgresql:
  listen: 127.0.0.1:$port
  connect_address: 127.0.0.1:$port
  bin_dir: $bin
  data_dir: $home/pg$1
  pgpass: $home/pg$1.pgpass
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: secret}}
  basebackup: [no-sync, {checkpoint: fast}]
  parameters: {unix_socket_directories: "", shared_buffers: 8MB, fsync: "off", autovacuum: "off",
    dynamic_shared_memory_type: mmap}
TEXT
    chmod 644 "$home/pg$1.yml"
    env -i -C "$home" PATH="$PATH" HOME="$home" "${as_user[@]}" patroni "pg$1.yml" >"$work/pg$1.log" 2>&1 </dev/null &
    members[$1]=$!
}

# kill_member I: as a power cut would. The backends end when the postmaster does.
kill_member() {
    local postmaster=
    kill -9 "${members[$1]}" 2>/dev/null
    wait "${members[$1]}" 2>/dev/null
    unset "members[$1]"
    read -r postmaster 2>/dev/null <"$home/pg$1/postmaster.pid"
    # SIGQUIT writes no checkpoint either, but frees the shared memory.
    [ "${postmaster:-0}" -gt 1 ] && kill -QUIT "$postmaster" 2>/dev/null || return 0
    wait_for 60 test ! -e "$home/pg$1/postmaster.pid"
}

sql() {
    "$bin/psql" -X -q -A -t -h 127.0.0.1 -p "${sql_port[$1]}" -U postgres -c "$2" 2>>"$work/psql.log"
}

# patiently COMMAND...: polls slowly, because each try starts a process.
patiently() { wait_for 300 or_nap "$@"; }
or_nap() { "$@" || { nap 1 && false; }; }

is_primary() { [ "$(sql "$1" 'SELECT pg_is_in_recovery()')" = f ]; }
has_rows() { [ "$(sql "$1" "SELECT string_agg(item, ' ' ORDER BY item) FROM orders")" = "$2" ]; }
timeline() { sql "$1" 'SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 8, 1)'; }

# read_key NAME: into $work/body.
read_key() {
    ask_settled 1 GET "/kv//service/shop/$1" -H "Authorization: Bearer $secret" && [ "$code" = 200 ]
}
leader_key() { read_key leader && echo "$(cat "$work/body") $(header etag)"; }
cycles() { grep -c 'no action. I am' "$work/pg$1.log"; }
has_cycled() { [ "$(cycles "$1")" -ge "$2" ]; }

# await_cycles I...: each of these members runs its loop three more times, and finds nothing to do.
await_cycles() {
    local i goal=()
    for i in "$@"; do goal[i]=$(($(cycles "$i") + 3)); done
    for i in "$@"; do patiently has_cycled "$i" "${goal[i]}" || return 1; done
}

start_member 1
patiently is_primary 1 || give_up "the first member bootstraps PostgreSQL"
patiently has_cycled 1 1 || give_up "the first member holds the leader key"
start_member 2
sql 1 "CREATE TABLE orders (item text); INSERT INTO orders VALUES ('apple')"
patiently has_rows 2 apple || give_up "the second member replicates"
ok "two members find each other through dkv, and replicate"
await_cycles 2 || give_up "the second member follows"
before=$(leader_key)
is "the leader key names the primary" pg1 "${before% *}"

# --- dkv's leader dies ---

# Each Patroni talks to one node, so all three are killed in turn, each while it leads.
is_led_by() { quietly admin leader transfer "n$1"; [ "$(admin leader)" = "n$1" ]; }
for i in 1 2 3; do
    wait_for 60 is_led_by "$i" || give_up "n$i leads"
    node_kill "$i"
    check "both members go on when the leader n$i is killed" await_cycles 1 2
    node_start "$i"
    wait_for 60 all_ready || give_up "n$i returns"
done
is "the leader key was never lost or written again" "$before" "$(leader_key)"
is "the primary never stepped down" '' "$(grep -i demot "$work/pg1.log")"
is "and is on its first timeline" 1 "$(timeline 1)"
sql 1 "INSERT INTO orders VALUES ('banana')"
check "replication goes on" patiently has_rows 2 'apple banana'

# --- the primary dies ---

kill_member 1
check "the replica is promoted when the lease of the primary expires" patiently is_primary 2
await_cycles 2 || give_up "the new primary holds the leader key"
after=$(leader_key)
is "the leader key names it" pg2 "${after% *}"
sql 2 "INSERT INTO orders VALUES ('cherry')"
start_member 1
check "the old primary returns as its replica" patiently has_rows 1 'apple banana cherry'
await_cycles 1 2 || give_up "both members settle"
is "the leader key has not changed since" "$after" "$(leader_key)"
is "PostgreSQL is on its second timeline" 2 "$(timeline 2)"
is "Patroni's history has exactly one failover" '1 pg2' "$(read_key history && jq -r '"\(length) \(.[0][4])"' "$work/body")"
is "patronictl lists both" 'pg1 Replica pg2 Leader' \
    "$(patronictl -c "$home/pg1.yml" list -f json | jq -r '.[] | .Member, .Role' | xargs)"

# --- Patroni's cache follows dkv through restarts and a restore ---

primary=2
is_replica() { [ "$(sql "$1" 'SELECT status FROM pg_stat_wal_receiver')" = streaming ]; }

# The primary stops and deletes its leader key, which the replica learns only from its watch.
fails_over() {
    local old=$primary
    primary=$((3 - old))
    await_cycles 1 2 || return 1
    kill -TERM "${members[old]}"
    wait "${members[old]}"
    unset "members[old]"
    patiently is_primary "$primary" || return 1
    start_member "$old"
    patiently is_replica "$old"
}

for order in ${RESTART_ORDERS:-231}; do
    # A change just before the stop makes the newest revision one that the node cannot watch afterwards.
    quietly admin put restarts "$order" || give_up "a key is written"
    node_stop "${order:0:1}"
    node_kill "${order:1:1}"
    node_stop "${order:2:1}"
    for i in 0 1 2; do node_start "${order:i:1}"; done
    wait_for 60 all_ready || give_up "the nodes return"
    check "PostgreSQL fails over after the nodes have restarted in the order $order" fails_over
done
quietly admin snapshot save "$work/backup" || give_up "a backup is saved"
quietly admin snapshot restore --yes "$work/backup" || give_up "it is restored"
check "PostgreSQL fails over after a restore" fails_over
check "and has all rows" has_rows "$primary" 'apple banana cherry'
finish
