#!/bin/bash
# Keys with large values in Redis are listed and counted while clients write, and many lists at once do not
# take the server away from everybody else.
#
# stages: full:gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/conformance/redis_server.sh
. "$lib_srcdir/tests/conformance/redis_server.sh"
need_tool curl jq
[ -e "${DKV_PLUGIN_PATH:-}/redis.so" ] || skip_all "missing: the redis plugin is not built"

end_all() {
    [ "$BASHPID" != "$lib_shell" ] || redis_stop
    lib_cleanup
}
trap end_all EXIT
# shellcheck disable=SC2119
redis_start
cluster_new 1 redis '[storage "redis"]' "server = $redis_socket" '[http]' 'request_timeout = 25s'
cluster_start
wait_for 60 all_ready || give_up "a node with Redis is ready"

keys=1200
head -c 40000 /dev/zero | tr '\0' x >"$work/value"
seq -f "url = \"http://${http[1]}/kv/k%05.0f\"" "$keys" | sed "a upload-file = \"$work/value\"" >"$work/requests"
curl -sS -o /dev/null -K "$work/requests" || give_up "the keys are written"

while :; do curl -s -o /dev/null -X PUT --data x "http://${http[1]}/kv/other"; done &
lib_tests_pids[0]=$!
# On a busy machine a list may take longer than the node waits for the storage, but not each time.
lists() { # lists QUERY
    ask 1 GET "/kv/?$1&prefix=k"
    [ "$code" = 200 ]
}
for _ in 1 2 3; do
    wait_for 60 lists count=1
    is "counted while others write" "200 $keys" "$code $(jq .count "$work/body")"
    wait_for 60 lists 'keys=1&limit=900'
    is "keys listed while others write" '200 900 "k00001" "k00900" "k00900"' \
        "$code $(jq -r '"\(.keys | length) \"\(.keys[0])\" \"\(.keys[-1])\" \"\(.next)\""' "$work/body")"
done
kill "${lib_tests_pids[0]}"
lib_tests_pids[0]=

# Of each list Redis gives about as much as is shown, which is a mebibyte.
given() { redis-cli -s "$redis_socket" INFO stats | tr -d '\r' | sed -n 's/^total_net_output_bytes://p'; }
sixteen_lists() {
    local pids_of_lists=() i
    before=$(given)
    for i in $(seq 16); do
        status_of "http://${http[1]}/kv/" >"$work/list$i" &
        pids_of_lists+=($!)
    done
    wait "${pids_of_lists[@]}"
    answered=$(cat "$work"/list* | grep -o 200 | wc -l)
    [ "$answered" = 16 ]
}
wait_for 120 sixteen_lists
is "sixteen lists at once" 16 "$answered"
check "Redis gives no more than is needed" [ $(($(given) - before)) -lt $((16 * 4 << 20)) ]
finish
