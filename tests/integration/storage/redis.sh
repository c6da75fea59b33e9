#!/bin/bash
# Three nodes with one Redis server, which is killed, stopped, flushed, brought back with less, and meddled
# with, while clients write. Every acknowledged write is there in the end, the same on all nodes, and no
# node was started again by hand.
#
# stages: gcc full:asan tsan
# order: first
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/conformance/redis_server.sh
. "$lib_srcdir/tests/conformance/redis_server.sh"
ask_plainly=1
need_tool jq
need_built "$LOAD"
[ -e "${DKV_PLUGIN_PATH:-}/redis.so" ] || skip_all "missing: the redis plugin is not built"

end_all() {
    [ "$BASHPID" != "$lib_shell" ] || redis_stop
    lib_cleanup
}
trap end_all EXIT
# shellcheck disable=SC2119
redis_start
tell() { redis-cli -s "$redis_socket" "$@" >/dev/null; }

# The log is cut soon, so that it alone does not bring the content back.
cluster_new 3 redis '[storage "redis"]' "server = $redis_socket" 'timeout = 1s' \
    '[wal]' 'segment_size = 2MiB' '[snapshot]' 'log_size = 1MiB' 'keep_size = 0'
cluster_start
wait_for 60 all_ready || give_up "three nodes with one Redis server are ready"
ok "three nodes with one Redis server are ready"

# --- clients that write, and try again until they are answered ---

round=0
# So many in each round, and after the first one what this build writes here in a second: enough for what happens
# to happen while others are written.
each=1500
each_max=4000
sizes=()
begin_writing() {
    round=$((round + 1))
    sizes[round]=$each
    seq -f "Package: r$round-%.0f" "$each" |
        awk '{ printf "%s\nVersion: 1\nArchitecture: all\nDescription: %0200d\n\n", $0, NR }' >"$work/stanzas$round"
    "$LOAD" --file "$work/stanzas$round" --acknowledged "$work/acknowledged$round" -c 12 "${http[@]}" \
        >"$work/write.json" 2>"$work/write.err" &
    writer=$!
    lib_tests_pids[0]=$writer
    wait_for 60 has_written 300 || give_up "writes go on"
}

has_written() {
    [ -f "$work/acknowledged$round" ] && [ "$(wc -l <"$work/acknowledged$round")" -ge "$1" ]
}

# all_written NAME: the writer comes to its end, and the nodes to the same state, by themselves.
all_written() {
    wait "$writer" || give_up "$1: the writer ended with $?: $(cat "$work/write.json" "$work/write.err")"
    lib_tests_pids[0]=
    wait_for 60 all_ready || give_up "$1: all nodes are ready"
    if ! wait_for 60 states_equal; then
        for i in 1 2 3; do note "n$i: $(get "${http[i]}" /node)"; done
        give_up "$1: the same state on all nodes"
    fi
    ok "$1: the same state on all nodes, at index ${same_state% *}"
}

says_why() { # says_why NODE TEXT: GET /readyz does
    look "$1" /readyz && [ "$look_status" = 503 ] && [[ $look_body == *"$2"* ]]
}

begin_writing
all_written "nothing happens"
rate=$(jq ".per_second | floor" "$work/write.json")
each=$((rate < each ? each : rate > each_max ? each_max : rate))
note "$rate writes in a second; $each in each round"

# --- the server is away, hangs, or hangs up ---

begin_writing
tell SAVE
redis_kill
for i in 1 2 3; do check "killed: n$i says so" wait_for 30 says_why "$i" 'cannot be used'; done
redis_again
all_written "killed, and back with an older copy"

begin_writing
kill -STOP "$redis_pid"
check "stopped: a node says so" wait_for 30 says_why 1 'no answer for 1000 ms'
kill -CONT "$redis_pid"
all_written "stopped for a while"

begin_writing
for _ in 1 2 3 4 5; do
    tell CLIENT KILL TYPE normal
    tell SCRIPT FLUSH
done
all_written "its connections closed, its scripts forgotten"

begin_writing
tell CONFIG SET maxmemory 1000000
is_full() { look 1 /readyz/disk_writable && [[ $look_body == *maxmemory* ]]; }
check "no memory: a node says so" wait_for 30 is_full
tell CONFIG SET maxmemory 0
all_written "no memory for a while"

# --- it has lost content ---

begin_writing
redis_kill
rm -f "$redis_folder/dump.rdb"
redis_again
all_written "killed, and back with nothing"
for i in 1 2 3; do check "n$i has said so" logged "$i" storage.lost; done
check "the plugin's line has the cause in err" grep -q 'event=plugin.note.* err="the data is gone' "$work/n1.log"

begin_writing
tell FLUSHALL
all_written "flushed"

cluster_id=$(field cluster_id 1)
begin_writing
tell DEL "dkv:$cluster_id:n1:data"
tell ZPOPMIN "dkv:$cluster_id:n2:order"
all_written "the content of one node and a key of another removed"

# --- nodes that are killed as well ---

begin_writing
lead=$(leader) || give_up "a node leads"
node_kill "$lead"
tell FLUSHALL
node_start "$lead"
all_written "the leader killed, and everything flushed"

begin_writing
redis_kill
node_kill 1
node_start 1
check "a node that starts without Redis says so" wait_for 30 says_why 1 "$redis_socket"
redis_again
all_written "a node started while Redis was away"

# --- what was acknowledged ---

for i in 1 2 3; do
    lost=0
    for ((r = 1; r <= round; r++)); do
        "$LOAD" --file "$work/stanzas$r" --acknowledged "$work/acknowledged$r" --verify --stale -c 12 "${http[i]}" \
            >"$work/verify.json" 2>"$work/verify.err" || note "round $r: $(cat "$work/verify.json" "$work/verify.err")"
        lost=$((lost + $(jq .lost "$work/verify.json") + sizes[r] - $(jq .checked "$work/verify.json")))
    done
    is "n$i has every acknowledged write" 0 "$lost"
done
for i in 1 2 3; do check "n$i stops in good order" node_stop "$i"; done
finish
