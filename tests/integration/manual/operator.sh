#!/bin/bash
# Every procedure of docs/operations.md, with the commands and the configuration of the manual.
#
# stages: gcc full:asan tsan
# order: first
# uses: systemd-sysusers systemd-tmpfiles
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq
[ -e "$DKV_PLUGIN_PATH/lmdb.so" ] || skip_all "the storage plugin lmdb is not built"
# shellcheck source=tests/integration/harness/manual.sh
. "$(dirname "$0")/../harness/manual.sh"
ask_plainly=1
manual_read docs/operations.md
manual_read docs/setup.md 'Install from source'
manual_read docs/monitoring.md Logs
manual_read docs/reference/settings.md

THREE='n1:voter n2:voter n3:voter'
export DKV_WAL_SEGMENT_SIZE=8MiB DKV_HTTP_REQUEST_TIMEOUT=2s

has_event() { grep -q "\"event\":\"$2\".*${3:-}" "$work/n$1.log"; }
expect_members() { wait_for 60 members_are 1 "$2" || give_up "$1: $look_body" && ok "$1"; }
configure_first() {
    printf '%s\n' '[node]' "name = n$1" "data_dir = $work/n$1" '[http]' "listen = ${http[$1]}" \
        '[cluster]' "peers = n1=${peer[1]}, n2=${peer[2]}, n3=${peer[3]}" >"$work/n$1.conf"
}
exits_cleanly() {
    local pid=${pids[$1]}
    wait_for 60 test ! -e "/proc/$pid" || give_up "n$1 exits"
    pids[$1]=
    wait "$pid"
}

# Five nodes give the addresses; the fifth is where n3 moves to.
cluster_new 5 lmdb
peer[13]=${peer[5]}
nodes=3

# --- install: the real tools of systemd, confined to a directory ---

systemd-sysusers() { command systemd-sysusers --root="$work/root" "$@"; }
systemd-tmpfiles() { command systemd-tmpfiles --root="$work/root" "$@"; }
if [ "$(id -u)" = 0 ] && type -P systemd-sysusers systemd-tmpfiles >/dev/null; then
    mkdir -p "$work/root/etc" "$work/root/usr/lib"
    cp -r "$lib_srcdir"/conf/{sysusers,tmpfiles}.d "$work/root/usr/lib"
    on 1 install
    is "the user dkv gets a private data directory" \
        "700 $(awk -F: '$1 == "dkv" { print $3 }' "$work/root/etc/passwd")" \
        "$(stat -c '%a %u' "$work/root/var/lib/dkv")"
else
    manual_text 1 install
    ok "the user dkv gets a private data directory # SKIP it needs root and systemd"
fi

# --- first start ---

for i in 1 2 3; do
    configure_first "$i"
    on "$i" first-start
done
expect_members "three nodes form a cluster" "$THREE"
block_prints() { on "$1" "$2" && printed "$3"; }
check "the members are listed" wait_for 60 block_prints 1 members '^n[123] +leader +ok '
put_settled 1 a one || give_up "a write"

# --- monitoring, logs and configuration ---

check "the status names the node" wait_for 60 block_prints 2 monitor '^n2 +(voter|leader) +ok '
wait_for 30 has_event 1 node.started
on 1 logs
check "the log is shown as text" printed '^[0-9:]{8}  info  node.started  '
printf '[log]\nlevel = debug\n' >>"$work/n1.conf"
on 1 reload
check "a reload applies a key" wait_for 30 has_event 1 conf.reloaded '"applied":"log.level"'

# --- a rolling restart, which turns lease reads on ---

for i in 1 2 3; do
    manual_configure "$i" no-bootstrap
    manual_configure "$i" lease-reads
    on "$i" rolling-restart
    check "n$i serves after its restart" is_stored "$i" a one
done

# --- leadership transfer and failover ---

for i in 2 1; do
    on 3 transfer n1 "n$i"
    check "leadership goes to n$i" printed "^n$i\$"
done
node_kill 1
check "the others take writes when the leader is killed" put_settled 2 b two
ask_settled 2 DELETE /cluster/members/n3
check "a node that the quorum needs is not removed" refused 409 majority_at_risk none force=yes
on 1 rolling-restart

# --- members ---

: >"$work/n4.conf"
manual_configure 4 new-node
on 4 first-start
expect_members "a new node asks to join" "$THREE n4:joining"
on 1 add
expect_members "it is added, and votes" "$THREE n4:voter"
check "it has the keys" is_stored 4 a one
on 1 demote
expect_members "it is demoted" "$THREE n4:learner"
on 1 promote
expect_members "it is promoted" "$THREE n4:voter"
on 1 remove
expect_members "it is removed" "$THREE"
check "and exits" exits_cleanly 4

node_stop 3 || give_up "n3 stops"
sed -i "s/n3=${peer[3]}/n3=${peer[13]}/" "$work/n3.conf"
old_address=${peer[3]} peer[3]=${peer[13]}
on 3 first-start
on 1 change-address
check "a member gets another address" printed '^n3'
put_settled 1 c three || give_up "a write"
check "and is reached there" is_stored 3 c three
sed -i "s/n3=$old_address/n3=${peer[13]}/" "$work"/n[12].conf

node_kill 3
rm -r "$work/n4" && mkdir -m 700 "$work/n4"
on 4 first-start
expect_members "a spare node asks to join" "$THREE n4:joining"
on 1 replace
expect_members "it replaces a dead one" "n1:voter n2:voter n4:voter"
check "with the keys" is_stored 4 c three

for i in 1 2 4; do node_stop "$i"; done
base=$(free_ports 4) || give_up "no free ports"
for i in 1 2 4; do peer[i]=127.0.0.1:$((base + i - 1)); done
line="peers = n1=${peer[1]}, n2=${peer[2]}, n4=${peer[4]}"
sed -i -E "s/^(peers|join) .*/$line/; /^advertise/d" "$work"/n[124].conf
for i in 1 2 4; do on "$i" first-start; done
check "all members move at once" is_stored 4 c three
on 1 change-address "n3 --peer ${peer[13]}" "n4 --peer ${peer[4]}"
check "and an address is recorded afterwards" printed '^n4'

# --- one node grows to three ---

for i in 1 2 3 4; do
    node_kill "$i"
    rm -r "$work/n$i" && mkdir -m 700 "$work/n$i"
done
configure_first 1
sed -i '/^peers/d' "$work/n1.conf"
node_start 1
wait_for 60 is_ready 1 || give_up "a single node is ready"
on 1 members
put_settled 1 a alone || give_up "a single node takes a key"
configure_first 1
on 1 rolling-restart
ask_settled 1 POST /cluster/members -d '{"name":"n2"}'
check "a node that does not ask to join is refused" refused 404 not_found none 'node.name = n2'
for i in 2 3; do
    configure_first "$i"
    on "$i" first-start
done
expect_members "nodes with the same peers line ask to join" "n1:voter n2:joining n3:joining"
on 1 add n4 n2
expect_members "one is added" "n1:voter n2:voter n3:joining"
ask_settled 2 POST /join -d "{\"id\":\"n3\",\"addr\":\"${peer[3]}\"}"
is "the other joins as in hraftd, with an empty answer" "200 " "$code $(cat "$work/body")"
expect_members "all three vote" "$THREE"
check "and have the key" is_stored 3 a alone
manual_finish
