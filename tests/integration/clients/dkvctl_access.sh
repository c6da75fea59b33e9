#!/bin/bash
# dkvctl against a node with TLS and tokens: an error says whether endpoint, certificate or token is wrong.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/dkvctl_lib.sh
. "$(dirname "$0")/../harness/dkvctl_lib.sh"
need_tool openssl tar

make_work
cd "$work" || exit 1
make_certs() { "$lib_srcdir/scripts/make-certs" "$@" >>made 2>&1 || give_up "certificates are made: $(<made)"; }
make_certs certs n1
make_certs --client shop certs
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=other -keyout other.key \
    -out other.pem 2>>made
"$DKVD" --make-token token >>made 2>&1
# libcurl loads the system's CAs during the handshake, which takes seconds under a sanitizer.
cluster_new 1 memory '[transport]' 'plugin = tls' '[transport "tls"]' "cert = $work/certs/n1.pem" \
    "key = $work/certs/n1.key" "ca = $work/certs/ca.pem" 'client_certs = required' \
    '[access]' 'mode = token' "token_file = $work/token" '[http]' 'header_timeout = 2m'
node_start 1

export DKVCTL_ENDPOINTS=${http[1]}
tls=(--cacert certs/ca.pem --cert certs/shop.pem --key certs/shop.key)
is_up() { "$DKVCTL" health "${tls[@]}" >out 2>&1; }
wait_for 60 is_up || give_up "the node is ready: $(<out)"

expect 6 'the endpoint speaks TLS' get a
expect 6 "name the cluster's CA with --cacert" get a --endpoints "https://${http[1]}"
expect 6 "check that --cacert is this cluster's CA" get a --cacert other.pem
expect 6 'no usable certificate' get a --cacert token
expect 2 'cannot read' get a --cacert nothing
expect 6 'client certificate' get a --cacert certs/ca.pem
expect 6 'client certificate' get a --cacert certs/ca.pem --cert other.pem --key other.key
expect 6 'belong together' get a "${tls[@]}" --key other.key

export DKVCTL_CACERT=certs/ca.pem DKVCTL_CERT=certs/shop.pem DKVCTL_KEY=certs/shop.key
expect 8 'needs a token' status
DKVCTL_TOKEN=dkv_wrong expect 8 'the token is refused' get a
expect 2 'must hold a token' get a --token-file other.pem

export DKVCTL_TOKEN_FILE=token
expect 0 'expires at' token create --ttl 90d shop 'allow write shop/'
mv out shop.token
expect 2 'The token shop exists' token create shop
expect 0 'allow write shop/' token list
expect 0 'Bearer ' put --debug --token-file shop.token shop/a 1
check "--debug does not show the token" test "$(grep -c -F -f shop.token err)" = 0
expect 8 'read' get --token-file shop.token shop/a
expect 0 '' debug bundle debug.tar
check "the bundle has the configuration" grep -q -a '^mode *= token' debug.tar
check "and no token" test "$(grep -c -a -F -f token debug.tar)" = 0
expect 2 'This revokes the token shop' token revoke shop
expect 0 Revoked token revoke --yes shop
expect 8 'the token is refused' put --token-file shop.token shop/a 2
check "the node stops" node_stop 1
finish
