#!/bin/bash
# What clients that write notice while a dead node is replaced. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/replace.sh [--megabytes N] [--rate N] [--seconds N] [--storage NAME] [--strict]

Fills three nodes, kills a follower, and replaces it by an empty node with one request. Writes come
at a fixed rate. Their latency is measured with three nodes, with two, and from that request until
the new node votes and is ready. It fails if a write fails, or if the nodes differ in the end.

  --megabytes N   of values, 4000 bytes each (1000); the disk needs about ten times as much
  --rate N        writes a second, of 64 bytes to 10000 other keys (1000)
  --seconds N     of each measurement before the replacement (15)
  --storage NAME  lmdb
  --strict        also fails if p99 meanwhile is more than three times that with three nodes

It needs a build (make check TESTS=). TEST_TMP names another disk than that of /var/tmp.
TEXT
}

megabytes=1000
rate=1000
seconds=15
storage=lmdb
strict=
take_options 'megabytes= rate= seconds= storage= strict' "$@"
need_tool curl jq

# write NAME SECONDS: in the background, as $writer
write() {
    "$LOAD" --json --keys 10000 --rate "$rate" --warmup 0 -d "$2" --seed "$RANDOM" "${http[leads]}" \
        >"$work/$1.json" &
    writer=$!
    lib_tests_pids+=("$writer")
}

has_role() { # has_role ROLE: the new node
    look "$leads" /cluster/members && [[ $look_body =~ \"name\":\"n4\"[^}]*\"role\":\"$1\" ]]
}

is_replaced() {
    nap 0.2
    has_role voter && [[ $look_body != *\"n$dead\"* ]] && is_ready 4
}

has_the_same() {
    local state
    state=$(state_of 4) && [ "$state" = "$(state_of "$leads")" ]
}

# The fourth node has the same line of peers as the others, and is not in it.
cluster_new 4 "$storage" '[wal]' 'segment_size = 64MiB'
sed -i 's/, n4=.*//' "$work"/n?.conf
printf '[peer]\nlisten = %s\n' "${peer[4]}" >>"$work/n4.conf"
nodes=3
cluster_start
wait_for 60 all_ready || give_up "three nodes are ready"
"$LOAD" --keys "$((megabytes * 250))" --key-size 24 --value-size 4000 --leader --prefill -c 256 \
    --put 0 --rate 100 -d 3 "${http[@]:1:3}" >/dev/null || give_up "the cluster takes $megabytes MB"
wait_for 60 states_equal || give_up "each node has all of it"
leads=$(leader)
dead=$((leads % 3 + 1))
note "$(field keys "$leads") keys after $SECONDS s"

# What the filling has left to do would make the first figures worse, and the aim easier.
write 'warm-up' 5
wait "$writer"
write 'three nodes' "$seconds"
wait "$writer"
node_kill "$dead"
node_start 4
wait_for 60 has_role joining || give_up "the new node asks to join"
write 'one is dead' "$seconds"
wait "$writer"

write 'it is replaced' 3600
ask "$leads" POST /cluster/replace --data-binary "{\"old\":\"n$dead\",\"new\":\"n4\"}"
answers 200 || give_up "the request to replace n$dead is taken"
wait_for 3000 is_replaced || give_up "the new node votes and is ready"
kill -TERM "$writer"
wait "$writer"

echo '| | seconds | writes | failed | p50, ms | p99, ms | p99.9, ms | slowest, ms |'
echo '|---|---|---|---|---|---|---|---|'
for name in 'three nodes' 'one is dead' 'it is replaced'; do
    jq -r --arg name "$name" '[$name, (.seconds | round), .put.count, .failed,
        (.put.latency_us | .p50, .p99, ."p99.9", .max | . / 10 | round / 100)] |
        "| " + join(" | ") + " |"' "$work/$name.json"
done
percent=$(jq -s 'map(.put.latency_us.p99) | 100 * .[1] / .[0] | ceil' \
    "$work/three nodes.json" "$work/it is replaced.json")
note "p99 meanwhile is $percent % of that with three nodes; the aim is at most 300 %"
is "no write has failed" 0 "$(jq -s 'map(.failed) | add' "$work"/*.json)"
check "the new node has what the leader has" wait_for 60 has_the_same
[ -z "$strict" ] || check "p99 is within the aim" [ "$percent" -le 300 ]
finish
