#!/bin/bash
# With TLS, a certificate alone lets nobody in, also where a node misses its leader. A member that joined or moved
# meanwhile is found all the same.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool jq openssl
ask_plainly=1

cluster_new 3 memory
certs=$work/certs
"$lib_srcdir/scripts/make-certs" "$certs" n1 n2 n3 uninvited >"$work/made" 2>&1 || give_up "make-certs"
sed -i "s/^peers = .*/peers = n1=${peer[1]}/" "$work/n1.conf"
sed -i "s/^peers = .*/join = n1=${peer[1]}/" "$work"/n[23].conf
for i in 1 2 3; do
    printf '%s\n' '[peer]' "listen = ${peer[i]}" 'transport = tls' '[transport "tls"]' \
        "cert = $certs/n$i.pem" "key = $certs/n$i.key" "ca = $certs/ca.pem" >>"$work/n$i.conf"
done
posts() { ask 1 POST "$1" --data-binary "$2" && [ "$code" = 200 ]; } # posts PATH BODY
reads() { look "$1" /kv/key && [ "$look_body" = "$2" ]; }           # reads NODE VALUE

node_start 1
node_start 2
wait_for 60 posts /cluster/members '{"name":"n2","role":"learner"}' || give_up "n2 is let in"
ask_settled 1 PUT /kv/key --data-binary one
wait_for 60 reads 2 one || give_up "n2 has joined"

node_kill 2
moved=127.0.0.1:$(free_ports 1)
sed -i "s/^listen = ${peer[2]}/listen = $moved/" "$work/n2.conf"
wait_for 60 posts /cluster/members "{\"name\":\"n2\",\"role\":\"learner\",\"peer\":\"$moved\"}" ||
    give_up "n2 gets another address"
node_start 2
check "a member is called at its new address, without a restart of the others" wait_for 60 reads 2 one

node_kill 1
node_kill 2
node_start 2
wait_for 60 look 2 /node || give_up "n2 runs without a leader"
id=$(sed -n 's/^cluster_id = //p' "$work/n2/NODE" | tr -d -)
n2_id=$(sed -n 's/^members = .*n2=[^#]*\(#[0-9a-f]*\).*/\1/p' "$work/n2/NODE")
is "a node that misses its leader refuses one that was never let in" \
    "node uninvited is no member of the cluster that node n2 knows" \
    "$("$lib_builddir/tests/integration/security/impostor" "${moved#*:}" "$certs"/uninvited.{pem,key} "$id" 1 \
        uninvited uninvited "$n2_id")"
node_kill 2

node_start 1
node_start 3
wait_for 60 posts /cluster/members '{"name":"n3"}' || give_up "n3 is let in"
wait_for 60 posts /cluster/leader '{"name":"n3"}' || give_up "n3 leads"
node_start 2
check "it follows a leader that it has never met, if a member knows that one" wait_for 60 reads 2 one

wait_for 60 grep -q "$(sed -n 's/^incarnation = //p' "$work/n3/NODE")" "$work/n1/PEERS" ||
    give_up "n1 has written down that it met n3"
node_kill 1
rm "$work"/n1/wal/*.seg
node_start 1
check "the node that began alone loses its log, and gets it from those that joined" wait_for 60 reads 1 one
finish
