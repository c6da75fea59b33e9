#!/bin/bash
# GET /metrics, metrics.listen, GET /slowlog and the measurements in GET /node, on three nodes.
# shellcheck disable=SC2317 # check and wait_for call the functions
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"

need_tool jq curl
ask_plainly=1
cluster_new 3 lmdb '[log]' 'slow_request = 1ms'
http[4]=127.0.0.1:$(free_ports 1)
"$DKVD" --make-token "$work/token" >"$work/make-token" 2>&1 || give_up "a token is made"
printf '[threads]\nworkers = 2\n' >>"$work/n2.conf"
printf '[metrics]\nlisten = %s\n' "${http[4]}" >>"$work/n2.conf"
cluster_start
wait_for 60 all_ready || give_up "the cluster starts"

# has NODE REGEX: a line of its metrics matches.
has() {
    local newline=$'\n'
    look "$1" /metrics && [[ $look_body =~ $newline$2$newline ]]
}

# holds NODE PATH FILTER
holds() {
    look "$1" "$2" && jq -e "$3" <<<"$look_body" >/dev/null
}

on_a_node() {
    "$1" 1 "${@:2}" || "$1" 2 "${@:2}" || "$1" 3 "${@:2}"
}

put_settled 1 secret-key value || give_up "a write succeeds"
for _ in {1..12}; do ask 2 GET '/kv/absent?consistency=stale'; done
check "the counters of two workers add up" \
    wait_for 60 has 2 'dkv_http_requests_total\{method="GET",route="/kv/\*",code="404"\} 12'
raw 1 60 'nonsense\r\n\r\n'
check "a malformed request is counted" has 1 'dkv_http_requests_total\{[^}]*route="none",code="400"\} 1'
check "no label has a key" test "${look_body/secret-key/}" = "$look_body"
check "syncs are timed" wait_for 60 has 1 'dkv_wal_fsync_duration_seconds_count [1-9][0-9]*'
check "commits are timed" on_a_node has 'dkv_raft_commit_duration_seconds_count [1-9][0-9]*'
check "keys are counted" wait_for 60 has 2 'dkv_storage_keys 1'

undocumented=$(sed -n 's/^# TYPE \([a-z_]*\) .*/\1/p' <<<"$look_body" | sort |
    comm -23 - <(grep -oE '(dkv|process)_[a-z_]+' "$lib_srcdir/docs/reference/metrics.md" | sort -u))
is "every metric is documented" "" "$undocumented"
check "/node has the measurements" wait_for 60 holds 1 /node '.cluster_name == "dkv" and
    .disk.available_bytes > 0 and .storage_bytes > 0 and .rates.writes >= 0 and .leader_for_s != null
    and (.members | length == 3) and (.peers | length == 2 and all(.connected))'

head -c 1000000 /dev/zero >"$work/value"
is_slow_write_explained() {
    put_settled 1 large "@$work/value" && on_a_node holds /slowlog \
        '.entries | any(.kind == "write" and .phases.peers_ms >= 0 and (.slowest_peer | test("^n[123]$")))'
}
check "the leader explains a slow write" wait_for 60 is_slow_write_explained
check "and the node that was asked has the request" \
    holds 1 /slowlog '.entries | any(.method == "PUT" and (.path | startswith("/kv/")))'

node_kill 3
check "a lost peer shows" wait_for 60 has 1 'dkv_peer_connected\{peer="n3"\} 0'
node_kill 1
check "a node without a leader is scraped" wait_for 60 has 2 'dkv_raft_has_leader 0'

node_stop 2
printf '[access]\nmode = token\ntoken_file = %s\n' "$work/token" >>"$work/n2.conf"
node_start 2
check "metrics.listen needs no token" wait_for 60 has 4 'dkv_raft_is_leader 0'
for path in /kv/secret-key /node /slowlog /health; do
    ask 4 GET "$path"
    check "it does not serve $path" answers 404
done
for path in /metrics /slowlog; do
    ask 2 GET "$path"
    check "http.listen wants a token for $path" answers 401
done
ask 2 GET /slowlog -H "Authorization: Bearer $(<"$work/token")"
check "an administrator reads the slow log" answers 200

"$DKVD" --config "$work/n1.conf" --set "metrics.listen=${http[1]}" --check-config >"$work/check" 2>&1
check "a shared port is a configuration error" grep -q 'is taken by http.listen' "$work/check"
finish
