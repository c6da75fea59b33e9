#!/bin/bash
# Certificates as CAs issue them, with openssl and curl: roles, key types, file formats and chains.
# Each works with every allowed protocol version, or --check-config names the cause.
# TLS_LARGE_KEYS=1 adds RSA with 3072 and 4096 bits, which take seconds to generate.
#
# stages: full:gcc full:asan tsan
# shellcheck disable=SC2016,SC2119,SC2120,SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl openssl

umask 077
cluster_new 1 memory
DKVD=$(realpath "$DKVD")
cd "$work" || exit 99
cp n1.conf base.conf
# The results must not depend on which algorithms the system's openssl.cnf enables.
: >openssl.cnf
export OPENSSL_CONF=$work/openssl.cnf

# --- certificates ---

run() { "$@" >made 2>&1 || give_up "$*: $(cat made)"; }
ec() { run openssl genpkey -algorithm EC -pkeyopt "ec_paramgen_curve:$2" -out "$1.key"; }
# issue NAME KEY ISSUER EXTENSION...: writes NAME.pem for KEY.key. ISSUER - signs it with that key.
issue() {
    local name=$1 key=$2 signer=(-CA "$3.pem" -CAkey "$3.key")
    [ "$3" != - ] || signer=(-key "$key.key")
    printf '%s\n' "${@:4}" >extensions
    run openssl req -new -key "$key.key" -subj "${subject:-/CN=$name}" -out request.csr
    run openssl x509 -req -in request.csr "${signer[@]}" -days "${days:-30}" -extfile extensions \
        -out "$name.pem"
    # Newer versions of OpenSSL refuse negative days, so an expired certificate is one whose second has passed.
    [ "${days:-}" != 0 ] || sleep 1.1
}
is_ca=('basicConstraints=critical,CA:true' 'keyUsage=keyCertSign,cRLSign')
authority() { ec "$1" P-256 && issue "$1" "$1" "$2" "${is_ca[@]}" "${@:3}"; }
for_web=('subjectAltName=IP:127.0.0.1' 'extendedKeyUsage=serverAuth')

authority root -
authority policy root
authority issuing policy extendedKeyUsage=serverAuth
authority private -

kinds=(P-256 P-384 P-521 ED25519 ED448 RSA RSA-PSS)
for kind in P-256 P-384 P-521; do ec "$kind" "$kind"; done
for kind in ED25519 ED448 RSA RSA-PSS; do run openssl genpkey -algorithm "$kind" -out "$kind.key"; done
for bits in ${TLS_LARGE_KEYS:+3072 4096}; do
    run openssl genpkey -algorithm RSA -pkeyopt "rsa_keygen_bits:$bits" -out "RSA-$bits.key"
    kinds+=("RSA-$bits")
done
for kind in "${kinds[@]}"; do
    issue "web-$kind" "$kind" root "${for_web[@]}"
    issue "client-$kind" "$kind" private extendedKeyUsage=clientAuth
done
issue web P-256 issuing "${for_web[@]}" 'authorityInfoAccess=caIssuers;URI:http://127.0.0.1/issuing'
cat web.pem issuing.pem policy.pem >fullchain.pem

# --- the node ---

# section NAME CERT KEY [LINE...]
section() { printf '%s\n' "[transport \"$1\"]" 'plugin = tls' "cert = $work/$2" "key = $work/$3" "${@:4}"; }
# configure CERT KEY [LINE...]: HTTPS for clients only.
configure() { { cat base.conf && printf '[http]\ntransport = web\n' && section web "$@"; } >n1.conf; }
check_config() { "$DKVD" --config n1.conf --check-config >out 2>&1; }
shows() { grep -qF -e "$1" out || { sed 's/^/# /' out && false; }; }
# refuses TEXT CERT KEY [LINE...]
refuses() { configure "${@:2}" && ! check_config && shows "$1"; }
has_reloaded() { grep -q -e event=conf.reloaded -e event=conf.rejected n1.log; }
reload() {
    configure "$@"
    : >n1.log
    kill -HUP "${pids[1]}"
    wait_for 60 has_reloaded && logged 1 conf.reloaded && return 0
    sed 's/^/# /' n1.log
    return 1
}
https() { curl -sS -f -m 100 --noproxy '*' --cacert "${trusted:-root}.pem" -o body "$@" "https://${http[1]}/livez" 2>out; }
answers_all_versions() {
    https --tlsv1.3 "$@" && https --tls-max 1.2 "$@" && return 0
    sed 's/^/# /' out
    return 1
}
serves() { reload "$@" && answers_all_versions; }
is_healthy() { "$DKVD" --config "n${1:-1}.conf" --health >out 2>&1; }
greet() { timeout "$lib_patience" openssl s_client -connect "${http[1]}" -CAfile root.pem "$@" >out 2>&1 </dev/null; }
chain() { greet && sed -n 's/^ *[0-9] s:CN *= *//p' out | xargs; }

# --- a public CA's certificate, for clients only ---

configure fullchain.pem P-256.key
node_start 1
wait_for 60 is_healthy || give_up "a node with a serverAuth certificate and no ca is ready"
check "a certificate for serverAuth alone serves clients" answers_all_versions
check "HTTP/1.0 in ALPN" https --http1.0
check "no ALPN" https --no-alpn
check "h2 and HTTP/1.1 in ALPN" eval 'greet -alpn h2,http/1.0,http/1.1 && shows "ALPN protocol: http/1.1"'
for group in X25519 P-384 P-521 X448; do
    check "a key exchange on $group" \
        eval 'https --tls-max 1.2 --curves "$group:P-256" && https --tlsv1.3 --curves "$group"'
done
check "TLS 1.2 takes the fast key exchange too" \
    eval 'greet -tls1_2 -curves P-521:P-256:X25519 && shows "Temp Key: X25519"'

subject=/ issue nameless P-256 root subjectAltName=critical,IP:127.0.0.1
check "an empty subject and no extendedKeyUsage" serves nameless.pem P-256.key
issue wildcard P-256 root 'subjectAltName=DNS:*.kv.test,URI:spiffe://a/b,URI:urn:c' extendedKeyUsage=serverAuth
check "a wildcard" eval 'reload wildcard.pem P-256.key && greet -verify_return_error -verify_hostname a.kv.test'
issue alone P-256 - "${for_web[@]}"
trusted=alone check "a self-signed certificate" serves alone.pem P-256.key
check "ca may be unrelated" serves fullchain.pem P-256.key "ca = $work/private.pem"

# --- key types ---

mutual=('client_certs = required' "client_ca = $work/private.pem")
for kind in "${kinds[@]}"; do
    reload "web-$kind.pem" "$kind.key" "${mutual[@]}" || give_up "a server key of $kind is accepted"
    check "$kind for the server" answers_all_versions --cert client-P-256.pem --key P-256.key
    check "and for the client" answers_all_versions --cert "client-$kind.pem" --key "$kind.key"
done
issue workload P-256 private 'subjectAltName=URI:spiffe://a/b,URI:urn:c,email:a@kv.test'
check "a client with several foreign URIs" answers_all_versions --cert workload.pem --key P-256.key
check "a client without a certificate is refused" eval '! https'
check "so is another one for serverAuth" eval '! https --cert web-P-256.pem --key P-256.key'
check "--health passes with the node's own" wait_for 60 is_healthy

ec brainpool brainpoolP256r1
issue brainpool brainpool root "${for_web[@]}"
check "an unusual curve is named" refuses 'the curve brainpoolP256r1 is not supported' brainpool.pem brainpool.key
run openssl genpkey -algorithm RSA-PSS -pkeyopt rsa_pss_keygen_md:sha224 -out restricted.key
issue restricted restricted root "${for_web[@]}"
check "so is a key that no handshake can use" \
    refuses 'a TLS 1.3 handshake with its RSA-PSS key fails' restricted.pem restricted.key
printf '%s\n' 'openssl_conf = init' '[init]' 'ssl_conf = ssl' '[ssl]' 'system_default = policy' \
    '[policy]' 'SignatureAlgorithms = ECDSA+SHA256' >policy.cnf
OPENSSL_CONF=$work/policy.cnf check "and one that the system's policy rules out" \
    refuses 'SignatureAlgorithms in openssl.cnf' web-ED448.pem ED448.key

# --- file formats ---

run openssl pkey -in RSA.key -traditional -out pkcs1.key
check "PKCS#1" serves web-RSA.pem pkcs1.key
{ openssl ecparam -name prime256v1 && openssl pkey -in P-256.key -traditional; } >sec1.key
check "SEC1 behind its parameters" serves fullchain.pem sec1.key
run openssl x509 -in web-RSA.pem -outform DER -out web.der
run openssl x509 -in root.pem -outform DER -out root.der
run openssl pkey -in RSA.key -outform DER -out key.der
check "DER" serves web.der key.der "ca = $work/root.der"
run openssl pkcs8 -topk8 -nocrypt -in ED25519.key -outform DER -out pkcs8.der
check "PKCS#8 in DER" serves web-ED25519.pem pkcs8.der
cat issuing.pem P-256.key web.pem policy.pem >combined.pem
check "key and chain in one file" serves combined.pem combined.pem
for file in web.pem issuing.pem policy.pem P-256.key; do
    printf '\357\273\277' && sed 's/$/\r/' "$file"
done >windows.pem
check "CRLF, and a byte order mark before each part" serves windows.pem windows.pem
printf %s "$(<web.pem)" "$(<issuing.pem)" "$(<policy.pem)" >joined.pem
check "parts without a final line feed" serves joined.pem P-256.key

run openssl pkey -in P-256.key -aes128 -passout pass:secret -out locked.key
run openssl pkey -in P-256.key -aes128 -passout pass:secret -traditional -out locked-sec1.key
run openssl pkcs8 -topk8 -in P-256.key -passout pass:secret -outform DER -out locked.der
for file in locked.key locked-sec1.key locked.der; do
    check "$file is encrypted" refuses 'the key is encrypted' fullchain.pem "$file"
done
run openssl pkcs12 -export -in web.pem -inkey P-256.key -passout pass:secret -out web.p12
check "PKCS#12 is named" refuses 'this is PKCS#12' web.p12 web.p12
run openssl crl2pkcs7 -nocrl -certfile fullchain.pem -out web.p7b
check "PKCS#7 is named" refuses 'this is PKCS#7' web.p7b P-256.key
check "a request is named" refuses 'certificate signing request' request.csr P-256.key
base64 fullchain.pem >encoded
check "base64 is named" refuses 'PEM in base64' encoded P-256.key
configure fullchain.pem P-256.key
echo "key = $(base64 -w 0 P-256.key)" >pasted && sed -i -e '/^key = /{r pasted' -e 'd}' n1.conf
check "a key in place of its path is named, and not printed" \
    eval '! check_config && shows "not its content" && ! grep -q LS0t out'
{ cat web.pem && head -c 20 issuing.pem; } >short.pem
check "a file that ends in a BEGIN line is damaged" refuses 'is corrupted' short.pem P-256.key

# --- chains ---

cat policy.pem root.pem web.pem issuing.pem >shuffled.pem
check "a chain in any order" serves shuffled.pem P-256.key
is "is sent from the leaf upwards" 'web issuing policy root' "$(chain)"
cat root.pem policy.pem issuing.pem >bundle.pem
check "intermediate CAs that only ca has are sent too" serves web.pem P-256.key "ca = $work/bundle.pem"
check "a missing intermediate CA is refused" refuses 'append its intermediate CA' web.pem P-256.key "ca = $work/root.pem"
check "without ca the log warns of it" \
    eval 'reload web.pem P-256.key && wait_for 60 grep -q "lacks the certificate of its issuer" n1.log'
authority old-root -
subject=/CN=root issue cross root old-root "${is_ca[@]}"
subject=/CN=root days=0 issue expired-cross root old-root "${is_ca[@]}"
cat expired-cross.pem cross.pem fullchain.pem >crossed.pem
check "a cross-signed root, beside an expired version" serves crossed.pem P-256.key "ca = $work/root.pem"
trusted=old-root check "also for clients that trust the old root" answers_all_versions

# --- what clients would refuse ---

check "clientAuth alone" refuses extendedKeyUsage client-P-256.pem P-256.key
issue no-signing RSA root "${for_web[@]}" keyUsage=keyEncipherment
check "a key that may not sign" refuses 'keyUsage lacks digitalSignature' no-signing.pem RSA.key
days=0 issue expired P-256 root "${for_web[@]}"
check "an expired certificate" refuses 'the certificate expired on' expired.pem P-256.key
subject=/CN=issuing days=0 issue expired-issuing issuing policy "${is_ca[@]}"
cat web.pem expired-issuing.pem >stale.pem
check "an expired intermediate CA" refuses 'of a CA above it expired on' stale.pem P-256.key
check "client certificates without a CA" refuses 'set client_ca' fullchain.pem P-256.key 'client_certs = optional'

# --- a revocation list in DER, of the clients' CA alone ---

printf '%s\n' '[ca]' 'default_ca = here' '[here]' 'database = index' 'default_md = sha256' >ca.conf
: >index
sign=(openssl ca -config ca.conf -cert private.pem -keyfile private.key)
run "${sign[@]}" -revoke client-P-384.pem
run "${sign[@]}" -gencrl -crldays 1 -out crl.pem
run openssl crl -in crl.pem -outform DER -out crl.der
check "the server's CA needs no revocation list" \
    reload fullchain.pem P-256.key "${mutual[@]}" "ca = $work/root.pem" "crl = $work/crl.der"
check "a client passes" https --cert client-P-256.pem --key P-256.key
check "a revoked one does not" eval '! https --cert client-P-384.pem --key P-384.key'
check "--health still passes" wait_for 60 is_healthy
check "the node stops cleanly" node_stop 1

# --- different certificates, keys and CAs for clients and peers ---

rm -r n1
cluster_new 3 memory '[http]' 'transport = web' '[peer]' 'transport = nodes' \
    "$(section web fullchain.pem P-256.key)"
for i in 1 2 3; do cp "n$i.conf" "base$i.conf"; done
# for_peers NODE CERT KEY [LINE...]
for_peers() { { cat "base$1.conf" && section nodes "${@:2}"; } >"n$1.conf"; }
peers_refuse() { for_peers 1 "${@:2}" && ! check_config && shows "$1"; }
private=("ca = $work/private.pem")

check "peers need clientAuth" peers_refuse 'lacks clientAuth' fullchain.pem P-256.key "ca = $work/root.pem"
check "and ca" peers_refuse 'ca is required' fullchain.pem P-256.key
for names in 'DNS:*.kv.test' 'DNS:*.kv.test,DNS:kv.test'; do
    issue pods P-256 private "subjectAltName=$names"
    check "$names names no node" peers_refuse 'a wildcard does not count' pods.pem P-256.key "${private[@]}"
done
issue n1 P-256 private subjectAltName=IP:127.0.0.1
check "nor does an address" peers_refuse 'an IP address does not count' n1.pem P-256.key "${private[@]}"

# All three must agree, so each node has completed a handshake with the leader.
for ((first = 0; first < ${#kinds[@]}; first += 3)); do
    round=()
    for i in 1 2 3; do
        kind=${kinds[(first + i - 1) % ${#kinds[@]}]}
        round+=("$kind")
        subject=/ issue "n$i" "$kind" private "subjectAltName=critical,DNS:*.kv.test,DNS:n$i"
        for_peers "$i" "n$i.pem" "$kind.key" "${private[@]}"
    done
    cluster_start
    check "peers with ${round[*]}" wait_for 60 eval 'is_healthy 1 && is_healthy 2 && is_healthy 3'
    check "serve clients with the public certificate" answers_all_versions
    for i in 1 2 3; do node_stop "$i" || give_up "n$i stops cleanly"; done
done
finish
