#!/bin/bash
# A voter gets a new address only if it answers there, and /cluster shows what each member runs.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq

# move NODE ADDRESS [QUERY]: asks n1, again while there is no leader.
move() { ask_settled 1 POST "/cluster/members${3-}" --data-binary "{\"name\":\"n$1\",\"peer\":\"$2\"}"; }
is_moved() { move "$@" && answers 200; }
is_refused() { move "$1" "$2" && refused 409 not_possible none "$3"; }
shows() { # shows NODE FIELD VALUE
    [ "$(get "${http[1]}" /cluster | jq -r ".members[]? | select(.name == \"n$1\") | .$2")" = "$3" ]
}

cluster_new 3 memory '[access]' 'mode = off'
cluster_start
wait_for 60 all_ready || give_up "three nodes are ready"
port=$(free_ports 2) || give_up "no free ports"
vacant=127.0.0.1:$port
new=127.0.0.1:$((port + 1))

for i in 1 2 3; do
    check "n$i shows its version" wait_for 60 shows "$i" version "$(field version "$i")"
    check "and its access mode" shows "$i" access off
done

lead=$(leader)
other=$((lead % 3 + 1))
check "an address where nobody listens is refused" is_refused "$other" "$vacant" "?force=yes"
check "so is a port for clients" is_refused "$other" "${http[other]}" "does not answer at"
check "and another node, under another spelling" \
    wait_for 60 is_refused "$other" "localhost:${peer[lead]#*:}" "another node listens there"
check "also for the leader itself" \
    wait_for 60 is_refused "$lead" "localhost:${peer[other]#*:}" "another node listens there"
check "the address has not changed" shows "$other" peer "${peer[other]}"
check "the leader gets an address at which it answers" \
    wait_for 60 is_moved "$lead" "localhost:${peer[lead]#*:}"

check "n3 stops" node_stop 3
check "a change can be forced" is_moved 3 "$vacant" '?force=yes'
sed -i "s/n3=${peer[3]}/n3=$new/" "$work/n3.conf"
node_start 3
check "a member that has moved gets its new address" wait_for 60 is_moved 3 "$new"
check "and serves there" wait_for 60 shows 3 state ok

"$DKVD" --make-token "$work/token" >/dev/null 2>&1 || give_up "a token is made"
sed -i "s|^mode = off|mode = token\ntoken_file = $work/token|" "$work/n3.conf"
kill -HUP "${pids[3]}"
check "a reloaded access mode shows" wait_for 60 shows 3 access token
for i in 1 2 3; do check "n$i stops" node_stop "$i"; done
rm -rf "$work"/n[123] "$work"/n[123].*

cluster_new 1 memory '[cluster]' "peers = n1=$new"
node_start 1
wait_for 60 is_ready 1 || give_up "a node alone is ready"
check "the only member calls itself" wait_for 60 is_moved 1 "localhost:${new#*:}"
check "it stops" node_stop 1
finish
