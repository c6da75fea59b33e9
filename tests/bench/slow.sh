#!/bin/bash
# How much longer a good client waits while 1000 others only take the server's time. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/slow.sh [--rounds N] [--seconds S] [--mixed]

A good client reads from the leader of three nodes, on one connection, about 500 times a second. 1000
other clients of the leader are idle, or send one byte a second. When the node ends one of them, it
comes back. The table says how many times as long 99 of 100 reads take as without them: the median of
the rounds, and the lowest and the highest. The first row has no other clients, so it shows the noise.

Real slow clients are on another machine. So they get a core of their own, and the nodes and the good
client get another one. The threads for handshakes run beside the slow clients. If the user may do
that, the nodes and the good client get a real-time priority: 1 % of the reads is so little that the
other programs of a machine would decide the figure.

  --rounds N    5; each takes two and a half minutes
  --seconds S   for each measurement (10)
  --mixed       no cores of their own, and no priority

It needs a build (make check TESTS=).
TEXT
}

rounds=5
seconds=10
mixed=0
take_options 'rounds= seconds= mixed' "$@"
need_tool curl jq python3 taskset chrt
CLIENTS=1000
# A prime number, so that the reads meet the bytes of the others at all distances in time.
RATE=487
# The first of the others have been ended by then, so all that they cause is measured.
WARMUP=5

good=() others=()
layout='all programs share all cores'
if [ "$mixed" = 0 ]; then
    read -r first second < <(python3 -c 'import os; print(*sorted(os.sched_getaffinity(0))[:2])')
    [ -n "${second:-}" ] || give_up "there are two cores; with one, use --mixed"
    good=(taskset -c "$first") others=(taskset -c "$second")
    layout='separate cores, no real-time priority'
    if chrt -r 1 true 2>/dev/null; then
        good+=(chrt -r 1)
        layout='separate cores, real-time priority'
    fi
fi

make_work
certs=$work/certs
"$lib_srcdir/scripts/make-certs" "$certs" n1 n2 n3 >"$work/made" 2>&1 || give_up "certificates are made"

is_leader() { [ "$(curl -s --cacert "$certs/ca.pem" "$scheme://${http[$1]}/node" | jq -r .role)" = leader ]; }
find_leader() {
    for leader in 1 2 3; do ! is_leader "$leader" || return 0; done
    return 1
}

# begin: starts three nodes that speak $scheme.
begin() {
    local i thread
    rm -rf "$work"/n[123]
    cluster_new 3 memory
    tls=() trust=()
    [ "$scheme" = http ] || tls=(--tls) trust=(--tls --ca "$certs/ca.pem")
    for i in 1 2 3; do
        [ "$scheme" = http ] || printf '%s\n' '[http]' 'transport = tls' '[transport "tls"]' "cert = $certs/n$i.pem" \
            "key = $certs/n$i.key" "ca = $certs/ca.pem" >>"$work/n$i.conf"
        "${good[@]}" "$DKVD" --config "$work/n$i.conf" >"$work/n$i.log" 2>&1 </dev/null &
        pids[i]=$!
    done
    wait_for 60 find_leader || give_up "$scheme: there is a leader"
    "$LOAD" --json -d 0.1 --warmup 0 --keys 10000 --prefill -p 0 "${trust[@]}" "${http[leader]}" >"$work/prefill" ||
        give_up "$scheme: the keys are written"
    for thread in /proc/"${pids[leader]}"/task/*; do
        [ "$mixed" = 1 ] || [ "$(cat "$thread/comm")" != tls-handshakes ] || taskset -pc "$second" "${thread##*/}" >/dev/null
    done
}

# wait_99 WARMUP: sets $waited to the microseconds within which 99 of 100 reads are answered.
wait_99() {
    waited=$("${good[@]}" "$LOAD" --json -d "$seconds" --warmup "$1" --keys 10000 -p 0 -c 1 --rate "$RATE" "${trust[@]}" \
        "${http[leader]}" | jq -e 'if .failed > 0 then error("requests failed") else .get.latency_us.p99 end') ||
        give_up "$scheme: the good client is served"
}

# among KIND: the same beside such clients.
among() {
    local slow turns returns
    : >"$work/slow"
    "${others[@]}" "$lib_builddir/tests/bench/slow_clients" "${tls[@]}" "--$1" "$CLIENTS" "${http[leader]##*:}" >"$work/slow" &
    slow=$!
    lib_tests_pids=("$slow")
    wait_for 60 grep -q ready "$work/slow" || give_up "$scheme, $1: the slow clients are there"
    wait_99 "$WARMUP"
    kill "$slow"
    wait "$slow" || give_up "$scheme, $1: the slow clients have stayed"
    lib_tests_pids=()
    read -r turns returns < <(tail -n 1 "$work/slow")
    [ "$turns" -ge $((CLIENTS * 95 / 100)) ] || give_up "$scheme, $1: the slow clients had $CLIENTS turns a second, not $turns"
    about=", $returns came back each second"
}

for ((round = 1; round <= rounds; round++)); do
    for scheme in http https; do
        begin
        wait_99 0.5
        alone=$waited
        for kind in none idle headers body handshake; do
            about=
            [ "$scheme $kind" != 'http handshake' ] || continue
            if [ "$kind" = none ]; then wait_99 0.5; else among "$kind"; fi
            awk -v a="$waited" -v b="$alone" 'BEGIN { print a / b }' >>"$work/ratio.$scheme.$kind"
            echo "round $round, $scheme, $kind: $waited us, alone $alone us$about" >&2
        done
        for i in 1 2 3; do node_stop "$i" || give_up "n$i stops"; done
    done
done

cell() {
    [ ! -e "$1" ] || printf '%.2f (%.1f to %.1f)' "$(median "$1")" "$(sort -g "$1" | sed -n 1p)" "$(sort -g "$1" | tail -n 1)"
}
row() { echo "| $2 | $(cell "$work/ratio.http.$1") | $(cell "$work/ratio.https.$1") |"; }
echo "$rounds rounds of $seconds s; $layout"
echo
echo '| the other clients | HTTP | HTTPS |'
echo '|---|---|---|'
row none 'are not there'
row idle 'are idle'
row headers 'send a byte of the headers each second'
row body 'send a byte of a body each second'
row handshake 'send a byte of the handshake each second'
