#!/bin/bash
# Three nodes over TLS: clients by HTTPS, nodes that have to prove who they are, and certificates that
# change, break and are revoked while clients go on.
#
# stages: gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq openssl
need_built "$LOAD"

# No request may fail here, so a machine that stands still for a while must not cause an election.
cluster_new 3 memory
export DKV_RAFT_DISK_STALL_TIMEOUT=1m DKV_HTTP_REQUEST_TIMEOUT=1m
certs=$work/certs
make_certs() { "$lib_srcdir/scripts/make-certs" "$@" >>"$work/make-certs" 2>&1; }
make_certs "$certs" n1 n2 n3 || give_up "the certificates are made: $(cat "$work/make-certs")"
make_certs --client gone "$certs" || give_up "a client gets a certificate: $(cat "$work/make-certs")"
make_certs --revoke gone "$certs" || give_up "there is a revocation list: $(cat "$work/make-certs")"
make_certs "$certs" moved=10.0.0.9 && make_certs "$certs" moved
check "a new certificate is for the same addresses" \
    grep -q 'IP Address:10.0.0.9' <(openssl x509 -in "$certs/moved.pem" -noout -ext subjectAltName)
for i in 1 2 3; do
    # What the node reads is apart from what make-certs has made, so that a test can exchange it.
    mkdir -m 700 "$work/tls$i"
    cp -p "$certs/n$i.pem" "$certs/n$i.key" "$certs/ca.pem" "$certs/crl.pem" "$work/tls$i"
    printf '%s\n' '[transport]' 'plugin = tls' '[transport "tls"]' "cert = $work/tls$i/n$i.pem" \
        "key = $work/tls$i/n$i.key" "ca = $work/tls$i/ca.pem" "crl = $work/tls$i/crl.pem" >>"$work/n$i.conf"
done

# https I PATH [ARGUMENT...]: what node I answers a client that trusts the CA.
https() {
    local port=${http[$1]##*:} path=$2
    shift 2
    curl -s --max-time 20 --cacert "$certs/ca.pem" "$@" "https://localhost:$port$path"
}
is_healthy() { "$DKVD" --config "$work/n$1.conf" --health 2>"$work/health"; }
are_healthy() { is_healthy 1 && is_healthy 2 && is_healthy 3; }
log_has() { grep -qF -e "$2" "$work/n$1.log"; } # log_has I TEXT

cluster_start
check "three nodes over TLS are ready, as dkvd --health sees it" wait_for 60 are_healthy
https 1 /kv/a -X PUT --data-binary one >"$work/out"
is "what is written on one" one "$(https 2 /kv/a)"
check "GET /node says when the certificate expires" test "$(https 1 /node | jq -r .certificate_expires | wc -c)" = 21

# --- who is not let in ---

is "plain HTTP is refused" https_needed "$(curl -s --max-time 20 "http://${http[1]}/kv/a" | jq -r .code)"
check "and the log says what it was" wait_for 20 log_has 1 "event=http.client_refused"
make_certs "$work/other" n2 || give_up "another CA makes a certificate"
# handshake CERT: whether node 1 takes it at the port for nodes; TLS 1.3 tells the client after its own part.
handshake() {
    timeout 30 openssl s_client -connect "${peer[1]}" -cert "$1.pem" -key "$1.key" -CAfile "$certs/ca.pem" \
        -alpn dkv/1 -ign_eof >"$work/handshake" 2>&1 </dev/null
    grep -q 'Server certificate' "$work/handshake" && ! grep -q -i 'alert' "$work/handshake"
}
is_refused() { ! handshake "$1" && grep -q -i 'alert' "$work/handshake"; }
check "a node with a certificate may begin to talk" wait_for 60 handshake "$certs/n2"
check "a node's certificate of another CA is refused" wait_for 60 is_refused "$work/other/n2"
check "and so is one that was revoked" wait_for 60 is_refused "$certs/gone"
cp -p "$certs/n2.pem" "$work/tls2/as-n3.pem"
cp -p "$certs/n2.key" "$work/tls2/as-n3.key"
node_stop 3
rc=0
"$DKVD" --config "$work/n3.conf" --set "transport.tls.cert=$work/tls2/as-n3.pem" \
    --set "transport.tls.key=$work/tls2/as-n3.key" >"$work/start" 2>&1 </dev/null || rc=$?
is "a node with another node's certificate does not start: exit code" 78 "$rc"
check "and says whose it is" grep -q 'n2' "$work/start"
node_start 3
check "with its own it is back" wait_for 60 are_healthy

# --- certificates change while clients go on ---

ROTATIONS=100
for set in a b; do
    make_certs "$certs" n1
    mkdir "$work/$set"
    cp -p "$certs/n1.pem" "$certs/n1.key" "$work/$set"
done
"$LOAD" --json --tls --ca "$certs/ca.pem" -d 600 --rate 300 --keys 100 -c 8 --warmup 0 --timeout 100000 \
    "localhost:${http[1]##*:}" >"$work/load.json" 2>"$work/load.err" &
load=$!
lib_tests_pids+=("$load")
reloads() { [ "$(grep -c 'it expires on' "$work/n1.log")" -ge "$1" ]; }
rotated=0
for ((i = 1; i <= ROTATIONS; i++)); do
    if [ $((i % 2)) = 0 ]; then set=a; else set=b; fi
    cp -p "$work/$set/n1.key" "$work/tls1/new.key" && cp -p "$work/$set/n1.pem" "$work/tls1/new.pem"
    mv "$work/tls1/new.key" "$work/tls1/n1.key" && mv "$work/tls1/new.pem" "$work/tls1/n1.pem"
    kill -HUP "${pids[1]}"
    wait_for 60 reloads "$i" && rotated=$((rotated + 1))
    [ "$(https 1 /kv/a)" = one ] || not_ok "a new connection after rotation $i"
done
is "certificates that were taken over" "$ROTATIONS" "$rotated"
kill -INT "$load"
wait "$load"
is "requests that failed meanwhile" 0 "$(jq .failed "$work/load.json")"
check "and many did not" test "$(jq '.put.count + .get.count' "$work/load.json")" -gt "$ROTATIONS"

echo 'client_certs = optional' >>"$work/n1.conf"
kill -HUP "${pids[1]}"
check "a new option is taken over too" wait_for 60 log_has 1 'applied=transport.tls.client_certs'
check "and nothing needs a restart" test -z "$(grep needs_restart "$work/n1.log")"

echo 'no certificate' >"$work/tls1/n1.pem"
kill -HUP "${pids[1]}"
check "a broken file is told" wait_for 60 log_has 1 "the old certificate and options stay in use"
is "and the old certificate works on" one "$(https 1 /kv/a)"
cp -p "$work/a/n1.pem" "$work/tls1/n1.pem"
cp -p "$work/a/n1.key" "$work/tls1/n1.key"

# --- a node is revoked: without SIGHUP, on connections that are open ---

make_certs --revoke n3 "$certs"
for i in 1 2; do cp -p "$certs/crl.pem" "$work/tls$i/crl.pem"; done
is_out() { log_has 1 "it does not prove that it is node n3"; }
since=$SECONDS
check "a certificate that was revoked ends the connections of its node" wait_for 90 is_out
check_in_full "within a minute" test $((SECONDS - since)) -le 60
go_on() { https 1 /kv/b -f -X PUT --data-binary two >"$work/out" && [ "$(https 2 /kv/b)" = two ]; }
check "the others go on" wait_for 60 go_on
is_cut_off() { ! is_healthy 3; }
check "and it has no majority any more" wait_for 60 is_cut_off
says_why() { is_cut_off && grep -qF 'the certificate of this node was revoked' "$work/health"; }
check "and says why the others do not let it in" wait_for 60 says_why
finish
