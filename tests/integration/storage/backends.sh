#!/bin/bash
# The storage is exchanged while clients write: three nodes begin on memory, lmdb and redis, take the index of
# many Debian packages, and go from one plugin to the next, one node after another, until every plugin has
# followed on every other one. Redis is killed and flushed meanwhile. Every acknowledged write is there in the
# end, and the nodes, each on another plugin, have the same digest.
#
# It takes over half a minute of CPU time, and cheaper scripts cover most of its subject.
# stages: full:gcc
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
for plugin in memory trie lmdb redis cache; do
    [ -e "${DKV_PLUGIN_PATH:-}/$plugin.so" ] || skip_all "missing: the plugin $plugin is not built"
done

end_all() {
    [ "$BASHPID" != "$lib_shell" ] || redis_stop
    lib_cleanup
}
trap end_all EXIT
# shellcheck disable=SC2119
redis_start

# What each node runs on, one after another: all 20 pairs of the five, once each.
paths=('' 'memory lmdb trie lmdb redis cache redis lmdb' 'lmdb memory cache memory redis trie redis'
    'redis memory trie cache lmdb cache trie memory')

use() { # use NODE PLUGIN: that is all there is to it
    sed -i "s/^plugin = .*/plugin = $2/" "$work/n$1.conf"
}

cluster_new 3 memory '[storage "redis"]' "server = $redis_socket" '[storage "cache"]' 'wraps = redis' 'size = 4M' \
    '[storage "lmdb"]' 'map_size = 1G' '[wal]' 'segment_size = 4MiB' '[snapshot]' 'log_size = 8MiB' 'keep_size = 1MiB'
for i in 1 2 3; do
    # shellcheck disable=SC2086
    set -- ${paths[i]}
    use "$i" "$1"
done

# --- the packages, in pieces, which are written again and again ---

piece_size=2000
# Twice as much as the log keeps, so that a node whose storage is new needs a snapshot. packages.sh takes all of
# the index.
pieces_max=8
# packages: what apt knows, or on a machine without an index what is installed
packages() {
    apt-cache dumpavail 2>/dev/null >"$work/index"
    [ "$(grep -c '^Package:' "$work/index")" -gt "$piece_size" ] || cp /var/lib/dpkg/status "$work/index" 2>/dev/null
    # One version of each: the index has those of security updates as well.
    awk -v size="$piece_size" -v most="$((piece_size * pieces_max))" -v to="$work/piece" '
        BEGIN { RS = ""; FS = "\n" }
        { name = ""; for (i = 1; i <= NF; i++) if ($i ~ /^Package:/) name = $i }
        name == "" || seen[name]++ { next }
        count == most { exit }
        { piece = int(count / size); count = count + 1; printf "%s\n\n", $0 > (to piece) }
        END { print count + 0 }' "$work/index"
}
count=$(packages)
[ "$count" -gt 100 ] || skip_all "missing: a list of Debian packages"
pieces=$(((count + piece_size - 1) / piece_size))

# write_on: until $work/stop is there and everything was written once. The last writing of each piece counts.
write_on() {
    local n piece round=0
    for ((n = 0; ; n++)); do
        piece=$((n % pieces))
        [ "$piece" != 0 ] || round=$((round + 1))
        [ "$n" -lt "$pieces" ] || [ ! -e "$work/stop" ] || return 0
        sed "s/^Package:/Round: $round\nPackage:/" "$work/piece$piece" >"$work/sent$piece"
        rm -f "$work/acknowledged$piece"
        "$LOAD" --file "$work/sent$piece" --acknowledged "$work/acknowledged$piece" -c 6 "${http[@]}" \
            >"$work/write.json" 2>"$work/write.err" || return 1
        echo "$((n + 1))" >"$work/written"
    done
}
has_written() { [ "$(cat "$work/written" 2>/dev/null || echo 0)" -ge "$1" ]; }

cluster_start
wait_for 60 all_ready || give_up "nodes on memory, lmdb and redis are ready"
ok "nodes on memory, lmdb and redis are ready"
write_on &
writer=$!
lib_tests_pids[0]=$writer
wait_for 60 has_written 2 || give_up "they take packages"

# --- one node after another ---

runs_on() { [ "$(field storage "$1")" = "$2" ]; }
change() { # change NODE FROM TO
    use "$1" "$3"
    node_stop "$1" || give_up "n$1 stops in good order on $2"
    node_start "$1"
    wait_for 60 all_ready || give_up "n$1 from $2 to $3: all nodes are ready"
    check "n$1 from $2 to $3" runs_on "$1" "$3"
    kill -0 "$writer" 2>/dev/null || give_up "the writer goes on: $(cat "$work/write.json" "$work/write.err")"
}

changes=0
for ((step = 1; step <= 7; step++)); do
    for i in 1 2 3; do
        # shellcheck disable=SC2206
        path=(${paths[i]})
        [ -n "${path[step]-}" ] || continue
        change "$i" "${path[step - 1]}" "${path[step]}"
        changes=$((changes + 1))
    done
    case $step in
    2 | 5)
        redis_kill
        redis_again
        note "Redis was killed, and is back with nothing"
        ;;
    4 | 6)
        redis-cli -s "$redis_socket" FLUSHALL >"$work/flushed"
        note "Redis was flushed"
        ;;
    esac
done
is "every plugin has followed on every other one" 20 "$changes"

# --- what was acknowledged ---

: >"$work/stop"
wait "$writer" || give_up "the writer ended well: $(cat "$work/write.json" "$work/write.err")"
lib_tests_pids[0]=
wait_for 60 all_ready || give_up "all nodes are ready in the end"
check "lmdb, redis and memory have the same digest" wait_for 60 states_equal
for i in 1 2 3; do
    ask_settled "$i" GET '/kv/?count=1'
    is "n$i, on $(field storage "$i"), counts them" "$count" "$(jq .count "$work/body")"
done
note "$count packages, $(cat "$work/written") pieces written, index and digest $same_state"
for i in 1 2 3; do
    lost=0
    for ((piece = 0; piece < pieces; piece++)); do
        "$LOAD" --file "$work/sent$piece" --acknowledged "$work/acknowledged$piece" --verify --stale -c 12 "${http[i]}" \
            >"$work/verify.json" 2>"$work/verify.err" || note "piece $piece: $(cat "$work/verify.json" "$work/verify.err")"
        lost=$((lost + $(jq .lost "$work/verify.json")))
        checked=$((${checked-0} + $(jq .checked "$work/verify.json")))
    done
    is "n$i, on $(field storage "$i"), has every acknowledged write" 0 "$lost"
done
is "and nothing was left out" $((3 * count)) "$checked"
for i in 1 2 3; do check "n$i stops in good order" node_stop "$i"; done
finish
