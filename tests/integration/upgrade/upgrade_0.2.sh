#!/bin/bash
# This version opens the data directories that release 0.2.0 has left, with every storage, tokens,
# changed members and compacted logs. n1 and n5 were stopped, the others killed; n1 lags behind.
# An argument selects the sample of another release. From 0.3 on it has leases and receipts.
#
# It varies the files that a node finds, and shows ThreadSanitizer no more than upgrade.sh does.
# stages: gcc full:asan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/integration/upgrade/sample.sh
. "$(dirname "$0")/sample.sh"
ask_plainly=1
need_tool curl jq tar xz
for name in lmdb memory trie redis cache; do
    [ -e "${DKV_PLUGIN_PATH:-}/$name.so" ] || skip_all "missing: the $name plugin is not built"
done

# same FILE COMMAND...: the command prints what it did on that release.
same() {
    "${@:2}" >"$work/got" && [ -s "$work/got" ] && cmp -s "$work/$1" "$work/got"
}

check_same() {
    check "$1" wait_for 60 same "${@:2}"
    diff "$work/$2" "$work/got" | cut -c1-200 | head -n 10 | sed 's/^/# /'
}

status_with() {
    as "$@"
    echo "$code"
}

# A cluster of 0.2 adopts one.
has_identity() {
    [[ $(show "$1" /node .identity) =~ [0-9a-f]{32} ]]
}

# One receipt is in storages and snapshots, and the other in the logs.
repeat_writes() {
    local prefix
    for prefix in old new; do
        once "$1" "$prefix" && [ "$(header dkv-replayed)" = true ] && header etag
    done
}

repeat_adds() {
    add_once "$1" old && add_once "$1" new
}

check_cluster() {
    local i
    cluster_start
    wait_for 60 all_ready || give_up "$1: all nodes are ready"
    for i in 1 2 3 4 5; do
        check_same "$1: n$i (${storages[i]}) has every key, value and revision" content content "$i"
        is "$1: n$i enforces the rules of the tokens" "200 403 200 401" "$({
            status_with reader "$i" GET /kv/old/key1
            status_with reader "$i" GET /kv/old/key2
            status_with writer "$i" GET /kv/new/key1
            status_with revoked "$i" GET /kv/old/key1
        } | paste -sd' ')"
    done
    check "$1: all nodes have the digest of n5" wait_for 60 nodes_agree 1 2 3 4 5
    wait_for 60 has_identity 1 || give_up "$1: the cluster has an identity"
    [ -s "$work/identity" ] || show 1 /node .identity >"$work/identity"
    for i in 1 2 3 4 5; do check_same "$1: n$i has the identity" identity show "$i" /node .identity; done
    check_same "$1: the tokens are the same" tokens tokens 1
    check_same "$1: and so are the members" members members 1
    [ -e "$work/leases" ] || return 0
    check_same "$1: the leases have their TTLs and keys" leases leases 1
    check_same "$1: repeated writes get their first results" receipts repeat_writes 4
    [ -e "$work/sums" ] || return 0
    check_same "$1: repeated adds get their first sums and refusals" sums repeat_adds 4
}

make_work
tar -C "$work" --no-same-owner -xJf "$(dirname "$0")/../samples/data_${1:-0.2}.tar.xz" || give_up "the data can be unpacked"
redis_start --dir "$work"
configure_nodes

# Without the snapshot that follows a restore, as after a crash before it, n3 must apply the RESTORE entry itself.
replays_restore=
for file in "$work"/n3/restore/*.applied; do
    [ -e "$file" ] || continue
    rm "$work/n3/snap/$(basename "$file" .applied)"-*.snap || give_up "n3 has that snapshot"
    replays_restore=yes
done

# A node that runs alone cannot hide a loss by getting the content from the others.
for i in 1 5; do
    node_start "$i"
    check_same "n$i (${storages[i]}) alone has the keys that its log no longer has" content_old content "$i" old/
    # In the cluster the digest can change, because the sample's age is taken from each key's TTL.
    [ "$i" != 5 ] || check_same "and the same digest" digest show "$i" /node .digest
    check "and stops" node_stop "$i"
done

is_beyond_snapshot() {
    local newest index
    for newest in "$work/n$1/snap/"*.snap; do :; done
    newest=${newest##*/}
    index=$(show "$1" /node .applied_index) && [ "${index:-0}" -gt $((16#${newest%%-*})) ]
}
# With a history on disk, it would replay its log to complete that, and not read the dump.
DKV_HISTORY_DISK_SIZE=0 node_start 4
check "n4 (redis) starts from the dump, not from its snapshot" wait_for 60 is_beyond_snapshot 4
check "and stops" node_stop 4

check_cluster "after the upgrade"
is "no node had to rebuild its content, or to get it from another" '' \
    "$(grep -E 'event=(storage\.(damaged|lost|rebuilt)|snapshot\.(damaged|installed))' "$work"/n?.log)"
[ -z "$replays_restore" ] || check "n3 has applied the RESTORE entry" wait_for 60 logged 3 restore.done
for i in 1 2 3 4 5; do node_kill "$i"; done
check_cluster "after a restart"
as writer 1 PUT /kv/new/after -d x
as writer 4 GET /kv/new/after
is "writes go on" x "$(cat "$work/body")"
check "with higher revisions" [ "$(header etag | tr -d '"')" -gt "$(jq -s 'map(.revision) | max' "$work/content")" ]
if [ -e "$work/leases" ]; then
    for id in $(jq -r .id "$work/leases"); do as first 3 DELETE "/leases/$id"; done
    leased=$(jq -s 'map(.keys | length) | add' "$work/leases")
    is "revoked leases take their $leased keys along" "$(($(wc -l <"$work/content") + 1 - leased))" \
        "$(show 5 '/kv/?count=1' .count)"
fi
check "and reach every node" wait_for 60 nodes_agree 1 2 3 4 5
finish
