#!/bin/bash
# What TLS and tokens cost: clusters with and without them, side by side, measured alternately. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/security.sh [--rounds N] [--seconds S]

Prints for this machine, medians over the rounds:

- what remains of the throughput of three nodes when they talk TLS, when their clients do, and when each
  request has a token. Each figure is the ratio to the plain cluster, measured right before or after it, with
  64 connections that stay open, on loopback;
- whether 500 clients that connect over TLS at the same moment delay the leader's heartbeats; also if each
  has sent one byte before.

  --rounds N    15; for the 500 clients 5, if that is less
  --seconds S   for each measurement (2)

It needs a build (make check TESTS=). slow.sh measures what slow clients cost.
TEXT
}

rounds=15
seconds=2
take_options 'rounds= seconds=' "$@"

make_work
root=$work
declare -A servers options
make_certs() { "$lib_srcdir/scripts/make-certs" "$@" >"$root/make-certs" 2>&1 || give_up "certificates are made"; }
make_certs "$root/certs" n1 n2 n3
make_certs --rsa "$root/certs-rsa" n1 n2 n3
"$DKVD" --make-token "$root/token" >"$root/make-token" 2>&1 || give_up "a token is made"

# begin NAME OPTION-OF-LOAD... : starts the cluster that NAME says.
begin() {
    local name=$1 i certs=$root/certs
    shift
    work=$root/$name
    mkdir -m 700 "$work"
    cluster_new 3 memory
    for i in 1 2 3; do
        case $name in
        peers) printf '[peer]\ntransport = tls\n' ;;
        clients | storm*) printf '[http]\ntransport = tls\n' ;;
        tokens) printf '[access]\nmode = token\ntoken_file = %s\n' "$root/token" ;;
        esac >>"$work/n$i.conf"
        case $name in
        storm*) printf '[raft]\nheartbeat_interval = 20ms\nelection_timeout = 100ms\n' >>"$work/n$i.conf" ;;
        esac
        [ "$name" != storm-rsa ] || certs=$root/certs-rsa
        printf '[transport "tls"]\ncert = %s\nkey = %s\nca = %s\n' "$certs/n$i.pem" "$certs/n$i.key" \
            "$certs/ca.pem" >>"$work/n$i.conf"
    done
    servers[$name]="${http[*]}"
    options[$name]="$*"
    for i in 1 2 3; do
        node_start "$i"
        lib_tests_pids+=("${pids[i]}")
    done
    for i in 1 2 3; do wait_for 60 "$DKVD" --config "$work/n$i.conf" --health 2>"$work/health" || give_up "$name: n$i is ready"; done
    work=$root
}

# measure NAME WHAT OPTION...: requests each second.
measure() {
    local name=$1 what=$2
    shift 2
    # shellcheck disable=SC2086
    "$LOAD" --json -d "$seconds" --warmup 0.3 --keys 10000 "$@" ${options[$name]} ${servers[$name]} |
        jq -e 'if .failed > 0 then error("requests failed") else .per_second end' >"$root/now" ||
        give_up "$name: $what are measured"
    cat "$root/now"
}

begin plain
begin peers
begin clients --tls --ca "$root/certs/ca.pem"
begin tokens --token "$(cat "$root/token")"
for name in plain peers clients tokens; do measure "$name" "first writes" --prefill -p 0 >"$root/prefill"; done

# pair ROUND NAME WHAT OPTION...: NAME and the plain cluster, in turns the one and the other first.
pair() {
    local round=$1 name=$2 what=$3 first second
    shift 3
    if [ $((round % 2)) = 0 ]; then
        first=$(measure plain "$what" "$@")
        second=$(measure "$name" "$what" "$@")
    else
        second=$(measure "$name" "$what" "$@")
        first=$(measure plain "$what" "$@")
    fi
    awk -v a="$second" -v b="$first" 'BEGIN { print a / b }' >>"$root/$name.$what"
    echo "round $round: $what, plain $first, $name $second" >&2
}

for ((round = 1; round <= rounds; round++)); do
    for name in peers clients tokens; do
        pair "$round" "$name" writes --leader
        pair "$round" "$name" reads --leader -p 0
    done
done

# --- 500 clients at once ---

# The nodes wait for a heartbeat for 100 ms here, and not for half a second as usual.
term() { curl -s --cacert "$root/$1/ca.pem" "https://${servers[$2]%% *}/node" | jq .term; }
storms=0
elections=0
for kind in ec rsa; do
    certs=certs
    [ "$kind" = ec ] || certs="certs-rsa"
    begin "storm-$kind" --tls --ca "$root/$certs/ca.pem"
    for ((round = 1; round <= (rounds < 5 ? rounds : 5); round++)); do
        before=$(term $certs "storm-$kind")
        # shellcheck disable=SC2086
        "$LOAD" --json -d 3 --warmup 0 -c 500 --leader ${options[storm-$kind]} ${servers[storm-$kind]} >"$root/storm.json" ||
            give_up "500 clients connect"
        for server in ${servers[storm-$kind]}; do
            "$lib_builddir/tests/bench/slow_clients" --tls --burst 500 "${server##*:}" || give_up "500 clients are answered"
        done
        after=$(term $certs "storm-$kind")
        storms=$((storms + 1))
        elections=$((elections + after - before))
        echo "$kind: 500 clients, $(jq .failed "$root/storm.json") failed, term $before, then $after" >&2
    done
done

echo '| compared with neither TLS nor tokens | writes | reads |'
echo '|---|---|---|'
row() { printf '| %s | %.3f | %.3f |\n' "$2" "$(median "$root/$1.writes")" "$(median "$root/$1.reads")"; }
row peers 'TLS between nodes'
row clients 'HTTPS for clients'
row tokens 'a token with each request'

echo
echo "500 clients connected at the same moment $storms times, and the leader's heartbeats were more than 100 ms late $elections times."
