#!/bin/bash
# Three nodes on lmdb, memory and redis take the Debian package index in transactions, while each node
# is killed once. A watcher that moves from node to node must rebuild the final content from its events.
#
# usage: packages_watch.sh [FILE]    stanzas of FILE instead of `apt-cache dumpavail`
# shellcheck disable=SC2317
set -u -o pipefail
export LC_ALL=C
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/integration/harness/lib.sh
. "$here/../harness/lib.sh"
# shellcheck source=tests/conformance/redis_server.sh
. "$lib_srcdir/tests/conformance/redis_server.sh"
need_tool curl jq
[ -e "${DKV_PLUGIN_PATH:-}/redis.so" ] || skip_all "missing: the redis plugin is not built"

end_all() {
    [ "$BASHPID" != "$lib_shell" ] || redis_stop
    lib_cleanup
}
trap end_all EXIT

make_work
input=${1:-$work/stanzas}
if [ $# = 0 ]; then
    command -v apt-cache >/dev/null || skip_all "missing: no apt-cache on this system, name a file of stanzas"
    apt-cache dumpavail >"$input"
    [ -s "$input" ] || skip_all "missing: the package lists are empty, run apt-get update"
fi

# Each transaction replaces the mark of the one before, so one that is lost or doubled fails a condition.
jq -R -s -c 'split("\n\n") | map(select(startswith("Package: "))) | . as $all
    | range(0; length / 126) as $n
    | {"if": [{key: "mark/\($n - 1)", exists: ($n > 0)}, {key: "mark/\($n)", exists: false}],
       "then": ([{delete: {key: "mark/\($n - 1)"}}, {put: {key: "mark/\($n)", value: ""}}]
           + [$all[$n * 126:$n * 126 + 126][] | {put: {key: "pkg/\(.[9:200] | split("\n")[0])", value: .}}])}' \
    "$input" >"$work/txns" || give_up "the stanzas are read"
split -l 1 -d -a 5 "$work/txns" "$work/txn."
txns=("$work"/txn.*)
[ "${#txns[@]}" -ge 14 ] || give_up "there are enough stanzas for three kills"
note "$(grep -c '^Package: ' "$input") stanzas in ${#txns[@]} transactions"

# shellcheck disable=SC2119
redis_start
# The window must hold the deleted records too, or the watcher could not move during the last step.
cluster_new 3 lmdb '[history]' 'max_size = 256MiB'
sed -i 's/^plugin = lmdb$/plugin = memory/' "$work/n2.conf"
sed -i 's/^plugin = lmdb$/plugin = redis/' "$work/n3.conf"
printf '[storage "redis"]\nserver = %s\n' "$redis_socket" >>"$work/n3.conf"
cluster_start
wait_for 60 all_ready || give_up "three nodes are ready"
is "the nodes have three storages" "lmdb memory redis" "$(field storage 1) $(field storage 2) $(field storage 3)"

# --- the watcher ---

# watch_from REVISION: asks each node in turn for half a second, and keeps the whole lines with events.
watch_from() {
    local since=$1 node=0 lines last
    while [ ! -e "$work/stop" ]; do
        node=$((node % 3 + 1))
        curl -s -N -m 0.5 "http://${http[node]}/watch?prefix=&since=$since" >"$work/part"
        lines=$(wc -l <"$work/part")
        if head -n "$lines" "$work/part" | grep '^{"revision":[0-9]*,"events":\[{' >"$work/whole"; then
            cat "$work/whole" >>"$work/events"
            last=$(tail -n 1 "$work/whole" | cut -c 1-40)
            since=${last//[^0-9,]/}
            since=${since%%,*}
            echo "$node $since" >>"$work/visits"
        else
            nap 0.05
        fi
    done
}

has_seen() {
    local last
    last=$(tail -n 1 "$work/visits")
    [ "${last#* }" -ge "$1" ]
}

ask_settled 1 GET '/kv/?limit=1'
read -r look_body <"$work/body"
find_in_look revision || give_up "the empty list has a revision"
revision=$found
echo "0 $revision" >"$work/visits"
watch_from "$revision" &
watcher=$!
lib_tests_pids+=("$watcher")

# --- the writer ---

# send KEY METHOD PATH [CURL-OPTION...]: to the next node; false if it has to be repeated.
node=0
send() {
    local key=$1
    shift
    node=$((node % 3 + 1))
    ask "$node" "$@" -H "Idempotency-Key: $key"
    read -r look_body <"$work/body"
    [ "$code" != 000 ] && [ "$code" -lt 500 ] && [ "$code" != 100 ]
}

# A restarted node has no history from before its start, so the watcher must be beyond that before the
# next node goes. Each kill races with the next transaction.
seventh=$((${#txns[@]} / 7))
for n in "${!txns[@]}"; do
    if [ $((n % seventh)) = 0 ] && phase=$((n / seventh)) && [ "$phase" -ge 1 ] && [ "$phase" -le 6 ]; then
        victim=$(((phase + 1) / 2))
        if [ $((phase % 2)) = 1 ]; then
            wait_for 60 all_ready || give_up "all nodes are ready before n$victim is killed"
            wait_for 60 has_seen "$revision" || give_up "the watcher follows up to revision $revision"
            node=$((victim - 1))
            { nap 0.01 && kill -9 "${pids[victim]}"; } &
        else
            node_kill "$victim"
            node_start "$victim"
        fi
    fi
    wait_for 60 send "txn-$n" POST /txn --data-binary "@${txns[n]}" || give_up "transaction $n is answered"
    [[ $look_body == *'"succeeded":true'* ]] || give_up "transaction $n succeeds: $code $look_body"
    find_in_look revision
    revision=$found
done 2> >(grep -v Killed >&2)
ok "every transaction succeeds once, across three kills"

wait_for 60 all_ready || give_up "all nodes are ready in the end"
ask 1 DELETE '/kv/?prefix=pkg/lib'
note "the libraries are deleted by their prefix: $(cat "$work/body")"
[ "$code" = 200 ] || ask_settled 1 DELETE '/kv/?prefix=pkg/lib'
check "a delete by prefix comes to its end" answers 200
wait_for 60 send last PUT /kv/last --data-binary x || give_up "the last write is answered"
revision=$(header etag | tr -d '"')
wait_for 60 has_seen "$revision" || give_up "the watcher sees the last write"
: >"$work/stop"
wait "$watcher"

# --- the comparison ---

# Reads lines of a key and its value, or of a key alone for a delete, and prints what is left.
replay() {
    awk -F '\t' 'NF == 2 { left[$1] = $2; next } { delete left[$1] }
        END { for (key in left) print key "\t" left[key] }' | sort
}

list_all() {
    local after=''
    while ask_settled "$1" GET /kv/ -G --data-urlencode "after=$after" -d "revision=$revision" && answers 200 >&2; do
        cat "$work/body"
        [[ $(tail -c 600 "$work/body") =~ \],\"next\":\"([^\"]*)\"\}$ ]] || return 0
        after=${BASH_REMATCH[1]}
    done
    return 1
}

line='if has("value") then "\(.key)\t\(.value | tojson)" else .key end'
{
    jq -r ".\"then\"[][] | select(.key | startswith(\"pkg/lib\") | not) | $line" "$work/txns"
    printf 'last\t"x"\n'
} | replay >"$work/expected"
jq -r ".events[] | $line" "$work/events" | tee "$work/changes" | replay >"$work/rebuilt"
check "the events rebuild what was written: $(wc -l <"$work/expected") keys" cmp "$work/expected" "$work/rebuilt"
check "their revisions rise" sort -c -u -n <(cut -c 1-40 "$work/events" | cut -d : -f 2)
is "each transaction has come once, and in order" "$(seq -f 'mark/%.0f' 0 $((${#txns[@]} - 1)) | xargs)" \
    "$(grep -o '^mark/[0-9]*'$'\t' "$work/changes" | xargs)"
check "the watcher has moved between nodes: $(grep -v '^0' "$work/visits" | cut -d ' ' -f 1 | tr -d '\n')" \
    test "$(grep -v '^0' "$work/visits" | cut -d ' ' -f 1 | sort -u | wc -l)" -ge 2
list_all 3 | jq -r ".items[] | $line" | sort >"$work/listed"
check "the node on redis lists the same" cmp "$work/rebuilt" "$work/listed"
check "all nodes have the same digest" wait_for 60 states_equal
for i in 1 2 3; do
    check "n$i stops in good order" node_stop "$i"
done
finish
