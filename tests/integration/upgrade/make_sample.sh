#!/bin/bash
# Makes data_VERSION.tar.xz for the upgrade test: data directories of a release, the dump of its
# Redis server, and what that release answered about their content.
#
# usage: make_sample.sh PREFIX [VERSION]    where the release is installed, and its number if dkvd lacks that yet
# shellcheck disable=SC2317
set -u
DKVD=${1:?usage: make_sample.sh PREFIX [VERSION]}/sbin/dkvd
export DKV_PLUGIN_PATH=$1/lib/dkv/plugins
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/integration/upgrade/sample.sh
. "$(dirname "$0")/sample.sh"
need_tool curl jq tar xz
[[ $("$DKVD" --version) =~ ^dkvd\ ([0-9.]+) ]] || give_up "$DKVD tells its version"
version=${2:-${BASH_REMATCH[1]}}
IFS=. read -r _ minor _ <<<"$version"
sample=data_$version.tar.xz

# must NODE METHOD PATH [CURL-OPTION...]
must() {
    as first "$@"
    [[ $code = 20? ]] || give_up "$2 $3: $code $(cat "$work/body")"
}

make_token() {
    must 2 PUT "/access/tokens/$1" -d "$2"
    jq -r .token "$work/body" >"$work/$1.token"
}

voters_are() {
    [ "$(members 2 | grep -c true)" = "$1" ]
}

# Enough for every node to take snapshots and compact its log.
fill_log() {
    local round
    for round in $(seq 80); do must 2 PUT /kv/new/filler -d "$(printf '%08000d' "$round")"; done
}

has_expired() {
    as first 2 GET "/kv/$1" && [ "$code" = 404 ]
}

# Leaves the id in $lease.
grant() {
    must 2 POST /leases -d '{"ttl":"30d"}'
    lease=$(jq -r .id "$work/body")
}

# write_version_3 PREFIX: transactions, a receipt, and leases that are renewed, revoked and expire.
# The time in which the sample is not used counts only for the key with a TTL.
write_version_3() {
    [ "$minor" -ge 3 ] || return 0
    grant
    must 2 PUT "/kv/$1/revoked?lease=$lease" -d x
    must 2 DELETE "/leases/$lease"
    grant
    must 2 PUT "/kv/$1/$(printf 'l%0495d' 0)?lease=$lease" -d 'the longest key with a lease'
    must 2 POST /txn -d '{"if":[{"key":"old/key1","value":"value 1"}],"then":[
        {"put":{"key":"'"$1"'/txn/leased","value":"a","lease":"'"$lease"'"}},
        {"put":{"key":"'"$1"'/txn/ttl","value":"b","ttl":"36500d"}},
        {"put":{"key":"'"$1"'/txn/gone","value":"c"}}]}'
    must 2 DELETE "/kv/?prefix=$1/txn/g"
    must 2 PUT "/kv/$1/expired?ttl=100ms" -d x
    wait_for 60 has_expired "$1/expired" || give_up "a key expires"
    must 2 POST "/leases/$lease/renew"
    once 2 "$1"
    answers 201 || give_up "a write leaves a receipt"
    header etag >>"$work/receipts"
}

# write_version_8 PREFIX: adds, and receipts with a sum and with a refusal.
write_version_8() {
    [ "$minor" -ge 11 ] || return 0
    must 2 POST /txn -d '{"if":[{"key":"'"$1"'/count","value":0}],"then":[{"add":{"key":"'"$1"'/count","by":-5}}]}'
    add_once 2 "$1" >>"$work/sums"
}

# write_version_9 PREFIX
write_version_9() {
    [ "$minor" -ge 12 ] || return 0
    # The first key makes the append leave a mark, and a receipt with a sequence number.
    must 2 PUT "/kv/$1/log/z-5000000000000000-0000" -d imported
    must 2 POST "/kv/$1/log/?append=1" -H "Idempotency-Key: $1-append" -d appended
    must 2 PUT "/kv/$1/window" -d 0
    must 2 POST "/kv/$1/window?add=1&ttl=36500d"
    must 2 PUT "/kv/$1/inline?ttl=36500d" -d x
    # A user gets the expiry of the admin who adds it.
    make_token "deputy-$1" '{"rules":["allow admin *"],"expires":"2200-01-01T00:00:00Z"}'
    as "deputy-$1" 2 POST /access/users -d '{"name":"guest-'"$1"'"}'
    [ "$code" = 204 ] || give_up "a user that expires: $code"
    must 2 POST "/lock/$1/locks/held?ttl=36500d"
    as first 2 PUT "/kv/$1/locks/held" -d x
    must 2 DELETE "/kv/?prefix=$1/locks/"
    must 2 DELETE "/kv/?prefix=$1/locks/&locks=end"
}

# Restores a new backup, which drops the key that is written after it.
restore() {
    local query=tokens=backup
    [ "$minor" -ge 3 ] || return 0
    [ "$minor" -le 10 ] || query+='&locks=end'
    must 2 GET /snapshot
    cp "$work/body" "$work/backup"
    must 2 PUT /kv/old/dropped -d x
    must 2 PUT "/snapshot?$query" -T "$work/backup"
}

make_work
# shellcheck disable=SC2119
redis_start
"$DKVD" --make-token "$work/first.token"
configure_nodes
[ "$minor" -lt 3 ] || printf '[cluster]\nidempotency_ttl = 1d\n' >>"$work/n2.conf"
for i in 1 2 6; do node_start "$i"; done
wait_for 60 is_ready 2 || give_up "the cluster is founded"

for k in $(seq 50); do must 2 PUT "/kv/old/key$k" -d "value $k"; done
must 2 PUT /kv/old/key7 -d replaced
must 2 DELETE /kv/old/key50
must 2 PUT /kv/old/empty -d ''
must 2 PUT /kv/old/a%2Fb%20%C3%A4%FF -d 'a key that is not UTF-8'
must 2 PUT "/kv/old/$(printf '%0496d' 0)" -d 'the longest key'
must 2 PUT /kv/old/largest -d "$(printf '%016384d' 1)"
printf '%b' "$(printf '\\x%02x' {0..255})" >"$work/bytes"
must 2 PUT /kv/old/bytes --data-binary "@$work/bytes"
make_token reader '{"rules":["allow read old/","deny read old/key2"],"expires":"2200-01-01T00:00:00Z"}'
make_token revoked '{"rules":["allow read *"]}'
must 2 PUT /access/tokens/web -d '{"rules":["allow read old/","allow list old/"],"certificate":"web1"}'

for i in 3 4 5; do node_start "$i"; done
must 2 POST /cluster/members -d '{"name":"n3"}'
must 2 POST /cluster/members -d '{"name":"n4"}'
wait_for 60 voters_are 5 || give_up "n3 and n4 vote"
must 2 POST /cluster/members -d '{"name":"n5","role":"learner"}'
wait_for 60 all_ready || give_up "five nodes are ready"
write_version_3 old
write_version_8 old
write_version_9 old
restore
fill_log
# These voters take no snapshot after that of the next restore. So its entry stays in the log of n3,
# and n1 can catch up from the log of any leader.
for i in 2 3 4; do
    node_stop "$i"
    DKV_SNAPSHOT_LOG_SIZE=8MiB node_start "$i"
    wait_for 60 all_ready || give_up "n$i is ready again"
done
restore

# What follows is in the logs only, and n1 has none of it.
wait_for 60 nodes_agree 1 2 3 4 5 || give_up "all nodes have caught up"
node_stop 1
must 2 DELETE /cluster/members/n6
make_token writer '{"rules":["allow read new/","allow write new/"]}'
must 2 DELETE /access/tokens/revoked
for k in 1 2 3; do must 2 PUT "/kv/new/key$k" -d "value $k"; done
must 2 DELETE /kv/new/key2
write_version_3 new
write_version_8 new
write_version_9 new
wait_for 60 nodes_agree 2 3 4 5 || give_up "the running nodes have caught up"

content 2 >"$work/content"
content 2 old/ >"$work/content_old"
tokens 2 >"$work/tokens"
members 2 >"$work/members"
show 2 /node .digest >"$work/digest"
show 2 /node .identity >"$work/identity"
files=(content content_old tokens members digest identity)
if [ "$minor" -ge 3 ]; then
    leases 2 >"$work/leases"
    files+=(leases receipts)
    compgen -G "$work/n3/restore/*.applied" >/dev/null || give_up "the log of n3 has a RESTORE entry"
fi
[ "$minor" -lt 11 ] || files+=(sums)
node_stop 5
for i in 2 3 4 6; do node_kill "$i"; done
redis-cli -s "$redis_socket" save >/dev/null
cp "$redis_folder/dump.rdb" "$work"
(cd "$work" && tar -cJ --sort=name --owner=0 --group=0 --numeric-owner n[1-5] dump.rdb ./*.token \
    "${files[@]}") >"$(dirname "$0")/../samples/$sample"
ok "$sample is made"
finish
