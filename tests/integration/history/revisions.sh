#!/bin/bash
# Lists and reads at a revision are exact on all five storages, with writes between and during pages.
# Each storage runs on one node of a cluster, and the nodes differ in their threads.
#
# stages: gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/conformance/redis_server.sh
. "$lib_srcdir/tests/conformance/redis_server.sh"
ask_plainly=1
need_tool curl jq
need_built "$LOAD"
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
cluster_new 5 memory '[storage "redis"]' "server = $redis_socket" '[storage "cache"]' 'wraps = redis' \
    '[http]' 'request_timeout = 25s' '[history]' 'max_size = 1GiB'
for i in 2 3 4 5; do sed -i "s/^plugin = .*/plugin = ${storages[i]}/" "$work/n$i.conf"; done
printf '[threads]\nworkers = 2\n[history]\ndisk_size = 0\n' >>"$work/n2.conf"
# These two read the past from the history's files.
sed -i 's/^max_size = .*/max_size = 64KiB\ndisk_size = 64MiB/' "$work/n3.conf" "$work/n4.conf"
printf '[threads]\napply = on\n' >>"$work/n3.conf"
printf '[threads]\nworkers = 1\napply = on\n' >>"$work/n5.conf"
cluster_start
wait_for 60 all_ready || give_up "five nodes are ready"

# page NODE QUERY: leaves the page in $work/body, and its revision and cursor in $revision and $next.
page() {
    local start end
    ask_settled "$1" GET "/kv/?$2"
    answers 200 || give_up "n$1 answers GET /kv/?$2"
    read -r -n 40 start <"$work/body"
    [[ $start =~ ^\{\"revision\":([0-9]+),\"(items|keys) ]] || give_up "the page is exact: $start"
    revision=${BASH_REMATCH[1]} next=''
    end=$(tail -c 60 "$work/body")
    [[ ! $end =~ \"next\":\"([^\"]*) ]] || next=${BASH_REMATCH[1]}
}

# list NODE QUERY [REVISION]: prints a checksum of all pages. Without a revision the first page chooses it.
list() {
    page "$1" "$2${3:+&revision=$3}"
    cp "$work/body" "$work/pages"
    while [ -n "$next" ]; do
        page "$1" "$2&revision=$revision&after=$next"
        cat "$work/body" >>"$work/pages"
    done
    cksum <"$work/pages"
}

# The values of a page with keys=1 exceed what one scan of Redis may fetch.
# Shorter ones of this kind would be stored compressed.
load=("$LOAD" -c 4 --warmup 0 --value-size 3300)
"${load[@]}" --keys 500 --prefill -d 0.1 --rate 10 "${http[1]}" >/dev/null || give_up "the keys are written"
if ! { put_settled 1 changed old && put_settled 1 deleted old; }; then give_up "keys are written"; fi
list 1 limit=1000 >"$work/items"
old=$revision
is "there are several pages" "502 true" "$(jq -rs '"\(map(.items[]) | length) \(length > 1)"' "$work/pages")"
list 1 keys=1 "$old" >"$work/keys"
curl -sf -o "$work/backup" "http://${http[1]}/snapshot" || give_up "a backup is taken"

put_settled 1 changed new && put_settled 1 created new && ask_settled 1 DELETE /kv/deleted
"${load[@]}" --keys 600 --rate 100 -d 3600 "${http[1]}" >/dev/null &
lib_tests_pids[0]=$!
has_moved() {
    page 1 'limit=1&keys=1' && [ "$revision" -gt $((old + 30)) ]
}
wait_for 60 has_moved || give_up "writes go on"

for i in 1 2 3 4 5; do
    name=${storages[i]}
    is "$name lists an old revision" "$(<"$work/items") $(<"$work/keys")" \
        "$(list "$i" limit=1000 "$old") $(list "$i" 'keys=1&consistency=stale' "$old")"
    got=''
    for path in changed deleted created; do
        ask_settled "$i" GET "/kv/$path?revision=$old"
        if [ "$code" = 200 ]; then got+="$(<"$work/body") "; else got+="$code "; fi
    done
    ask_settled "$i" GET "/kv/?count=1&revision=$old"
    is "$name reads and counts keys there" "old old 404 {\"revision\":$old,\"count\":502,\"newest\":$old}" \
        "$got$(<"$work/body")"
    list "$i" limit=400 >"$work/present$i"
    present[i]=$revision
done
kill "${lib_tests_pids[0]}"
lib_tests_pids[0]=
for i in 1 2 3 4 5; do
    is "${storages[i]} has listed the present exactly" "$(<"$work/present$i")" \
        "$(list $((i % 5 + 1)) limit=400 "${present[i]}")"
done

ask_settled 2 GET '/kv/?revision=999999999&consistency=stale'
check "a future revision is refused" refused 400 future_revision none
for bad in /kv/changed?revision=0 /kv/?revision=x '/kv/?count=1&revision=-1'; do
    ask 2 GET "$bad"
    check "$bad is refused" refused 400 bad_query none revision
done

is_compacted() {
    ask_settled 2 GET "/kv/changed?revision=$old" && [ "$code" = 410 ]
}
sed -i 's/^max_size = .*/max_size = 64KiB/' "$work/n2.conf"
kill -HUP "${pids[2]}"
wait_for 60 is_compacted
check "a smaller window loses the revision" refused 410 compacted none
oldest=$(jq .oldest_revision "$work/body")
is "the oldest revision can be listed" "$(list 1 keys=1 "$oldest")" "$(list 2 keys=1 "$oldest")"
ask_settled 2 GET "/kv/?revision=$((oldest - 1))"
check "and the one before it cannot" refused 410 compacted none

# A restore replaces the content as a snapshot does, and makes revisions differ from log indexes.
ask_settled 1 PUT /snapshot --data-binary "@$work/backup"
answers 200 || give_up "the backup is restored"
restored=$(jq .revision "$work/body")
put_settled 1 changed newer
for i in 1 2 3 4 5; do
    ask_settled "$i" GET "/kv/changed?revision=$restored"
    got=$(<"$work/body")
    ask_settled "$i" GET "/kv/changed?revision=${present[i]}"
    gone=$code
    page "$i" limit=1
    is "after a restore ${storages[i]} has only the revisions since then" "old 410 1" "$got $gone $((revision > restored))"
done
for i in 2 3 5; do check "${storages[i]} stops" node_stop "$i"; done
finish
