#!/bin/bash
# An empty node with default settings takes at most 40 MB of disk, and its files grow with use.
#
# It leaves out some checks under a sanitizer.
# stages: gcc full:asan tsan
# shellcheck disable=SC2317 # check and wait_for call the functions
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"

need_tool du
ask_plainly=1

has_three_spares() {
    local spares=("$work"/n1/wal/*.spare)
    [ "${#spares[@]}" = 3 ]
}

has_spare_above() {
    [ -n "$(find "$work/n1/wal" -name '*.spare' -size "+$1")" ]
}

start() {
    node_start 1
    wait_for 60 is_ready 1 || give_up "the node starts"
    wait_for 60 has_three_spares || give_up "it makes its spares"
}

stores_100_kb() {
    look 1 /node && find_in_look storage_bytes && [ "${found:-0}" -ge 100000 ]
}

is_small() {
    local bytes
    read -r bytes _ < <(du -s -B1 "$work/n1")
    note "$bytes bytes"
    [ "$bytes" -le 40000000 ]
}

for storage in memory lmdb; do
    [ -z "${pids[1]:-}" ] || node_kill 1
    rm -rf "$work/n1"
    cluster_new 1 "$storage" '# segment_size has its default'
    start
    check "$storage: an empty node takes at most 40 MB" is_small
    node_stop 1
    start
    node_kill 1
    start
    check "$storage: also after a restart and a crash" is_small
    put_settled 1 key "$(printf '%100000s' x)" || give_up "a write succeeds"
    check "$storage: /node says how much is stored" wait_for 60 stores_100_kb
done

random_bytes 1048576 >"$work/value"
for i in {1..18}; do
    put_settled 1 "k$i" "@$work/value" || give_up "a value of the largest size is refused"
done
check "segments grow with the log" wait_for 60 has_spare_above 4M
node_kill 1
start
ask_settled 1 GET /kv/k18
check "segments of several sizes are recovered" cmp "$work/body" "$work/value"

has_spare_of_32_mib() {
    [ -n "$(find "$work/n1/wal" -name '*.spare' -size 32M)" ]
}

node_kill 1
rm -rf "$work/n1"
cluster_new 1 memory '# segment_size has its default' '[cluster]' 'value_max = 8MiB'
start
check "a spare has four times value_max, also above the default size" wait_for 60 has_spare_of_32_mib
finish
