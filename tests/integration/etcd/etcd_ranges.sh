#!/bin/bash
# Ranges with a start and an end, and keys of any bytes, on all five storages: one on each node.
#
# stages: gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/etcd/lib.sh
. "$(dirname "$0")/../../etcd/lib.sh"
# shellcheck source=tests/conformance/redis_server.sh
. "$lib_srcdir/tests/conformance/redis_server.sh"
need_tool curl jq "$PYTHON"
storages=('' memory trie lmdb redis cache)
for plugin in "${storages[@]:1}"; do
    [ -e "${DKV_PLUGIN_PATH:-}/$plugin.so" ] || skip_all "missing: the plugin $plugin is not built"
done

end_all() {
    [ "$BASHPID" != "$lib_shell" ] || redis_stop
    lib_cleanup
}
trap end_all EXIT
# shellcheck disable=SC2119
redis_start
etcd_cluster_new 5 memory '[storage "redis"]' "server = $redis_socket" '[storage "cache"]' \
    'wraps = lmdb' '[http]' 'request_timeout = 25s' '[raft]' 'election_timeout = 5s'
for i in 2 3 4 5; do sed -i "s/^plugin = .*/plugin = ${storages[i]}/" "$work/n$i.conf"; done
printf '[threads]\nworkers = 2\napply = on\n' >>"$work/n3.conf"
cluster_start
wait_for 60 all_ready || give_up "five nodes are ready"

check "reads, conditions, deletes and watches agree with a model" \
    "$PYTHON" "$lib_srcdir/tests/integration/etcd/etcd_ranges_client.py" "${etcd[@]}"
check "all storages have the same content" wait_for 60 states_equal

# ctl NODE ARGUMENT...
ctl() { "$DKVCTL" --endpoints "${http[$1]}" --timeout "${lib_patience}s" "${@:2}" 2>>"$work/ctl.log"; }
# content NODE: keys and values as etcd's API shows them.
content() {
    curl -fsS --noproxy '*' -d '{"key":"AA==","range_end":"AA=="}' "http://${etcd[$1]}/v3/kv/range" |
        jq -c '.kvs[]? | [.key, .value]'
}
counted() {
    curl -fsS --noproxy '*' -d '{"key":"AA==","range_end":"AA==","count_only":true}' \
        "http://${etcd[$1]}/v3/kv/range" | jq -r '.count // 0'
}
is_everywhere() {
    for i in 1 2 3 4 5; do
        content "$i" | cmp -s - "$work/content" && [ "$(counted "$i")" = "$count" ] || return 1
    done
}

content 1 >"$work/content"
count=$(wc -l <"$work/content")
check "there are keys" test "$count" -gt 100
for i in 1 2 3 4 5; do
    is "${storages[i]} exports all keys" "$count" "$(ctl "$i" export | tee "$work/export" | wc -l)"
    is "${storages[i]} saves all keys" "$count" "$(ctl "$i" snapshot save "$work/backup" -o json | jq .keys)"
done
query='' listed=0
while ask_settled 3 GET "/kv/?keys=1&limit=30$query" && answers 200; do
    listed=$((listed + $(jq '.keys | length' "$work/body")))
    query=$(jq -r '(.next // empty | "&after=" + @uri), (.next_b64 // empty | "&after_b64=" + @uri)' \
        "$work/body")
    [ -n "$query" ] || break
done
is "the pages of a native list have all keys" "$count" "$listed"

ctl 1 del -y --prefix --all '' >/dev/null
is "all keys are deleted" '' "$(content 3)"
ctl 1 import "$work/export" >/dev/null
check "an import brings them back" is_everywhere
ctl 1 del -y --prefix --all '' >/dev/null
ctl 1 snapshot restore -y "$work/backup" >/dev/null
check "and so does a restore" is_everywhere

finish
