#!/bin/bash
# A node is reachable as its configuration means it: a port alone, an address or a name that comes later,
# a name that leads to loopback here only, a host name that changes.
#
# It gives ThreadSanitizer no concurrent requests to look at.
# stages: full:gcc asan
# uses: ip
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq

# In namespaces of its own, with an /etc/hosts to write to.
if [ -z "${INSIDE_NAMESPACES:-}" ]; then
    as_root=-r
    [ "$(id -u)" != 0 ] || as_root=
    # shellcheck disable=SC2086
    if unshare $as_root -m -n true 2>/dev/null; then
        # shellcheck disable=SC2086
        INSIDE_NAMESPACES=1 exec unshare $as_root -m -n bash "$0" "$@"
    fi
    skip_all "this user may not make namespaces"
fi

cluster_new 1 memory '[access]' 'mode = off'
echo '127.0.0.1 localhost' >"$work/hosts"
echo 'hosts: files' >"$work/nsswitch"
if ! mount --bind "$work/hosts" /etc/hosts || ! mount --bind "$work/nsswitch" /etc/nsswitch.conf ||
    ! ip link set lo up; then
    give_up "an /etc/hosts and a loopback interface of its own"
fi
port=${http[1]##*:}

log_says() {
    grep -qF -e "$*" "$work/n1.log"
}

# start ARGUMENT...: node 1 with more on its command line, and a new log.
start() {
    : >"$work/n1.log"
    "$DKVD" --config "$work/n1.conf" "$@" >>"$work/n1.log" 2>&1 </dev/null &
    pids[1]=$!
}

answers_at() {
    [ "$(status_of -g "http://$1:$port/readyz")" = 200 ]
}

start --set "http.listen=$port"
check "a port alone: the node answers at 127.0.0.1" wait_for 30 answers_at 127.0.0.1
check "and at another address" answers_at 127.0.1.1
if [ -e /proc/net/if_inet6 ]; then check "and by IPv6" answers_at '[::1]'; fi
node_stop 1

start --set "http.listen=127.0.0.1:$port, 192.0.2.1:$port"
check "an address that is not there yet keeps no node from starting" wait_for 30 answers_at 127.0.0.1
check "the log says which" wait_for 30 log_says "does not have the address 192.0.2.1 now"
ip addr add 192.0.2.1/32 dev lo
check "it is served when it comes" wait_for 30 answers_at 192.0.2.1
ip addr del 192.0.2.1/32 dev lo
node_stop 1

start --set "http.listen=late.test:$port"
check "a name that cannot be resolved: the log says what the node waits for" wait_for 30 \
    log_says "late.test cannot be resolved"
check "SIGTERM ends a node that waits" node_stop 1
start --set "http.listen=late.test:$port"
wait_for 30 log_says "late.test cannot be resolved"
echo '127.0.0.1 late.test' >>"$work/hosts"
check "it starts when the name is there" wait_for 30 answers_at 127.0.0.1
node_stop 1

# As the installer of Debian writes it.
echo '127.0.1.1 own.test' >>"$work/hosts"
peers="cluster.peers=n1=own.test:$((port + 1)), n2=192.0.2.2:8300"
rm -rf "$work/n1"
"$DKVD" --config "$work/n1.conf" --set "$peers" --set peer.insecure=yes --check-config >"$work/check" 2>&1
check "--check-config names an own name that leads to loopback" \
    grep -qF "own.test, this node, is 127.0.1.1 on this machine" "$work/check"
start --set "$peers" --set peer.insecure=yes
check "and so does the log" wait_for 30 log_says "own.test, this node, is 127.0.1.1 on this machine"
ip addr add 192.0.2.1/32 dev lo
peer_port_answers() { (exec 3<>"/dev/tcp/192.0.2.1/$((port + 1))") 2>/dev/null; }
check "peers are listened for on all addresses all the same" wait_for 30 peer_port_answers
node_kill 1

# A container that is made anew has another host name, and the same volume.
rm -rf "$work/n1"
sed -i '/^name = /d' "$work/n1.conf"
start --set node.name=first
wait_for 30 is_ready 1
node_stop 1
start
check "without node.name, a node has the name in its data directory" wait_for 30 is_ready 1
is "it is that name" first "$(field name 1)"
node_stop 1
finish
