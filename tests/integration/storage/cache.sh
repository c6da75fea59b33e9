#!/bin/bash
# The cache storage in a node: what is wrong with its section is said at the start, and beside nodes without
# a cache it has the same content, under load and after a kill.
#
# stages: gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq
need_built "$LOAD"

# refuses NAME TEXT LINE...: a node with these lines ends with 78 and says the text.
refuses() {
    local name=$1 text=$2 rc=0
    shift 2
    cluster_new 1 cache "$@"
    timeout "$lib_patience" "$DKVD" --config "$work/n1.conf" >"$work/start" 2>&1 </dev/null || rc=$?
    if [ "$rc" = 78 ] && grep -qF -e "$text" "$work/start"; then
        ok "$name"
    else
        not_ok "$name"
        note "exit code $rc, not 78, or no \"$text\" in:"
        sed 's/^/# /' "$work/start" | tail -n 5
    fi
}
refuses "a cache over nothing, without a section" 'storage "cache": needs "wraps = NAME"'
refuses "a cache over nothing, with one" 'storage "cache": needs "wraps = NAME"' '[storage "cache"]' 'size = 1M'
refuses "over a storage that is not there: what was meant" "did you mean 'memory'?" \
    '[storage "cache"]' 'wraps = memmory'
refuses "over itself" 'storage "cache": wraps itself; name the storage underneath' \
    '[storage "cache"]' 'wraps = cache'
refuses "over another cache that is over this one" 'too many stores over each other, or a circle' \
    '[storage "cache"]' 'wraps = other' '[storage "other"]' 'plugin = cache' 'wraps = cache'
refuses "of no size" 'size: "0" must be between 64KiB and 1TiB' '[storage "cache"]' 'wraps = memory' 'size = 0'
refuses "of more than the machine has" 'size is 1048576M, but this machine has' \
    '[storage "cache"]' 'wraps = memory' 'size = 1T'
refuses "with an expiry of years" 'expire_after_write: "9000h" must be between' \
    '[storage "cache"]' 'wraps = memory' 'expire_after_write = 9000h'

# A plugin underneath that cannot be trusted.
rm -rf "$work/n1"
cluster_new 1 cache '[storage "cache"]' 'wraps = moody' '[storage "moody"]' 'wraps = memory' "mood = $work/mood"
node_start 1
wait_for 60 is_ready 1 || give_up "a node with a cache is ready"
echo twice >"$work/mood"
ask 1 GET '/kv/nobody_has_read_this?consistency=stale'
gone() { ! kill -0 "${pids[1]}" 2>/dev/null; }
wait_for 20 gone || give_up "a storage that answers twice below a cache ends the node"
rc=0
wait "${pids[1]}" || rc=$?
pids[1]=
is "a storage that answers twice below a cache ends the node" 134 "$rc"
check "with a word on why" grep -q 'the storage below the cache has answered a read twice' "$work/n1.log"

# The digest of a node is made of the values that its storage says were there before each write: one old value,
# and it differs from then on.
rm -rf "$work/n1"
cluster_new 3 cache '[storage "cache"]' 'wraps = memory' 'size = 64K' 'expire_after_access = 1s'
sed -i 's/^plugin = cache$/plugin = memory/' "$work/n2.conf"
if [ -e "$DKV_PLUGIN_PATH/lmdb.so" ]; then
    sed -i 's/^wraps = memory$/wraps = lmdb/' "$work/n3.conf"
fi
cluster_start
wait_for 60 all_ready || give_up "nodes with and without a cache form a cluster"
ok "nodes with and without a cache form a cluster"

loaded() {
    "$LOAD" --json -c 16 -d 2 --warmup 0 -p 50 --keys 2000 "${http[@]}" >"$work/load" 2>"$work/load.log" &&
        jq -e '.put.count > 0 and .get.count > 0 and (.errors | del(.missing)) == {}' "$work/load" >"$work/answered"
}
check "writes and reads are answered" wait_for 60 loaded
check "all have the same content" wait_for 60 states_equal
node_kill 3
check "writes go on without one of them" wait_for 60 loaded
node_start 3
wait_for 60 all_ready || give_up "a node with a cache comes back after a kill"
ok "a node with a cache comes back after a kill"
check "with the same content" wait_for 60 states_equal
check "and is read and written again" wait_for 60 loaded
check "all have the same content once more" wait_for 60 states_equal
for i in 1 2 3; do check "node $i stops in good order" node_stop "$i"; done
finish
