#!/bin/bash
# What the repair of a damaged snapshot costs. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/repair.sh [--keys N] [--value-size N]

Fills three nodes that have their content in memory. A follower starts with one wrong bit in each of
its snapshots, and then without any snapshot. It shows how long the follower needs until it is ready,
and how many bytes of snapshots it receives.

  --keys N        1000000
  --value-size N  100

It needs a build (make check TESTS=).
TEXT
}

keys=1000000
value_size=100
take_options 'keys= value-size=' "$@"
need_tool curl jq

flip_middle() {
    "$lib_builddir/tests/blackbox/fault" flip "$1" "$(($(stat -c %s "$1") / 2))"
}

# measure NAME COMMAND: the command is run for each snapshot of the follower
measure() {
    local file began bytes
    node_stop "$n" || give_up "the follower stops"
    for file in "$work/n$n"/snap/*.snap; do "$2" "$file" || give_up "$1: $file"; done
    : >"$work/n$n.log"
    began=${EPOCHREALTIME/./}
    node_start "$n"
    wait_for 600 is_ready "$n" || give_up "$1: the follower is ready"
    bytes=$(sed -n 's/.*event=snapshot.receiving .* bytes=\([0-9]*\).*/\1/p' "$work/n$n.log" | jq -s add)
    note "$1: ready after $(((${EPOCHREALTIME/./} - began) / 1000)) ms, $bytes bytes received"
    check "$1: all nodes have the same" wait_for 60 states_equal
}

has_saved_all() {
    [ "$(field snapshot_index "$1")" = "$(field applied_index "$1")" ]
}

cluster_new 3 memory '[snapshot]' 'log_size = 32MiB' 'keep_size = 0' 'schedule = 1m'
cluster_start
wait_for 60 all_ready || give_up "three nodes are ready"
"$LOAD" --keys "$keys" --key-size 24 --value-size "$value_size" --leader --prefill -c 256 \
    --put 0 --rate 100 -d 1 "${http[@]:1:3}" >/dev/null || give_up "the cluster takes $keys keys"
wait_for 60 states_equal || give_up "each node has all of them"
for n in 1 2 3; do wait_for 300 has_saved_all "$n" || give_up "node $n has a snapshot of all"; done
n=$(($(leader) % 3 + 1))
measure 'one wrong bit' flip_middle
measure 'no snapshot' rm
finish
