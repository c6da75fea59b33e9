#!/bin/bash
# Watches, long polls and locks on three nodes, of which n2 serves clients on worker threads.
# stages: main gcc full:asan tsan
# shellcheck disable=SC2317
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq
ask_plainly=1

cluster_new 3 memory '[history]' 'max_size = 1MiB' 'disk_size = 0' '[cluster]' 'value_max = 1MiB'
printf '[threads]\nworkers = 2\n' >>"$work/n2.conf"
printf '[http]\nmax_waiting = 2\n' >>"$work/n3.conf"
cluster_start
wait_for 60 all_ready || give_up "the cluster starts"

declare -A stream=()
# begin NAME NODE METHOD PATH [HEADER]: sends a request whose answer is read later.
begin() {
    local fd
    exec {fd}<>"/dev/tcp/${http[$2]%:*}/${http[$2]##*:}" || give_up "n$2 takes a connection"
    printf '%s %s HTTP/1.0\r\nContent-Length: 0\r\n%s\r\n' "$3" "$4" "${5:+$5$'\r\n'}" >&"$fd"
    stream[$1]=$fd
}

# read_head NAME: leaves the status in $code.
read_head() {
    read -r -t "$lib_patience" -u "${stream[$1]}" _ code _
    while read -r -t "$lib_patience" -u "${stream[$1]}" line && [ "$line" != $'\r' ]; do :; done
}

read_line() {
    line=''
    IFS= read -r -t "$lib_patience" -u "${stream[$1]}" line
}

# read_news NAME: the next line that is more than a progress notice.
read_news() {
    while read_line "$1" && [[ $line = *'"events":[]}' || $line = id:* || -z $line ]]; do :; done
}

# open_watch NAME NODE QUERY [HEADER]
open_watch() {
    begin "$1" "$2" GET "/watch?$3" "${4:-}"
    read_head "$1"
    read_line "$1"
    [ "$code" = 200 ] || give_up "the watch $1 opens: $line"
}

leave() {
    local fd=${stream[$1]}
    exec {fd}>&-
}

watchers_are() { look "$1" /metrics && [[ $look_body = *$'\ndkv_watchers '"$2"$'\n'* ]]; }

# write METHOD PATH [BODY]: once, whatever elections there are. The answer is that of `ask`.
write() {
    ask_settled 1 "$1" "$2" -H "Idempotency-Key: $((++writes))" --data-binary "${3:-}"
    revision=$(header etag)
    revision=${revision//\"/}
}
writes=0

# --- watches ---

write PUT /kv/app/a old
first=$revision
open_watch all 2 "prefix=app/&since=$((first - 1))&previous=1"
is "the first line has the revision after which it starts" "{\"revision\":$((first - 1)),\"events\":[]}" "$line"
open_watch sse 1 'key=app/a&keys=1&since=1' $'Accept: text/event-stream\r\n'"Last-Event-ID: $first"
is "Last-Event-ID replaces since" "id: $first" "$line"
read_news all
is "the past comes first" \
    "{\"revision\":$first,\"events\":[{\"type\":\"put\",\"key\":\"app/a\",\"value\":\"old\"}]}" "$line"
write POST /txn '{"then":[{"delete":{"key":"app/a"}},{"put":{"key":"other","value":""}},
    {"put":{"key":"app/b","value":"1\n\ndata: \"x\""}},{"put":{"key_b64":"YXBwL/8=","value_b64":"/w=="}}]}'
revision=$(jq .revision "$work/body")
read_news all
is "a transaction is one line, and its text stays text" \
    '{"revision":'"$revision"',"events":[{"type":"delete","key":"app/a","previous":{"value":"old","revision":'"$first"'}},{"type":"put","key":"app/b","value":"1\n\ndata: \"x\""},{"type":"put","key_b64":"YXBwL/8=","value_b64":"/w=="}]}' "$line"
read_news sse
is "a server-sent event has the same line" \
    "data: {\"revision\":$revision,\"events\":[{\"type\":\"delete\",\"key\":\"app/a\"}]}" "$line"
write PUT '/kv/app/brief?ttl=100ms' v
read_news all
read_news all
check "a watch sees a key expire" [ "$(jq -r '.events[] | .type + .key' <<<"$line")" = deleteapp/brief ]

while read -r status problem method path; do
    ask_settled 1 "$method" "$path"
    check "$method $path: $problem" refused "$status" "$problem" none
done <<'TABLE'
400 bad_query GET /watch
400 bad_query GET /watch?key=a&prefix=b
400 bad_key GET /watch?key=
400 bad_query GET /watch?prefix=&keys=yes
400 future_revision GET /watch?prefix=&since=99999999
405 method_not_allowed DELETE /watch?prefix=
400 bad_query GET /kv/a?wait=11m
400 bad_query POST /lock/a
400 bad_query DELETE /lock/a?fence=0
404 lease_not_found POST /lock/a?lease=00000000000000aa
404 lease_not_found POST /lock/other?lease=00000000000000aa&wait=10m
TABLE

# --- long polls ---

begin created 2 GET '/kv/polled?wait=10m'
wait_for 60 watchers_are 2 2 || give_up "the long poll waits"
write PUT /kv/polled one
read_head created
read_line created
is "a long poll waits for a key to exist" "200 one" "$code $line"
ask_settled 2 GET '/kv/polled?wait=100ms' -H "If-None-Match: \"$revision\""
is "when its wait is over it gets 304" "304 \"$revision\"" "$code $(header etag)"
begin deleted 3 GET '/kv/polled?wait=10m' "If-None-Match: \"$revision\""
open_watch second 3 key=unused
wait_for 60 watchers_are 3 2 || give_up "two requests wait"
ask 3 GET '/watch?prefix='
check "http.max_waiting refuses one more" refused 429 too_many_waiting none http.max_waiting
write DELETE /kv/polled
read_head deleted
is "a deletion ends a long poll" 404 "$code"
leave second
check "a client that leaves frees its place" wait_for 60 watchers_are 3 0

# --- locks ---

write POST '/lock/job?ttl=10m' holder
fence=$(jq .fence "$work/body") lease=$(jq -r .lease "$work/body")
check "a lock is a key with the body" is_stored 2 job holder
ask_settled 2 POST "/lock/job?lease=$lease"
is "its lease gets it again" "{\"fence\":$fence,\"lease\":\"$lease\"}" "$(<"$work/body")"
ask_settled 2 POST '/lock/job?ttl=10m&wait=100ms'
check "others do not" refused 409 locked none
begin impatient 2 POST '/lock/job?ttl=10m&wait=10m'
begin patient 2 POST '/lock/job?ttl=10m&wait=10m'
wait_for 60 watchers_are 2 3 || give_up "two requests wait for the lock"
leave impatient
wait_for 60 watchers_are 2 2 || give_up "one has left"
write DELETE "/lock/job?fence=$fence"
read_head patient
read_line patient
check "a waiter gets the lock with a higher fence" [ "$(jq .fence <<<"$line")" -gt "$fence" ]
ask_settled 1 DELETE "/lock/job?fence=$fence"
check "the old fence releases nothing" refused 412 condition_failed none
ask_settled 1 GET /leases
is "no attempt has left a lease behind" "$(jq .lease <<<"$line")" "$(jq '.leases[] | .id? // .' "$work/body")"

# --- ends ---

printf '%600000s' '' >"$work/large"
for _ in 1 2 3; do write PUT /kv/large "@$work/large"; done
ask_settled 1 GET "/watch?prefix=&since=$first"
check "a start below the window is refused" refused 410 compacted none
open_watch cut_off 3 prefix=
open_watch stopped 2 prefix=
check "n2 stops with an open watch" node_stop 2
while read_line stopped; do before=${last:-} last=$line; done
check "which first hears how far it is" [ "$(jq .revision <<<"$before")" -ge "$first" ]
is "and then why it ends" stopping "$(jq -r .code <<<"$last")"
node_kill 1
read_news cut_off
is "a node without a leader ends its watches" no_leader "$(jq -r .code <<<"$line")"
check "and stops" node_stop 3
finish
