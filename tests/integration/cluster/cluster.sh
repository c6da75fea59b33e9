#!/bin/bash
# Three real nodes that are started in any order, killed, stopped, left behind, wiped. At the end of
# each case all nodes have the same state at the same index, and every acknowledged write.
#
# stages: gcc full:asan tsan
# order: first
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
ask_plainly=1
need_tool curl jq

writes() { # writes NODE KEY VALUE
    ask_settled "$1" PUT "/kv/$2" --data-binary "$3"
    [ "$code" = 201 ] || [ "$code" = 204 ]
}

reads() { # reads NODE KEY VALUE
    ask_settled "$1" GET "/kv/$2"
    [ "$(cat "$work/body")" = "$3" ]
}

all_read() { # all_read KEY VALUE
    local i
    for i in $(seq "$nodes"); do reads "$i" "$1" "$2" || return 1; done
}

follower() {
    local i lead
    lead=$(leader) || return 1
    for i in $(seq "$nodes"); do
        [ "$i" = "$lead" ] || [ -z "${pids[i]}" ] || { echo "$i" && return 0; }
    done
    return 1
}

# same NAME: the end of each case
same() {
    if wait_for 30 all_ready && wait_for 30 states_equal; then
        ok "$1: the same state on all nodes, at index ${same_state% *}"
        return
    fi
    for i in $(seq "$nodes"); do note "n$i: $(get "${http[i]}" /node)"; done
    give_up "$1: the same state on all nodes"
}

# --- start, write, read ---

# Longer than a hand-over takes on the slowest machine, so that the one is told from the other.
cluster_new 3 lmdb '[raft]' 'election_timeout = 2s'
for i in 3 1 2; do node_start "$i"; done
wait_for 20 all_ready || give_up "three nodes, started 3, 1, 2, form a cluster"
ok "three nodes, started 3, 1, 2, form a cluster"
for i in 1 2 3; do
    check "n$i takes a write" writes "$i" "by$i" "v$i"
    for j in 1 2 3; do
        check "n$j reads it at once" reads "$j" "by$i" "v$i"
    done
done
# hraftd TEXT NODE METHOD PATH [CURL-OPTION...]: 200 and the text. Without a leader it is 500, for a while.
hraftd() {
    local text=$1
    shift
    ask "$@"
    [ "$code $(cat "$work/body")" = "200 $text" ]
}
for i in 1 2 3; do
    check "hraftd's API on n$i takes a write" wait_for 60 hraftd '' "$i" POST /key -d "{\"h$i\":\"v$i\"}"
    for j in 1 2 3; do
        check "n$j reads it" wait_for 60 hraftd "{\"h$i\":\"v$i\"}" "$j" GET "/key/h$i"
    done
    check "n$((i % 3 + 1)) deletes it" wait_for 60 hraftd '' $((i % 3 + 1)) DELETE "/key/h$i"
    check "it is gone" wait_for 60 hraftd "{\"h$i\":\"\"}" "$i" GET "/key/h$i"
done
one() { printf '{"id":"n%d","address":"%s"}' "$1" "${peer[$1]}"; }
members=$(get "${http[1]}" /cluster | jq -r '.members[].name')
status_is_right() { # status_is_right NODE: the leader may have changed meanwhile
    local name lead followers=
    lead=$(leader) || return 1
    for name in $members; do
        [ "$name" = "n$lead" ] || followers="$followers${followers:+,}$(one "${name#n}")"
    done
    [ "{\"me\":$(one "$1"),\"leader\":$(one "$lead"),\"followers\":[$followers]}" = "$(get "${http[$1]}" /status)" ]
}
all_agree() { [ "$(for i in 1 2 3; do field leader "$i"; done | sort -u | wc -l)" = 1 ]; }
for i in 1 2 3; do check "hraftd's /status of n$i" wait_for 60 status_is_right "$i"; done
check "one node leads, all agree" wait_for 60 all_agree
is "all are of one cluster" 1 "$(for i in 1 2 3; do field cluster_id "$i"; done | sort -u | wc -l)"
has_view() { # of three members, one of which leads, and all are well
    [ "$(get "${http[$1]}" /cluster | jq -r '"\(.members | length) \([.members[] |
        select(.role == "leader")] | length) \([.members[] | select(.state == "ok")] | length)"')" = '3 1 3' ]
}
for i in 1 2 3; do check "n$i gives the leader's view of three members" wait_for 60 has_view "$i"; done
same "start"

# --- the leader is killed ---

old=$(leader) || give_up "a node leads"
for n in $(seq 20); do writes "$old" "before$n" "$n" || give_up "a write through the leader"; done
node_kill "$old"
other=$((old % 3 + 1))
check "leader killed: the next takes writes" wait_for 15 writes "$other" after kill
lost=0
for n in $(seq 20); do reads "$other" "before$n" "$n" || lost=$((lost + 1)); done
is "every acknowledged write is there" 0 "$lost"
new=$(leader) || give_up "a new leader is known"
check "another node leads" test "$new" != "$old"
says_who_is_gone() {
    [ "$(get "${http[$other]}" /cluster | jq -r '.members[] | select(.state == "unreachable") | .name')" = "n$old" ]
}
check "the leader's view says who is gone" wait_for 60 says_who_is_gone
node_start "$old"
same "the killed leader is back"
check "it has what was written without it" reads "$old" after kill

# --- a follower is killed ---

follower_returns() { # the leader and the term before and after are in $before and $after
    down=$(follower) || give_up "a node follows"
    lead=$(leader)
    before="$lead $(field term "$lead")"
    node_kill "$down"
    for n in $(seq 20); do writes "$lead" "without$n" "$n" || give_up "a write with two of three nodes"; done
    ok "follower killed: writes go on"
    node_start "$down"
    same "the killed follower is back"
    check "it has what was written without it" reads "$down" without20 20
    after="$(leader) $(field term "$lead")"
}
# A machine that stands still for two seconds changes the leader too, but not each time.
for _ in 1 2 3; do
    follower_returns
    [ "$before" != "$after" ] || break
done
is "its return has disturbed nobody" "$before" "$after"

# --- all are killed ---

before=$(get "${http[1]}" /node | jq -r .digest)
for i in 1 2 3; do node_kill "$i"; done
for i in 2 3 1; do node_start "$i"; done
same "all killed and started again"
is "with the digest from before" "$before" "${same_state#* }"
check "writes go on" writes 1 reborn yes
check "on every node" all_read reborn yes

# --- the leader is stopped ---

for n in $(seq 40); do writes 1 "quiet$n" "$n"; done
old=$(leader) || give_up "a node leads"
other=$((old % 3 + 1))
# A client that retries only what certainly did not happen, through another node.
(
    worst=0 count=0 failed=0 last=$(date +%s%N)
    until [ -e "$work/enough" ]; do
        answer=$(curl -s -m 10 -w '\n%{http_code}' -X PUT --data-binary "$count" \
            "http://${http[$other]}/kv/steady$count")
        case ${answer##*$'\n'} in
        201 | 204)
            now=$(date +%s%N)
            [ $((now - last)) -le "$worst" ] || worst=$((now - last))
            last=$now
            count=$((count + 1))
            ;;
        *) grep -q '"outcome":"none"' <<<"$answer" || { failed=$((failed + 1)) && echo "$answer" >&2; } ;;
        esac
        echo "$count" >"$work/steady.count"
    done
    echo "$count $failed $((worst / 1000000))" >"$work/steady"
) 2>"$work/steady.err" &
client=$!
lib_tests_pids+=("$client")
steady() {
    local now
    now=$(cat "$work/steady.count" 2>/dev/null)
    [ "${now:-0}" -ge "$1" ]
}
wait_for 20 steady 20 || give_up "a client writes steadily"
check "leader stopped by SIGTERM: it ends with 0" node_stop "$old"
written=$(get "${http[$other]}" '/node' | jq .keys)
more() { [ "$(get "${http[$other]}" /node | jq .keys)" -ge $((written + 20)) ]; }
wait_for 20 more || give_up "writes go on after the hand-over"
touch "$work/enough"
wait "$client"
read -r count failed worst <"$work/steady"
is "no write failed for a client that retries what was not done" 0 "$failed"
[ "$failed" = 0 ] || sed 's/^/# /' "$work/steady.err"
note "the longest gap between two writes was $worst ms"
stepped_down() { sed '1,/event=node.stopping/d' "$work/n$old.log" | grep -q event=raft.stepped_down; }
check "nobody waited for an election timeout: the old leader saw the new one" stepped_down
lost=0
for n in $(seq 0 $((count - 1))); do reads "$other" "steady$n" "$n" || lost=$((lost + 1)); done
is "all $count are there" 0 "$lost"
node_start "$old"
same "the stopped leader is back"

# asks_to_join NODE: as the leader tells it
asks_to_join() {
    curl -s -m 10 "http://${http[$(leader)]}/cluster/members" |
        jq -e --arg name "n$1" '.members[] | select(.name == $name and .role == "joining")' >/dev/null
}

# --- a wiped node (R-P9) ---

down=$(follower) || give_up "a node follows"
node_stop "$down"
mv "$work/n$down" "$work/kept"
mkdir -m 700 "$work/n$down"
# A client's request is under way when both of the others refuse.
for i in 1 2 3; do [ "$i" = "$down" ] || kill -STOP "${pids[i]}"; done
DKV_HTTP_REQUEST_TIMEOUT=1m node_start "$down"
lives() { [ "$(status_of "http://${http[$down]}/livez")" = 200 ]; }
wait_for 10 lives || give_up "the node that lost its disk starts"
exec {client}<>"/dev/tcp/${http[down]%:*}/${http[down]##*:}"
printf 'PUT /kv/early HTTP/1.1\r\nHost: %s\r\nContent-Length: 1\r\n\r\nx' "${http[down]}" >&"$client"
lives
for i in 1 2 3; do [ "$i" = "$down" ] || kill -CONT "${pids[i]}"; done
check "a node that lost its disk is not the member that it was: it asks to join" wait_for 30 asks_to_join "$down"
check "and says why" grep -q "node.joins_instead.*\(comes back with another data directory\|has connected\)" \
    "$work/n$down.log"
is "its client heard at once that it begins anew" '"code":"stopping"' \
    "$(timeout "$lib_patience" cat <&"$client" | grep -o '"code":"[a-z_]*"')"
exec {client}>&-
check "it stops in order" node_stop "$down"

# --- an empty node with another line of peers, where there is a cluster already ---

rm -rf "${work:?}/n$down"
mkdir -m 700 "$work/n$down"
cp "$work/n$down.conf" "$work/right.conf"
for i in 1 2 3; do
    [ "$i" = "$down" ] || sed -i "s/n$i=/wrong$i=/" "$work/n$down.conf"
done
: >"$work/n$down.log"
node_start "$down"
check "an empty node with other peers is told that there is a cluster" \
    wait_for 30 grep -q "node.joins_instead.*\(with another list of first members\|has connected\)" "$work/n$down.log"
check "and forms no second one: it asks to join" wait_for 30 asks_to_join "$down"
for i in 1 2 3; do
    [ "$i" = "$down" ] || check "n$i lives" kill -0 "${pids[i]}"
done
check "and they take a write" writes "$(leader)" odd one
mv "$work/right.conf" "$work/n$down.conf"
node_stop "$down"
rm -rf "${work:?}/n$down"
mv "$work/kept" "$work/n$down"
node_start "$down"
same "with its data directory back"
for i in 1 2 3; do check "n$i stops" node_stop "$i"; done

# --- two histories: a node lost its disk before the third had met it ---

rm -rf "$work"/n[123] "$work"/n[123].log
cluster_new 3 lmdb '[cluster]' 'bootstrap = yes'
node_start 1
node_start 2
wait_for 20 writes 1 early kept || give_up "two nodes of three take a write"
node_kill 1
node_kill 2
rm -rf "$work/n2"
mkdir -m 700 "$work/n2"
node_start 2
node_start 3
wait_for 20 is_ready 3 || give_up "two empty nodes form a cluster"
node_start 1
check "nodes of two histories say so" wait_for 15 logged 1 cluster.conflict
check "on both sides" wait_for 15 logged 3 cluster.conflict
check "and do not go on together" [ "$(field identity 1)" != "$(field identity 3)" ]
ask_settled 3 GET /kv/early
check "nor exchange entries" answers 404
check "the node with the data keeps running" kill -0 "${pids[1]}"
for i in 1 2 3; do node_kill "$i"; done

# --- left behind, for longer than the log is kept ---

random_bytes 8000 >"$work/filling"
fill() { # fill NODE FROM TO
    local n
    for n in $(seq "$2" "$3"); do echo "url = \"http://${http[$1]}/kv/fill$((n % 100))/$n\""; done |
        curl -s -f --fail-early -m 600 -X PUT --data-binary "@$work/filling" -K - -o /dev/null
}

# The limit is twice log_size and three segments. The open one, three spares and a recycled one make twelve,
# and the small files need less than another. 6 MB were written.
log_is_short() {
    [ "$(du -sk "$work/n$1/wal" | cut -f1)" -lt $((13 * 128)) ]
}

# Sometimes it is sent the log instead. That a snapshot brings a node back is shown by
# tests/unit/replica/test_snapshots; this script prints what the node did.
tell_how() { # tell_how NAME NODE
    note "$1: n$2 came back without snapshot.installed in its log: $(sed '1,/event=node.stopped/d' "$work/n$2.log" |
        grep -o 'event=[a-z_.]*' | uniq -c | tail -n 30 | tr -s ' \n' ' ')"
}

# left_behind NAME STORAGE-OF-n1 n2 n3
left_behind() {
    local name=$1 i away lead had
    shift
    rm -rf "$work"/n[123] "$work"/n[123].log
    # A leader retains the log of an absent node for ten election timeouts, and each round waits for that.
    cluster_new 3 lmdb '[raft]' 'election_timeout = 1s' '[cluster]' 'value_max = 16KiB' \
        '[wal]' 'segment_size = 128KiB' '[snapshot]' 'log_size = 256KiB' 'keep_size = 64KiB' 'chunk_size = 32KiB'
    for i in 1 2 3; do sed -i "s/^plugin = lmdb/plugin = ${!i}/" "$work/n$i.conf"; done
    # The log is cut below what LMDB has on disk, which is a second behind if nobody asks for more.
    for i in 1 2 3; do
        [ "${!i}" != lmdb ] || printf '[storage "lmdb"]\ncommit_interval = 10ms\n' >>"$work/n$i.conf"
    done
    cluster_start
    wait_for 20 all_ready || give_up "$name: three nodes are ready"
    writes 1 first one || give_up "$name: a first write"
    for away in 1 2 3; do
        had=$(field applied_index "$away")
        node_stop "$away"
        lead=$(leader) || give_up "$name: a node leads without n$away"
        wait_for 60 fill "$lead" $((away * 1000)) $((away * 1000 + 249)) || give_up "$name: writes while n$away is away"
        writes "$lead" "while$away" gone
        wait_for 60 logs_begin_after $((had + 1)) || give_up "$name: the logs are cut above what n$away has"
        node_start "$away"
        same "$name: n$away (${!away}) was away for 2 MB with a log of 256 KiB"
        logged "$away" snapshot.installed || tell_how "$name" "$away"
        check "$name: n$away has what was written without it" reads "$away" "while$away" gone
    done
    for i in 1 2 3; do
        check "$name: the log of n$i is short" wait_for 30 log_is_short "$i"
    done
    for i in 1 2 3; do node_kill "$i"; done
    cluster_start
    same "$name: all killed and started again"
    check "$name: the first write is there" all_read first one
    for i in 1 2 3; do check "$name: n$i stops" node_stop "$i"; done
}

left_behind lmdb lmdb lmdb lmdb
left_behind memory memory memory memory
left_behind mixed lmdb memory lmdb
finish
