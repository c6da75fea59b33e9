#!/bin/bash
# Who and what is refused: by a real handshake or request each, with the line in the log that says why, and with the
# count in GET /node.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq openssl
IMPOSTOR=$lib_builddir/tests/integration/security/impostor
umask 077

make_work
certs=$work/certs
"$DKVD" --make-token "$work/first"
read -r first <"$work/first"
cluster_new 3 memory '[access]' 'mode = token' "token_file = $work/first"

# --- certificates ---

make_certs() {
    "$lib_srcdir/scripts/make-certs" "$@" >>"$work/made" 2>&1 || give_up "make-certs $*: $(tail -n 1 "$work/made")"
}
make_certs --client alice --client bob --client gone "$certs" n1 n2 n3
make_certs --revoke gone "$certs"
make_certs "$work/other" n2
cp -r "$certs" "$work/prod"
make_certs --cluster prod "$work/prod" n2

# sign NAME NAMES FROM TO [KEY-OPTION...]: a certificate of the same CA, as make-certs makes none, valid between two days
# from now
sign() {
    local key=("${@:5}")
    [ $# -gt 4 ] || key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256)
    cat >"$work/conf" <<CONF
[ca]
default_ca = here
[here]
database = $certs/ca.index
new_certs_dir = $work
serial = $certs/ca.serial
default_md = sha256
policy = any
unique_subject = no
[any]
commonName = supplied
[req]
distinguished_name = nothing
[nothing]
[leaf]
basicConstraints = critical, CA:false
extendedKeyUsage = serverAuth, clientAuth
subjectAltName = $2
CONF
    {
        openssl req -new -config "$work/conf" "${key[@]}" -nodes -keyout "$certs/$1.key" -subj "/CN=$1" \
            -out "$work/csr" &&
            openssl ca -batch -notext -config "$work/conf" -extensions leaf -cert "$certs/ca.pem" \
                -keyfile "$certs/ca.key" -startdate "$(date -u -d "$3 days" +%Y%m%d%H%M%SZ)" \
                -enddate "$(date -u -d "$4 days" +%Y%m%d%H%M%SZ)" -in "$work/csr" -out "$certs/$1.pem"
    } >"$work/signed" 2>&1 || give_up "$1 is signed: $(cat "$work/signed")"
}
sign expired URI:dkv://dkv/node/n2 -2 -1
sign future URI:dkv://dkv/node/n2 1 2
sign two URI:dkv://dkv/node/n2,URI:dkv://dkv/node/n3 -1 1
sign weak URI:dkv://dkv/node/n2 -1 1 -newkey rsa:1024

# options NODE: the section for its certificate
options() {
    printf '%s\n' '[transport]' 'plugin = tls' '[transport "tls"]' 'client_certs = optional' "cert = $certs/$1.pem" \
        "key = $certs/$1.key" "ca = $certs/ca.pem" "crl = $certs/crl.pem"
}

# --- what keeps a node from starting ---

# config_fails TEXT: --check-config of node 1 with the section from stdin
config_fails() {
    cat "$work/n1.conf" - >"$work/bad.conf"
    ! "$DKVD" --config "$work/bad.conf" --check-config >"$work/out" 2>&1 && grep -qF -e "$1" "$work/out" && return 0
    sed 's/^/# /' "$work/out"
    return 1
}
options n1 >"$work/good"
line=$(cat "$work/n1.conf" "$work/good" | grep -n '^key = ' | cut -d: -f1)
check "an error in a file is shown at the line that names the file" \
    config_fails "bad.conf:$line:" < <(sed 's/n1\.key/none.key/' "$work/good")
check "another node's certificate" config_fails 'is for "n2", not for "n1"' < <(options n2)
check "a key that does not fit the certificate" config_fails 'does not fit cert' < <(sed 's/n1.key/n2.key/' "$work/good")
check "a file that is missing" config_fails 'No such file' < <(sed 's/ca.pem/gone-ca.pem/' "$work/good")
chmod 644 "$certs/n1.key"
check "a key that others can read" config_fails 'others can use this key' <"$work/good"
chmod 600 "$certs/n1.key"

# --- three nodes with TLS, and one without, which takes n3 for a node of its cluster ---

for i in 1 2 3; do
    options "n$i" >>"$work/n$i.conf"
    url[i]=https://localhost:${http[i]##*:}
done
base=$(free_ports 2) || give_up "no free ports"
http[4]=127.0.0.1:$base
peer[4]=127.0.0.1:$((base + 1))
url[4]=http://${http[4]}
sed -e 's/^name = .*/name = n4/' -e "s|^data_dir = .*|data_dir = $work/n4|" -e "s/^listen = .*/listen = ${http[4]}/" \
    -e "s/^peers = .*/peers = n3=${peer[3]}, n4=${peer[4]}/" -e '/^\[transport\]/,$d' "$work/n1.conf" >"$work/n4.conf"
mkdir -m 700 "$work/n4"

# as TOKEN NODE PATH [CURL-OPTION...]: the status is left in $code, the answer in $work/body
as() {
    local token=$1 node=$2 path=$3
    shift 3
    code=$(curl -s -m 100 --cacert "$certs/ca.pem" -o "$work/body" -w '%{http_code}' -H "Authorization:${token:+ Bearer $token}" \
        "$@" "${url[node]}$path")
}
answers_as() {
    as "$first" "$1" "$2" && [ "$code" = 200 ]
}
cluster_start
for i in 1 2 3; do
    wait_for 60 answers_as "$i" /readyz || give_up "node $i is ready"
done
node_start 4
wait_for 60 answers_as 4 /livez || give_up "the node without TLS answers"

# count NODE KIND: how many it has refused is left in $count
count() {
    as "$first" "$1" /node
    [[ $(<"$work/body") =~ \"refused\".*\"$2\":([0-9]+) ]]
    count=${BASH_REMATCH[1]}
}
has_more_than() {
    count "$2" "$3"
    [ "$count" -gt "$1" ]
}
declare -A event=([peers]=net. [clients]=http.client_refused [requests]=http.request_refused
    [tokens]=access.refused [rights]=access.forbidden [files]='')
log_has() {
    grep -qF -e "$2" "$work/n$1.log"
}
has_refused() { # has_refused NODE KIND TEXT
    grep -F -e "event=${event[$2]}" "$work/n$1.log" | grep -qF -e "$3"
}

# refuses KIND NODE NAME TEXT COMMAND...: the command succeeds if it was refused; the log of the node says TEXT, and the
# count of that KIND has grown.  A node logs at most ten of a kind in ten seconds, so they are spread over the nodes.
refuses() {
    local kind=$1 node=$2 name=$3 text=$4 before
    shift 4
    count "$node" "$kind"
    before=$count
    if ! "$@"; then
        not_ok "$name"
        tail -n 3 "$work/out" | sed 's/^/# /'
    elif ! wait_for 20 has_refused "$node" "$kind" "$text"; then
        not_ok "$name: the log of node $node has no \"$text\""
        tail -n 3 "$work/n$node.log" | sed 's/^/# /'
    elif ! wait_for 20 has_more_than "$before" "$node" "$kind"; then
        not_ok "$name: refused.$kind is still $before"
    else
        ok "$name"
    fi
}

# --- the port for nodes ---

# These use the $node of refuses.
tls() {
    timeout "$lib_patience" openssl s_client -connect "$1" -CAfile "$certs/ca.pem" "${@:2}" -ign_eof >"$work/out" 2>&1 </dev/null
}
calls() { # calls CERTIFICATE [OPTION...]
    tls "${peer[node]}" -alpn dkv/1 -cert "$1.pem" -key "$1.key" "${@:2}"
    grep -q ' alert ' "$work/out"
}
calls_without() {
    tls "${peer[node]}" -alpn dkv/1
    grep -q ' alert ' "$work/out"
}
refuses peers 1 "another CA" 'not signed by a CA that is trusted here' calls "$work/other/n2"
refuses peers 2 "an expired certificate" 'the certificate expired on 20' calls "$certs/expired"
refuses peers 3 "one that is not valid yet" 'the certificate is not valid before 20' calls "$certs/future"
refuses peers 1 "one that was revoked" 'the certificate was revoked' calls "$certs/gone"
refuses peers 2 "a node of another cluster" 'is for node n2 of cluster' calls "$work/prod/n2"
refuses peers 3 "a client" 'is for client alice, not for a node' calls "$certs/alice"
refuses peers 1 "a certificate with two names" 'has 2 dkv:// URIs' calls "$certs/two"
refuses peers 2 "a weak key" 'the certificate is too weak' calls "$certs/weak" -cipher DEFAULT:@SECLEVEL=0
refuses peers 3 "an old version of TLS" 'versions of TLS that are too old' calls "$certs/n2" -tls1_2
refuses peers 1 "nobody's" 'showed no certificate' calls_without

# is_closed ADDRESS BYTES: what comes back is in out
is_closed() {
    local fd rc=0
    exec {fd}<>"/dev/tcp/${1%:*}/${1##*:}" || return 1
    trap '' PIPE
    { printf '%b' "$2"; } 2>/dev/null 1>&"$fd"
    trap - PIPE
    timeout "$lib_patience" cat <&"$fd" >"$work/out" 2>&1 || [ $? != 124 ] || rc=1
    exec {fd}>&-
    return "$rc"
}
GET='GET /kv/a HTTP/1.1\r\nHost: n1\r\n\r\n'
refuses peers 2 "HTTP instead of TLS" 'the peer speaks plain HTTP' is_closed "${peer[2]}" "$GET"
refuses peers 3 "a node without TLS" 'the peer does not speak TLS; is its transport tcp?' true
check "which is told where to look" wait_for 60 log_has 4 'closed by the peer in place of an answer; its log says why'

# --- with a good certificate, as somebody else ---

dir=$work/n2/NODE
id=$(sed -n 's/^cluster_id = //p' "$dir" | tr -d -)
incarnation=$(sed -n 's/^incarnation = //p' "$dir")
says() { # says ANSWER CERTIFICATE NAME ID-OF
    "$IMPOSTOR" "${peer[node]##*:}" "$certs/$2.pem" "$certs/$2.key" "$id" "$incarnation" "$3" "$4" "n$node" >"$work/out" 2>&1
    grep -qF -e "$1" "$work/out"
}
node=1
check "node 2 is welcome" says welcome n2 n2 n2
refuses peers 1 "node 2 under the name of node 3" 'it does not prove that it is node n3' says 'does not prove' n2 n3 n3
refuses peers 1 "node 2 with the id of node 3" 'node n2 connects with the id of node n3' says 'with the id of node n3' n2 n2 n3

# --- the port for clients ---

shows() { # shows CERTIFICATE [OPTION...]
    tls "${http[node]}" -cert "$1.pem" -key "$1.key" "${@:2}"
    grep -q ' alert ' "$work/out"
}
refuses clients 1 "a client of another CA" 'from=127.0.0.1 err="the certificate is not signed by a CA' shows "$work/other/n2"
refuses clients 2 "an expired client" 'from=127.0.0.1 err="the certificate expired on 20' shows "$certs/expired"
refuses clients 3 "a client that was revoked" 'from=127.0.0.1 err="the certificate was revoked' shows "$certs/gone"
refuses clients 1 "TLS 1.1" 'versions of TLS that are too old' shows "$certs/alice" -tls1_1 -cipher ALL:@SECLEVEL=0
refuses clients 2 "HTTP instead of HTTPS" 'this port speaks HTTPS: use https://' is_closed "${http[2]}" "$GET"
gets_no_tls() {
    tls "$1"
    grep -q 'wrong version number' "$work/out"
}
refuses requests 4 "HTTPS instead of HTTP" 'the client speaks TLS, and this port plain HTTP' gets_no_tls "${http[4]}"
gets_nothing() {
    tls "$1"
    ! grep -q 'Server certificate' "$work/out"
}
refuses peers 4 "TLS at the port for nodes without it" 'from=127.0.0.1 err="it speaks TLS' gets_nothing "${peer[4]}"

# --- tokens ---

# token NAME JSON: makes one, which is left in $token
token() {
    as "$first" 1 "/access/tokens/$1" -X PUT -d "$2"
    [ "$code" = 201 ] || give_up "token $1 is made: $(cat "$work/body")"
    token=$(jq -r .token "$work/body")
}
gets() { # gets STATUS TOKEN PATH [CURL-OPTION...]
    as "$2" "$node" "$3" "${@:4}"
    cp "$work/body" "$work/out"
    [ "$code" = "$1" ]
}
node=1
token shop '{"rules": ["allow read shop/"]}'
shop=$token
token brief '{"rules": ["allow read shop/"], "ttl": "1s"}'
brief=$token
token late '{"rules": ["allow read shop/"]}'
late=$token
gets 204 "$first" /access/tokens/late -X DELETE || not_ok "a token is taken back"
gets 201 "$first" /kv/shop/a -X PUT -d 1 || not_ok "a value is written: $code"
check "a good token" gets 200 "$shop" /kv/shop/a
refuses tokens 1 "no token" 'it came without a token' gets 401 '' /kv/shop/a
refuses tokens 1 "a wrong token" 'there is no such token' gets 401 "${shop}x" /kv/shop/a
refuses tokens 1 "a token that was taken back" 'there is no such token' gets 401 "$late" /kv/shop/a
wait_for 60 gets 401 "$brief" /kv/shop/a
refuses tokens 1 "an expired token" 'its token brief has expired' gets 401 "$brief" /kv/shop/a
refuses rights 1 "a token without the right" 'its token shop lacks the permission write' \
    gets 403 "$shop" /kv/shop/a -X PUT -d 2
refuses rights 1 "or without it on this key" 'its token shop lacks the permission read' gets 403 "$shop" /kv/other

# --- a certificate in place of a token ---

as "$first" 1 /access/tokens/alice -X PUT -d '{"rules": ["allow read shop/"], "certificate": "alice"}'
alice=(--cert "$certs/alice.pem" --key "$certs/alice.key")
check "alice may read" gets 200 '' /kv/shop/a "${alice[@]}"
refuses rights 1 "and not write" 'its token alice lacks the permission write' \
    gets 403 '' /kv/shop/a "${alice[@]}" -X PUT -d 2
check "and not read something else" gets 403 '' /kv/other "${alice[@]}"
refuses tokens 1 "bob, whom no token is for" 'no token is for its certificate, which names bob' \
    gets 401 '' /kv/shop/a --cert "$certs/bob.pem" --key "$certs/bob.key"

# Each request stands for itself: with another token, without one, and on a connection without a certificate.
one=(-s -m 100 --cacert "$certs/ca.pem" -o "$work/body" -w '%{http_code}/%{num_connects} ' "${url[1]}/kv/shop/a")
token web '{"rules": ["allow read web/"]}'
is "on one connection nobody is taken for another" '403/1 200/0 401/0 200/0 401/1 200/0 401/0 ' "$(
    curl "${one[@]}" "${alice[@]}" -H "Authorization: Bearer $token" --next "${one[@]}" "${alice[@]}" \
        --next "${one[@]}" "${alice[@]}" -H 'Authorization: Bearer wrong' --next "${one[@]}" "${alice[@]}" \
        --next "${one[@]}" --next "${one[@]}" -H "Authorization: Bearer $shop" --next "${one[@]}"
)"

# --- files that are read again ---

cp "$certs/n2.pem" "$work/n2.pem"
reloads_broken() {
    echo 'no certificate' >"$certs/n2.pem"
    kill -HUP "${pids[2]}"
}
refuses files 2 "a broken certificate" 'the old certificate and options stay in use' reloads_broken
check "leaves the old one in use" answers_as 2 /readyz
cp "$work/n2.pem" "$certs/n2.pem"

# --- somebody else in the place of node 3 ---

check "node 3 stops" node_stop 3
answers_instead() {
    openssl s_server -accept "${peer[3]}" -cert "$certs/n2.pem" -key "$certs/n2.key" -CAfile "$certs/ca.pem" -alpn dkv/1 \
        >"$work/out" 2>&1 <&"$lib_silence" &
    false_n3=$!
    lib_tests_pids+=("$false_n3")
}
refuses peers 1 "node 2 at the address of node 3" "connection to n3 (${peer[3]}): the certificate is for" answers_instead
kill "$false_n3"
wait "$false_n3" 2>/dev/null

for i in 1 2 4; do node_stop "$i" || not_ok "node $i stops in good order"; done
is "no log has a token" 0 "$(cat "$work"/n?.log | grep -cF -e "${first#dkv_}" -e "${shop#dkv_}" -e "${late#dkv_}" -e "${brief#dkv_}")"
finish
