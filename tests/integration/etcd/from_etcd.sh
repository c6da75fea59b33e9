#!/bin/bash
# dkvctl snapshot from-etcd against a real etcd, and its backup in a node that serves etcd's API.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/etcd/lib.sh
. "$(dirname "$0")/../../etcd/lib.sh"
# shellcheck source=tests/integration/harness/dkvctl_lib.sh
. "$(dirname "$0")/../harness/dkvctl_lib.sh"
need_tool "$ETCD" etcdctl "$PYTHON" openssl

helper() { "$PYTHON" "$lib_srcdir/tests/integration/etcd/from_etcd_data.py" "$@"; }
ctl() { etcdctl --command-timeout 2m --dial-timeout 2m "$@" >>"$work/etcdctl.log" 2>&1; }

etcd_cluster_new 1 memory '[http]' 'request_timeout = 2m'
cluster_start
real_etcd_start
cd "$work" || exit 1
export DKVCTL_ENDPOINTS=${http[1]} ETCDCTL_ENDPOINTS=$real_etcd ETCDCTL_API=3
from=(snapshot from-etcd "$real_etcd")

# --- the command line ---

expect 0 '"keys":0' "${from[@]}" empty.backup -o json
unused=127.0.0.1:$(free_ports 1)
expect 6 'that etcd runs there' snapshot from-etcd "$unused" b
expect 6 'does not answer like etcd' snapshot from-etcd "${http[1]}" b
expect 2 'use --user' snapshot from-etcd "http://root:secret@$real_etcd" b
expect 2 'only a name' "${from[@]}" b --user root:secret
expect 2 'needs --password-file' "${from[@]}" b --user root
DKVCTL_TOKEN=dkv_secret DKVCTL_PASSWORD=secret expect 0 'Saved' "${from[@]}" b --user root --debug
check "etcd never gets dkv's token" eval '! grep -q Authorization err'
check "--debug hides the password" eval '! grep -q secret err'

# --- a writer that goes on ---

# meanwhile CODE TEXT COMMAND: the command runs after the first page was read.
meanwhile() {
    local port
    port=$(free_ports 1)
    : >relay.out
    helper relay "$real_etcd" "$port" "$3" >relay.out 2>>relay.log &
    wait_for 60 grep -q listening relay.out || give_up "the relay listens"
    expect "$1" "$2" snapshot from-etcd "127.0.0.1:$port" b
    wait $!
}

for i in {10..30}; do
    echo "put small/$i $i"
done | (echo && cat && echo && echo) | ctl txn
lease=$(etcdctl lease grant 3000 | cut -d ' ' -f 2)
ctl put leader a --lease "$lease"
cp b older
meanwhile 4 'the key "small/30" has changed' 'etcdctl put small/30 new'
meanwhile 4 'the key "small/29" has changed' 'etcdctl del small/29'
meanwhile 4 'the key "small/28" has changed' "etcdctl put small/28 x --lease $lease"
meanwhile 4 'the key "late" has changed' "etcdctl put leader b --lease $lease; etcdctl put late x"
meanwhile 1 'has been compacted' \
    "etcdctl compact \$(etcdctl put leader c --lease $lease -w fields | sed -n 's/.*Revision. : //p')"
check "a failure leaves the older file" cmp -s b older
meanwhile 0 'Saved' "etcdctl put leader d --lease $lease; etcdctl lease revoke $lease"
check "a warning says that keys with a lease have changed" grep -q 'the backup lacks those changes' err
check "and that a lease has ended" grep -q '2 keys will go right after the restore' err
expect 0 'Restored 22 keys' snapshot restore -y b
has_ended() { [ "$(status_of "http://${http[1]}/kv/leader")" = 404 ]; }
check "the keys of a lease that has ended meanwhile go after the restore" wait_for 60 has_ended

# --- what does not fit ---

long=$(printf 'k%.0s' {1..501})
ctl put "$long" x
curl -fsS --noproxy '*' -d '{"key":"AHplcm8b"}' "http://$real_etcd/v3/kv/put" >/dev/null
expect 9 'kkk..." has 501 bytes, and --key-max is 500' "${from[@]}" b --key-max 500B
check "all keys that do not fit are named" grep -qF '"\x00zero\x1b" begins with a zero byte' err
curl -fsS --noproxy '*' -d '{"key":"AHplcm8b"}' "http://$real_etcd/v3/kv/deleterange" >/dev/null
expect 0 'Saved' "${from[@]}" b
expect 9 '"small/30" has a value of 3 bytes' "${from[@]}" b --value-max 2B
ctl del --from-key ''

# --- the content ---

helper fill "$real_etcd" || give_up "etcd is filled"
expect 0 '"keys":5023' "${from[@]}" b -o json --debug
check "a page that is too long is asked for again" grep -q 'answer is too long' err
expect 0 'Restored 5023 keys' snapshot restore -y --end-locks b
check "dkv has etcd's records and leases, and conditions on them hold" \
    helper compare "$real_etcd" "${etcd[1]}"
ctl del --from-key more/
ctl del --prefix many/

# --- etcd's own snapshot ---

ctl snapshot save etcd.db
expect 1 'looks like a snapshot of etcd' snapshot verify etcd.db
expect 0 '"keys":9' snapshot from-etcd etcd.db b -o json
head -c -1 etcd.db >cut.db
expect 1 'cut.db is truncated' snapshot from-etcd cut.db b

# --- users ---

ctl user add 'root:pass "word"'
ctl user grant-role root root
ctl user add guest:guest
ctl role add shop
ctl role grant-permission shop write shop/ --prefix
ctl user grant-role guest shop
ctl auth enable || give_up "etcd has users"
echo 'pass "word"' >password
expect 8 'name a user with --user' "${from[@]}" b
DKVCTL_PASSWORD=wrong expect 8 'invalid user ID or password' "${from[@]}" b --user root
DKVCTL_PASSWORD=guest expect 8 'must be able to read all keys' "${from[@]}" b --user guest
expect 0 'Saved' "${from[@]}" b --user root --password-file password
is "a warning names the users that need a password" '  guest' "$(grep '^  ' err)"
expect 0 '' snapshot restore --yes --end-locks --with-tokens b
expect 8 'log in with --user' count
expect 0 '"has_password":false,"roles":["shop"' user list guest -o json --user root --password-file password
expect 0 '"type":"write","prefix":"shop/"' role list -o json --user root --password-file password

# --- certificates ---

{ "$lib_srcdir/scripts/make-certs" certs n1 && "$lib_srcdir/scripts/make-certs" --client app certs; } \
    >made 2>&1 || give_up "certificates are made: $(<made)"
secure=127.0.0.1:$(free_ports 1)
lib_real_etcd_serves() { [[ $(get "$metrics" /health) = *'"health":"true"'* ]]; }
metrics=127.0.0.1:$(free_ports 1)
real_etcd_start --listen-client-urls "https://$secure" --advertise-client-urls "https://$secure" \
    --listen-metrics-urls "http://$metrics" --client-cert-auth --trusted-ca-file certs/ca.pem \
    --cert-file certs/n1.pem --key-file certs/n1.key
tls=(--cacert certs/ca.pem --cert certs/app.pem --key certs/app.key)
ETCDCTL_ENDPOINTS=https://$secure ctl "${tls[@]}" put a b
expect 6 'client certificate' snapshot from-etcd "$secure" b --cacert certs/ca.pem
expect 0 "b.kept-" snapshot from-etcd "$secure" b "${tls[@]}"
expect 0 '"keys":1' snapshot from-etcd "$secure" b "${tls[@]}" -o json

finish
