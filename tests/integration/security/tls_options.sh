#!/bin/bash
# One node with TLS whose options and files change while it runs: certificates of clients, a reload that fails, a new
# certificate, and a new CA as docs/certificates.md describes it.
# shellcheck disable=SC2016,SC2119,SC2120,SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq openssl

cluster_new 1 moody '[http]' 'transport = tls'
mood() { echo "$1" >"$work/mood.new" && mv "$work/mood.new" "$work/mood"; }
mood fine
printf '[storage "moody"]\nwraps = memory\nmood = %s\n' "$work/mood" >>"$work/n1.conf"
make_certs() { "$lib_srcdir/scripts/make-certs" "$@" >"$work/made" 2>&1 || give_up "make-certs: $(cat "$work/made")"; }
make_certs "$work/old" n1
make_certs --client alice "$work/clients"
mkdir -m 700 "$work/tls"
cp -p "$work"/old/{n1.pem,n1.key,ca.pem} "$work/tls"
printf '%s\n' '[transport "tls"]' "cert = $work/tls/n1.pem" "key = $work/tls/n1.key" "ca = $work/tls/ca.pem" \
    >>"$work/n1.conf"
alice=(--cert "$work/clients/alice.pem" --key "$work/clients/alice.key")

https() { curl -s -f -m 60 --cacert "$work/tls/ca.pem" -o "$work/out" "$@" "https://${http[1]}/node"; }
is_healthy() { "$DKVD" --config "$work/n1.conf" --health 2>"$work/health"; }
log_has() { grep -qF -e "$1" "$work/n1.log"; }
# reload TEXT: what the log says then
reload() {
    : >"$work/n1.log"
    kill -HUP "${pids[1]}"
    wait_for 60 log_has "$1"
}
# put FILE NAME: in one step, because the node may look at any time
put() { cp -p "$1" "$work/tls/new" && mv "$work/tls/new" "$work/tls/$2"; }

node_start 1
wait_for 60 is_healthy || give_up "a node with TLS is ready"
https
is "a new certificate does not expire soon" false "$(jq .certificate_expires_soon "$work/out")"

# --- how connections end ---

# -ign_eof: it reads until the server ends, and fails if that comes without close_notify.
ends_in_order() {
    printf 'GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' |
        timeout "$lib_patience" openssl s_client -connect "${http[1]}" -ign_eof -msg >"$work/out" 2>&1 &&
        grep -q '^<<< .*close_notify' "$work/out"
}
check "the node says close_notify" ends_in_order
exec {stalled}<>"/dev/tcp/127.0.0.1/${http[1]##*:}"
printf '\026\003\001' >&"$stalled"
check "a handshake that stops is ended, and logged" wait_for 60 log_has 'its handshake did not end in time'
is "with no plain text" '' "$(timeout "$lib_patience" cat <&"$stalled")"
exec {stalled}>&-

# --- a new certificate ---

shows() { # shows FILE: a new handshake has this certificate
    timeout "$lib_patience" openssl s_client -connect "${http[1]}" 2>/dev/null </dev/null | openssl x509 2>/dev/null |
        cmp -s - "$1"
}
check "the node shows its certificate" shows "$work/old/n1.pem"
make_certs --days 13 "$work/old" n1
put "$work/old/n1.key" n1.key && put "$work/old/n1.pem" n1.pem
check "and a new one without a signal" wait_for 60 shows "$work/old/n1.pem"
is_far_from_its_end() {
    https && jq -e '.certificate.lifetime_s < 15 * 86400 and (.certificate_expires_soon | not)' "$work/out" >/dev/null
}
check "a short lifetime alone is no cause for a warning" wait_for 60 is_far_from_its_end

# --- cipher suites ---

aes128=ECDHE-ECDSA-AES128-GCM-SHA256 aes256=ECDHE-ECDSA-AES256-GCM-SHA384
takes() { https --tls-max 1.2 --ciphers "$1"; }
set_ciphers() { sed -i '/^ciphers/d' "$work/n1.conf" && echo "ciphers = $1" >>"$work/n1.conf" && reload "$2"; }
check "a weak suite is refused" set_ciphers "$aes256:AES128-SHA" "'AES128-SHA' is not among"
check "and a repeated one" set_ciphers "$aes256:$aes256" 'is listed twice'
check "and a list that the key cannot use" set_ciphers ECDHE-RSA-AES256-GCM-SHA384 'do ciphers'
check "so the default stays" takes "$aes128"
check "ciphers is reloaded" set_ciphers "$aes256" transport.tls.ciphers
check "and leaves only its suites" eval 'takes "$aes256" && ! takes "$aes128"'

# --- a reload that fails, and then one that does not ---

printf '%s\n' 'client_certs = required' "client_ca = $work/tls/clients.pem" >>"$work/n1.conf"
check "a file is missing: the whole reload is refused" reload 'event=conf.rejected'
check "with the place and the reason" grep -q 'n1.conf:[0-9]*.*clients.pem: No such file' "$work/n1.log"
check "and nothing is said to be applied" eval '! logged 1 conf.reloaded'
check "so clients without a certificate still come in" https
check "--health says that the files are wrong, not the node" \
    eval '! is_healthy && grep -qF "may run with those that it has read before" "$work/health"'
put "$work/clients/ca.pem" clients.pem
check "with the file it is applied" reload 'transport.tls.client_certs'
check "a client without a certificate is refused" eval '! https'
check "one with a certificate of the clients' CA is not" https "${alice[@]}"
check "and the node can still ask itself" wait_for 60 is_healthy

# --- the node begins again in the same process, because its storage has lost its content ---

: >"$work/n1.log"
put "$work/n1.conf" n1.pem
mood lost
writes() { curl -s -f -m 10 --cacert "$work/tls/ca.pem" "${alice[@]}" -o "$work/out" -X PUT -d x "https://${http[1]}/kv/a"; }
is_lost() {
    writes
    logged 1 storage.lost
}
wait_for 60 is_lost || give_up "the storage is lost"
mood fine
check "it begins again, although its certificate file is broken" \
    eval 'wait_for 60 logged 1 node.started && wait_for 60 https "${alice[@]}"'
check "and what a reload has brought is still in force" eval '! https'
put "$work/old/n1.pem" n1.pem

# live_again [COMMAND...]: the command runs while the old life ends
live_again() {
    : >"$work/n1.log"
    mood lost
    wait_for 60 is_lost || give_up "the storage is lost again"
    "$@"
    mood fine
    wait_for 60 logged 1 node.started || give_up "the node begins again"
}
refused_files() { https "${alice[@]}" && jq -e .refused.files "$work/out"; }
has_refused_more() { [ "$(refused_files || echo 0)" -gt "$before" ]; }
before=$(wait_for 60 refused_files)
put "$work/n1.conf" n1.key
check "a node whose lives are short says that a file is broken" \
    wait_for 60 eval 'live_again && has_refused_more'
make_certs "$work/old" n1
put "$work/old/n1.key" n1.key && put "$work/old/n1.pem" n1.pem
check "and takes over a new certificate" \
    wait_for 60 eval 'live_again && shows "$work/old/n1.pem"'

wait_for 60 writes || give_up "the node takes writes again"
# A request whose body does not come keeps the old life for some seconds.
begin_slow_request() {
    curl -s -v -m 60 --cacert "$work/tls/ca.pem" "${alice[@]}" -T - "https://${http[1]}/kv/slow" \
        <&"$lib_silence" >"$work/slow" 2>&1 &
    slow=$!
    lib_tests_pids+=("$slow")
    wait_for 60 eval 'is_under_way || ! kill -0 "$slow" 2>/dev/null' && is_under_way
}
is_under_way() { grep -q '100 Continue' "$work/slow"; }
# A life that began before the storage was fine again ends by itself, and may take the request with it.
wait_for 60 begin_slow_request || give_up "a request is under way"
live_again eval 'kill -HUP "${pids[1]}"; kill "$slow"'
check "a SIGHUP between two lives is not lost" wait_for 60 logged 1 conf.reloaded

# --- another CA ---

make_certs "$work/new" n1
cat "$work"/{old,new}/ca.pem >"$work/both" && put "$work/both" ca.pem
cat "$work"/{old,new,clients}/crl.pem >"$work/both" && put "$work/both" crl.pem
echo "crl = $work/tls/crl.pem" >>"$work/n1.conf"
check "both CAs are trusted" reload 'transport.tls.crl'
put "$work/new/n1.key" n1.key && put "$work/new/n1.pem" n1.pem
check "the certificate of the new one is taken" reload 'event=conf.reloaded'
put "$work/new/ca.pem" ca.pem
check "and the old CA can go" reload 'event=conf.reloaded'
check "clients that know only the new one come in" https "${alice[@]}"
make_certs --days 4000 "$work/new" n1
check "make-certs says when the CA ends before a certificate" grep -qF 'ca.pem expires before' "$work/made"
check "the node stops in good order" node_stop 1

: >"$work/n1.log"
DKV_HTTP_LISTEN=0.0.0.0:${http[1]##*:} node_start 1
check "a port that requires certificates needs no access.mode" wait_for 60 logged 1 node.started
finish
