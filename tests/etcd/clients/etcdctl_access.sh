#!/bin/bash
# etcdctl with TLS, names and passwords, and client certificates. ETCDCTL names the program.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/etcd/clients/lib.sh
. "$(dirname "$0")/lib.sh"
need_tool curl jq openssl "$ETCDCTL"
start_three_secure_nodes 3s

secret=$(admin token create shop 'allow read shop/' 'allow write shop/' 'allow list shop/') ||
    give_up "a token is created"
admin token create --certificate app app 'allow read *' 'allow write *' 'allow list *' >/dev/null ||
    give_up "a certificate gets rights"
root=(--user "root:$(cat "$work/token")")
shop=(--user "shop:$secret")
app=(--cert "$certs/app.pem" --key "$certs/app.key")

knows_tokens() { ctl "$1" "${app[@]}" get any; }
for i in 1 2 3; do wait_for 60 knows_tokens "$i" || give_up "n$i accepts the certificate"; done

is "root writes over TLS" OK "$(ctl 1 "${root[@]}" put bank/gold 7)"
is "member list has https URLs" "${etcd[*]}" \
    "$(ctl 1 "${root[@]}" member list -w json | jq -r '.members | sort_by(.name)[].clientURLs[]' | xargs)"
check "a request without a user is refused" ctl_fails 'user name is empty' 1 get bank/gold
check "so is a wrong password" ctl_fails 'invalid user ID or password' 2 --user shop:wrong get shop/a
check "and the password of another name" ctl_fails 'invalid user ID or password' 2 --user "root:$secret" get shop/a

is "--user writes below its prefix" OK "$(ctl 2 "${shop[@]}" put shop/a 1)"
is "and lists it on another node" 'shop/a 1' "$(ctl 3 "${shop[@]}" get shop/ --prefix)"
check "it reads no other key" ctl_fails 'permission denied' 3 "${shop[@]}" get bank/gold
check "nor watches one" ctl_fails 'permission denied' 3 "${shop[@]}" watch bank/gold
check "nor saves a snapshot" ctl_fails 'permission denied' 3 "${shop[@]}" snapshot save "$work/backup"
is "it takes a lock below its prefix" entered "$(ctl 1 "${shop[@]}" lock --ttl 1000 shop/door echo entered)"
is "endpoint health needs no rights" true "$(ctl 1 "${shop[@]}" endpoint health -w json | jq '.[].health')"

is "a certificate selects its token" 'bank/gold 7' "$(ctl 2 "${app[@]}" get bank/gold)"
check "which is no admin" ctl_fails 'permission denied' 2 "${app[@]}" defrag
for command in 'user add anna:secret' 'role add teller' 'role grant-permission teller read bank/ --prefix' \
    'user grant-role anna teller'; do
    read -r -a words <<<"$command"
    ctl 1 "${root[@]}" "${words[@]}" >/dev/null || give_up "etcdctl $command"
done
is "a user reads by its role" 'bank/gold 7' "$(ctl 2 --user anna:secret get bank/gold)"
check "and cannot write" ctl_fails 'permission denied' 3 --user anna:secret put bank/gold 0

admin token revoke shop --yes >/dev/null || give_up "the token is revoked"
check "a revoked token is refused" ctl_fails 'invalid user ID or password' 1 "${shop[@]}" get shop/a
finish
