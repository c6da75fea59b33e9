#!/bin/bash
# Both ports of a node with TLS, as curl and openssl see them.
# shellcheck disable=SC2016,SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl openssl

cluster_new 1 memory '[transport]' 'plugin = tls'
certs=$work/certs
"$lib_srcdir/scripts/make-certs" --client alice "$certs" n1 >"$work/made" || give_up "no certificates"
printf '[transport "tls"]\nclient_certs = optional\ncert = %s\nkey = %s\nca = %s\n' \
    "$certs/n1.pem" "$certs/n1.key" "$certs/ca.pem" >>"$work/n1.conf"
check "a good configuration is good" eval '"$DKVD" --config "$work/n1.conf" --check-config >"$work/out"'

# --- the port for clients ---

ask() {
    curl -s -f -m 30 --cacert "$certs/ca.pem" "$@"
}
answers() {
    ask -o "$work/out" "https://${http[1]}/readyz"
}
cluster_start
wait_for 60 answers || give_up "no answer over HTTPS"
check "a value is written" ask -o "$work/out" -T "$certs/ca.pem" "https://${http[1]}/kv/a"
check "and read" eval 'ask "https://${http[1]}/kv/a" | cmp -s - "$certs/ca.pem"'
check "with a client certificate" ask -o "$work/out" --cert "$certs/alice.pem" --key "$certs/alice.key" \
    "https://${http[1]}/kv/a"

# greet PORT ARGUMENT...: a handshake; what it came to is in out
greet() {
    local port=$1
    shift
    timeout "$lib_patience" openssl s_client -connect "$port" -CAfile "$certs/ca.pem" "$@" >"$work/out" 2>&1 </dev/null
}
# is_greeted TEXT PORT ARGUMENT...
is_greeted() {
    local text=$1
    shift
    greet "$@" && grep -q -e "$text" "$work/out"
}
check "TLS 1.3, and ALPN" is_greeted 'ALPN protocol: http/1.1' "${http[1]}" -alpn h2,http/1.1 -tls1_3
check "TLS 1.2 with ECDHE and AEAD" is_greeted 'Cipher is ECDHE-ECDSA-AES128-GCM-SHA256' "${http[1]}" -tls1_2
check "the key exchange is one that costs little, also for who prefers another" \
    is_greeted 'Temp Key: X25519' "${http[1]}" -curves P-384:P-256:X25519
# The client asks for it as soon as it reads an R, and hears of the answer before its input ends.
# shellcheck disable=SC2094
renegotiate() {
    { echo R && wait_for 20 grep -q -i 'no renegotiation' "$work/out"; } 2>/dev/null |
        timeout "$lib_patience" openssl s_client -connect "${http[1]}" -CAfile "$certs/ca.pem" -tls1_2 >"$work/out" 2>&1
    grep -q -i 'no renegotiation' "$work/out"
}
check "nobody negotiates anew on an open connection" renegotiate

# fails TEXT PORT ARGUMENT...: the server ends the handshake with this alert
fails() {
    local text=$1
    shift
    ! greet "$@" && grep -q -e "$text" "$work/out" && return 0
    grep -i -e alert -e error "$work/out" | head -n 3 | sed 's/^/# /'
    return 1
}
check "TLS 1.1 is refused" fails 'alert protocol version' "${http[1]}" -tls1_1 -cipher 'ALL:@SECLEVEL=0'
check "a cipher without AEAD is refused" fails 'alert handshake failure' "${http[1]}" -tls1_2 \
    -cipher 'ECDHE-ECDSA-AES128-SHA'
check "another protocol is refused" fails 'alert no application protocol' "${http[1]}" -alpn h2
is "who forgets the s of https:// is told" 400 "$(curl -s -m 30 -o "$work/out" -w '%{http_code}' "http://${http[1]}/readyz")"
check "in words" grep -qF '"detail":"this port speaks HTTPS: use https://"' "$work/out"
head -c 3000000 /dev/zero >"$work/large"
is "also with a large upload" 400 \
    "$(curl -s -m 30 -o "$work/out" -w '%{http_code}' -H Expect: -T "$work/large" "http://${http[1]}/kv/a")"
check "and nothing came of it" eval 'ask "https://${http[1]}/kv/a" | cmp -s - "$certs/ca.pem"'

# --- options of the sockets, and a reload ---

# probes: the seconds until the kernel looks after each client who is silent, sorted; it shows them as 02:TICKS, in
# hundredths, on the node's side of each open connection.
probes() {
    local timer port
    printf -v port ':%04X$' "${http[1]##*:}"
    awk -v port="$port" '$2 ~ port && $4 == "01" && $6 ~ /^02:/ { print substr($6, 4) }' /proc/net/tcp |
        while read -r timer; do echo $((16#$timer / 100)); done | sort -n
}
# stay: one more client, who connects and is silent. How many there are is in $silent.
stay() {
    openssl s_client -connect "${http[1]}" -CAfile "$certs/ca.pem" >"$work/silent" 2>&1 <&"$lib_silence" &
    lib_tests_pids+=($!)
    silent=$((silent + 1))
    wait_for 60 has_probes
}
has_probes() { [ "$(probes | wc -l)" = "$silent" ]; }
silent=0
reload() { # reload TEXT: what the log says of it then
    kill -HUP "${pids[1]}"
    wait_for 60 grep -qF -e "$1" "$work/n1.log"
}
check "a client who is silent is looked after" stay
check "after 15 s at most" test "$(probes | tail -n 1)" -le 15
echo 'keepalive_idle = 2h' >>"$work/n1.conf"
check "a reload takes over another time" reload 'applied=transport.tls.keepalive_idle'
check "one more client" stay
check "has the new time" test "$(probes | tail -n 1)" -gt 3600
check "and the first one keeps the old one" test "$(probes | head -n 1)" -le 15
: >"$work/n1.log" # first, because the node may find the new files by itself
"$lib_srcdir/scripts/make-certs" "$certs" n1 >"$work/made"
check "a reload of the certificate" reload 'new connections use the certificate that was read again'
check "and one more client" stay
check "leave the options as they are" test "$(probes | sed -n 2p)" -gt 3600

check "and stops in good order" node_stop 1

# --- more clients than places ---

printf '[http]\nmax_connections = 16\n' >>"$work/n1.conf"
cluster_start
wait_for 60 answers || give_up "no answer over HTTPS"
for i in $(seq 16); do
    openssl s_client -connect "${http[1]}" -CAfile "$certs/ca.pem" >"$work/idle$i" 2>&1 <&"$lib_silence" &
    lib_tests_pids+=($!)
    wait_for 60 grep -qs 'Verify return code' "$work/idle$i" || give_up "no handshake"
done
check "idle clients have all places, and eight who come at once are all served" \
    ask --no-progress-meter --parallel --parallel-immediate --fail-early -o "$work/out#1" "https://${http[1]}/status?n=[1-8]"
check "the log says who has made room" wait_for 60 grep -q 'closed an idle connection for a new one' "$work/n1.log"
check "and it stops in good order again" node_stop 1
finish
