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
# shellcheck source=tests/etcd/clients/patroni_lib.sh
. "$(dirname "$0")/patroni_lib.sh"

start_three_secure_nodes 1s
rules=('allow read /service/' 'allow write /service/' 'allow list /service/')
secret=$(admin token create patroni "${rules[@]}") || give_up "a token is created"
quietly admin token create --certificate app app "${rules[@]}" || give_up "a certificate gets rights"
make_home "$certs/ca.pem" "$certs/app.pem" "$certs/app.key"

# The first member has a certificate, and learns two of the nodes from the member list. The second has a password.
hosts=$(all_endpoints | sed 's|https://||g')
tls="protocol: https, cacert: $home/ca.pem"
store[1]="etcd3: {$tls, hosts: '${hosts%%,*}', cert: $home/app.pem, key: $home/app.key}"
store[2]="etcd3: {$tls, hosts: '$hosts', username: patroni, password: $secret, use_proxies: true}"

# read_key NAME: into $work/body.
read_key() {
    ask_settled 1 GET "/kv//service/shop/$1" -H "Authorization: Bearer $secret" && [ "$code" = 200 ]
}
leader_key() { read_key leader && echo "$(cat "$work/body") $(header etag)"; }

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
quietly admin snapshot restore --yes --end-locks "$work/backup" || give_up "it is restored"
check "PostgreSQL fails over after a restore" fails_over
check "and has all rows" has_rows "$primary" 'apple banana cherry'
finish
