#!/bin/bash
# How a node stops while it has work: with a storage that answers late, with and without threads of its own,
# asked once or twice. What was taken is there afterwards, and who waits hears how it ended.
#
# order: first
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq

# A storage that answers late has work under way when the node is to stop: the log has it all.
late() { # late APPLY
    local i
    cluster_new 1 slow '[storage "slow"]' 'plugin = delay' 'wraps = lmdb' 'delay = 200ms' '[threads]' \
        "apply = $1" '[snapshot]' 'log_size = 4KiB' 'keep_size = 0'
    cluster_start
    wait_for 30 all_ready || give_up "late storage: a node"
    head -c 6000 /dev/zero | tr '\0' x >"$work/value"
    for i in 1 2 3; do
        ask 1 PUT "/kv/late$i" --data-binary "@$work/value"
        is "late storage, apply = $1: write $i" 201 "$code"
        check "it stops while the storage is at work" node_stop 1
        node_start 1
        wait_for 30 is_ready 1 || give_up "late storage: the node comes back"
    done
    check "what was taken is there" cmp -s "$work/value" <(get "${http[1]}" /kv/late3)
    check "its requests were slow, and are in the log" grep -q 'event=http.slow_request .*method=PUT' "$work/n1.log"
    check "and that it was the storage" grep -q 'event=raft.slow_write .*waited_for=storage' "$work/n1.log"
    is "without a key or a value" 0 "$(grep -c 'late[123]\|xxxx' "$work/n1.log")"
    check "it stops" node_stop 1
    rm -rf "$work/n1"
}

# begin NAME REQUEST: on a connection of its own, $fd, until the node has taken it.
# The first answer on the connection shows that the second request has been taken, for they come together:
# cat writes once, printf line by line.
begin() {
    local line=
    exec {fd}<>"/dev/tcp/${http[1]%:*}/${http[1]##*:}" || give_up "$1: a connection"
    # shellcheck disable=SC2059
    printf "GET /livez HTTP/1.1\r\nHost: n1\r\n\r\n$2" >"$work/requests"
    cat "$work/requests" >&"$fd"
    while [ "$line" != ok ]; do read -r -t "$lib_patience" -u "$fd" line || give_up "$1: it is taken"; done
}

# Two signals end at once what is under way, and who waits for it hears how it ended.
stopped_at_once() { # stopped_at_once NAME REQUEST CODE
    local fd
    begin "$1" "$2"
    kill -TERM "${pids[1]}"
    wait_for 10 grep -q event=node.stopping "$work/n1.log" || give_up "$1: the node hears of it"
    check "$1: the node stops at the second signal" node_stop 1
    timeout "$lib_patience" cat <&"$fd" >"$work/raw"
    exec {fd}>&-
    check "and the client hears of it" grep -q '^HTTP/1.1 503 ' "$work/raw"
    is "in words" "$3 none" "$(tail -n 1 "$work/raw" | jq -r '"\(.code) \(.outcome)"')"
    rm -rf "$work"/n[123] "$work/n1.log"
}

# One signal: what is under way gets its time, and the log tells of what was not answered by then.
stopped_late() {
    local fd
    cluster_new 1 slow '[storage "slow"]' 'plugin = delay' 'wraps = memory' 'delay = 25s' \
        '[http]' 'request_timeout = 30s'
    node_start 1
    wait_for 30 is_alive 1 || give_up "a late stop: a node"
    begin "a late stop" 'GET /kv/x?consistency=stale HTTP/1.1\r\nHost: n1\r\n\r\n'
    check "a late stop: the node stops" node_stop 1
    exec {fd}>&-
    check "and says that it did not answer everything" grep -q event=node.stopped_late "$work/n1.log"
    rm -rf "$work/n1"
}

stops() { # stops WORKERS
    local name="workers = $1"
    cluster_new 1 slow '[storage "slow"]' 'plugin = delay' 'wraps = memory' 'delay = 10s' '[threads]' "$name"
    node_start 1
    wait_for 30 is_alive 1 || give_up "$name: a node"
    stopped_at_once "$name, storage reads" 'GET /kv/x?consistency=stale HTTP/1.1\r\nHost: n1\r\n\r\n' stopping
    cluster_new 3 memory '[threads]' "$name"
    node_start 1
    wait_for 30 is_alive 1 || give_up "$name: one of three nodes"
    stopped_at_once "$name, no majority" \
        'PUT /kv/x HTTP/1.1\r\nHost: n1\r\nContent-Length: 1\r\n\r\nx' stopping
}
is_alive() { [ "$(status_of "http://${http[$1]}/livez")" = 200 ]; }

# hraftd's POST writes pair after pair: it ends with the time of a request, and with the node.
long_post() {
    local post
    cluster_new 1 slow '[storage "slow"]' 'plugin = delay' 'wraps = memory' 'delay = 100ms' '[http]' \
        'request_timeout = 2s'
    cluster_start
    wait_for 30 all_ready || give_up "a long POST: a node"
    seq 100 | sed 's/.*/"pair&":"x"/' | paste -sd, | sed 's/.*/{&}/' >"$work/pairs"
    ask 1 POST /key --data-binary "@$work/pairs"
    is "a long POST: its time is up" 500 "$code"
    is "what was done by then is done" 200 "$(status_of "http://${http[1]}/kv/pair1")"
    is "and the rest is not" 404 "$(status_of "http://${http[1]}/kv/pair100")"
    node_stop 1
    DKV_HTTP_REQUEST_TIMEOUT=2m node_start 1
    wait_for 30 is_ready 1 || give_up "a long POST: the node comes back"
    seq 1000 | sed 's/.*/"more&":"x"/' | paste -sd, | sed 's/.*/{&}/' >"$work/pairs"
    curl -s -m 200 -o "$work/body" --data-binary "@$work/pairs" "http://${http[1]}/key" &
    post=$!
    lib_tests_pids+=("$post")
    has_begun() { [ "$(status_of "http://${http[1]}/kv/more1")" = 200 ]; }
    wait_for 30 has_begun || give_up "a long POST: it is under way"
    check "a long POST: the node stops" node_stop 1
    is "without waiting until it gives up" 0 "$(grep -c event=node.stopped_late "$work/n1.log")"
    wait "$post"
    rm -rf "$work/n1"
}

long_post
late off
late on
stops 0
stops 2
stopped_late
finish
