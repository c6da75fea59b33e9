#!/bin/bash
# dkvctl snapshot to-etcd against a real etcd. With an etcdutl, also the steps of the manual.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/etcd/lib.sh
. "$(dirname "$0")/../../etcd/lib.sh"
# shellcheck source=tests/etcd/way_back.sh
. "$(dirname "$0")/../../etcd/way_back.sh"
# shellcheck source=tests/integration/harness/dkvctl_lib.sh
. "$(dirname "$0")/../harness/dkvctl_lib.sh"
need_tool "$ETCD" "$ETCDCTL" "$PYTHON" openssl

helper() { "$PYTHON" -B "$lib_srcdir/tests/integration/etcd/to_etcd_data.py" "$@"; }
ctl() {
    "$ETCDCTL" --endpoints "$real_etcd" --command-timeout 2m --dial-timeout 2m "$@" 2>>"$work/etcdctl.log"
}

etcd_cluster_new 1 memory '[http]' 'request_timeout = 2m'
cluster_start
wait_for 60 all_ready || give_up "the node is ready"
cd "$work" || exit 1
export DKVCTL_ENDPOINTS=${http[1]}
expect 0 '' put --ttl 1h own-ttl x
expect 0 '' put --ttl 2s ended x
expect 0 'Saved' snapshot save small
has_ended() { ! "$DKVCTL" get ended >/dev/null 2>&1; }
wait_for 60 has_ended || give_up "a key of the backup expires"
helper fill "${etcd[1]}" || give_up "dkv is filled"
expect 0 'Saved' snapshot save b

# --- refusals, and users ---

real_etcd_start --max-request-bytes 100000 --bcrypt-cost 4
head -c -1 b >truncated
expect 1 'truncated' snapshot to-etcd truncated "$real_etcd"
expect 2 'file comes first' snapshot to-etcd "http://$real_etcd" b
expect 2 'is a pipe' snapshot to-etcd <(cat small) "$real_etcd"
expect 6 'does not answer like etcd' snapshot to-etcd b "${http[1]}"
expect 9 '"large/2" has 684 KiB' snapshot to-etcd b "$real_etcd"
TMPDIR=$work/absent expect 1 'set TMPDIR' snapshot to-etcd small "$real_etcd"
{
    ctl user add root:secret && ctl user grant-role root root && ctl user add reader:secret &&
        ctl role add reader && ctl role grant-permission reader --prefix read '' &&
        ctl user grant-role reader reader && ctl auth enable
} >>etcdctl.log || give_up "etcd has users"
expect 8 'name a user with --user' snapshot to-etcd small "$real_etcd"
DKVCTL_PASSWORD=secret expect 8 'write all keys' snapshot to-etcd small "$real_etcd" --user reader
ctl --user root:secret role grant-permission reader --prefix readwrite '' >>etcdctl.log
DKVCTL_PASSWORD=secret expect 8 'would not enable authentication' snapshot from-etcd "$real_etcd" part --user reader
DKVCTL_PASSWORD=secret expect 0 'are not copied' snapshot from-etcd "$real_etcd" part --user reader --skip-unsupported
DKVCTL_PASSWORD=secret expect 0 'Saved' snapshot from-etcd "$real_etcd" users --user root
DKVCTL_PASSWORD=secret expect 8 'only a user with the role root' snapshot to-etcd users "$real_etcd" --user reader --yes
DKVCTL_PASSWORD=secret expect 0 'Wrote 1 key and 1 lease' snapshot to-etcd small "$real_etcd" --user root --yes

# etcd counts earlier writes only after its next commit, so one value alone must exceed the quota.
real_etcd_start --quota-backend-bytes 500000
expect 9 'raise --quota-backend-bytes' snapshot to-etcd b "$real_etcd"

# --- the content ---

real_etcd_start --max-txn-ops 50
expect 2 'fencing tokens would fall' snapshot to-etcd b "$real_etcd" </dev/null
expect 0 '"keys":310,"leases":4' snapshot to-etcd b "$real_etcd" -o json --yes
check "etcd has the keys, the leases and the order of a lock's waiters" \
    helper compare "${etcd[1]}" "$real_etcd"
expect 4 'it has 310 keys and 4 leases' snapshot to-etcd b "$real_etcd"

if command -v "$ETCDUTL" >/dev/null; then
    way_back "$DKVCTL"
    check "the manual's steps copy the same" helper compare "${etcd[1]}" "$real_etcd"
    check "and no revision falls" helper rises "${etcd[1]}" "$real_etcd"
else
    note "the manual's steps are not run, because there is no etcdutl"
fi

# --- certificates ---

"$lib_srcdir/scripts/make-certs" --client app certs n1 >made 2>&1 || give_up "certificates are made"
secure=127.0.0.1:$(free_ports 1)
metrics=127.0.0.1:$(free_ports 1)
lib_real_etcd_serves() { [[ $(get "$metrics" /health) = *'"health":"true"'* ]]; }
real_etcd_start --listen-client-urls "https://$secure" --advertise-client-urls "https://$secure" \
    --listen-metrics-urls "http://$metrics" --client-cert-auth --trusted-ca-file certs/ca.pem \
    --cert-file certs/n1.pem --key-file certs/n1.key
expect 0 'Wrote 1 key' snapshot to-etcd small "$secure" --cacert certs/ca.pem --cert certs/app.pem \
    --key certs/app.key --yes

finish
