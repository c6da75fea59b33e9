#!/bin/bash
# Members come and go while clients write the Debian package index: three nodes become five, one is lost for
# good and replaced, and in the end there are three other nodes than at the beginning. Nothing is lost.
#
# usage: members.sh [FILE]    stanzas of FILE instead of `apt-cache dumpavail`
#
# It leaves out some checks under a sanitizer.
# stages: gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq
need_built "$LOAD"

make_work
input=${1:-$work/stanzas}
if [ $# = 0 ]; then
    command -v apt-cache >/dev/null || skip_all "missing: no apt-cache on this system, name a file of stanzas"
    apt-cache dumpavail >"$input"
    [ -s "$input" ] || skip_all "missing: the package lists are empty, run apt-get update"
    # A tenth of it is enough without TEST_FULL, and with a sanitizer.
    if [ -z "${TEST_FULL:-}" ] || grep -q '^#define DKV_SANITIZED' "$lib_builddir/config.h"; then
        awk '/^Package: / && ++n > 6000 { exit } { print }' "$input" >"$work/part"
        mv "$work/part" "$input"
    fi
fi

# A node that is not in the cluster.peers line of the others, and has the same line.
new_node() { # new_node NUMBER
    local i=$1 base listen
    base=$(free_ports 2) || give_up "no free ports"
    http[i]=127.0.0.1:$base
    peer[i]=127.0.0.1:$((base + 1))
    listen=${http[i]}
    [ "$i" != 4 ] || listen=${listen#*:} # on all addresses, as in a container
    mkdir -m 700 "$work/n$i"
    {
        printf '[node]\nname = n%d\ndata_dir = %s\n[cluster]\n' "$i" "$work/n$i"
        grep '^peers = ' "$work/n1.conf"
        printf '[peer]\nlisten = %s\n[wal]\nsegment_size = 8MiB\n[http]\nlisten = %s\n' \
            "${peer[i]}" "$listen"
        printf '[storage]\nplugin = lmdb\n[log]\nformat = text\n[access]\nmode = off\n'
    } >"$work/n$i.conf"
}

# request NODE METHOD PATH [BODY]: the status; the answer is in $work/answer
request() {
    curl -s -m 20 -o "$work/answer" -w '%{http_code}' -X "$2" ${4:+-d "$4"} "http://${http[$1]}$3"
}
# On a busy machine a request may have to be sent again, and the first one may have been done.
is_done() { # is_done NODE METHOD PATH [BODY]
    local status
    status=$(request "$@")
    [ "$status" != 200 ] || return 0
    note "$status $(cat "$work/answer")"
    [[ $status != 504 && $status != 000 ]] || unsure=1
    [ -n "$unsure" ] && grep -qE 'has left already|runs, with the data' "$work/answer"
}
done_by() { # done_by NAME NODE METHOD PATH [BODY]
    local unsure=
    check "$1" wait_for 60 is_done "${@:2}"
}
# "n1 n2 n3+" are the members as a node tells them: + learner, ? asks to join
members() {
    curl -s -m 10 "http://${http[$1]}/cluster/members" |
        jq -r '[.members[] | .name + {"learner": "+", "joining": "?"}[.role]] | sort | join(" ")'
}
members_are() { # members_are NODE "NAMES"
    [ "$(members "$1")" = "$2" ]
}
become() { # become NAME NODE "NAMES"
    if wait_for 120 members_are "$2" "$3"; then ok "$1"; else not_ok "$1: $(members "$2")"; fi
}
equal() { # equal NODE...: the same state on all
    local i one
    one=$(state_of "$1")
    [ -n "${one#* }" ] || return 1
    for i in "$@"; do [ "$one" = "$(state_of "$i")" ] || return 1; done
}
has_ended() { ! kill -0 "${pids[$1]}" 2>/dev/null; }
stops_by_itself() { # stops_by_itself NODE
    wait_for 60 has_ended "$1" || give_up "n$1 ends"
    wait "${pids[$1]}"
    is "n$1 stops by itself" 0 $?
    pids[$1]=
    check "and says why" logged "$1" node.removed
}

# --- a node that began alone, and two that join it ---

cluster_new 1 lmdb
node_start 1
wait_for 60 is_ready 1 || give_up "a node alone is ready"
check "a node alone takes a write" put_settled 1 early kept
node_stop 1
base=$(free_ports 3) || give_up "no free ports"
peer=(x "127.0.0.1:$base" "127.0.0.1:$((base + 1))")
http[2]=127.0.0.1:$((base + 2))
printf '[cluster]\npeers = n1=%s\nauto_join = yes\n' "${peer[1]}" >>"$work/n1.conf"
sed "s/\bn1\b/n2/g; s/^listen = .*/listen = ${http[2]}/; /^\[cluster\]/,\$d" "$work/n1.conf" >"$work/n2.conf"
printf '[cluster]\njoin = n1=%s\n[peer]\nlisten = %s\n' "${peer[1]}" "${peer[2]}" >>"$work/n2.conf"
mkdir -m 700 "$work/n2"
node_start 1
node_start 2
become "with an address for others it is joined by another node, without an operator" 1 "n1 n2"
check "which has what was there" wait_for 60 is_stored 2 early kept
for i in 1 2; do check "n$i stops" node_stop "$i"; done
rm -rf "$work"/n[12] "$work"/n[12].*

# --- three nodes, five, and three others ---

cluster_new 3 lmdb
for i in 4 5 6; do new_node "$i"; done
cluster_start
wait_for 60 all_ready || give_up "three nodes are ready"

"$LOAD" --file "$input" --acknowledged "$work/acknowledged" -c 8 "${http[@]:1:6}" \
    >"$work/write.json" 2>"$work/write.log" &
writer=$!
lib_tests_pids+=("$writer")
is_writing() { [ -s "$work/acknowledged" ]; }
wait_for 60 is_writing || give_up "the writer has begun"

node_start 4
become "a node with the same cluster.peers line asks to join" 1 "n1 n2 n3 n4?"
is "and is not ready meanwhile" 503 "$(request 4 GET /readyz)"
is "nor does it say that there are no keys" 503 "$(request 4 GET '/kv/?consistency=stale')"
is "it cannot let itself in" 409 "$(request 4 POST /cluster/members '{"name":"n4"}')"
done_by "an operator lets it in" 2 POST /cluster/members '{"name":"n4"}'
become "it votes when it has caught up" 3 "n1 n2 n3 n4"
node_kill 3
node_start 5
done_by "the fifth may be let in before it has asked" 4 POST /cluster/members '{"name":"n5"}'
become "then there are five" 4 "n1 n2 n3 n4 n5"
takes_lead() { [ "$(request "$1" POST /cluster/leader "{\"name\":\"n$1\"}")" = 200 ]; }
check "the new one leads" wait_for 60 takes_lead 5
node_start 3
check "a node that was away meanwhile follows a leader that it has never met" wait_for 120 is_ready 3

node_kill 2
rm -rf "$work/n2"
node_start 6
done_by "one is lost for good, and replaced in one step" 1 POST /cluster/replace '{"old":"n2","new":"n6"}'
become "there are five again" 5 "n1 n3 n4 n5 n6"

is_known_to_lead() { takes_lead 1 && [ "$(get "${http[4]}" /cluster | jq -r .leader)" = n1 ]; }
check "another leads, as it was told" wait_for 60 is_known_to_lead
done_by "the leader is removed" 4 DELETE /cluster/members/n1
stops_by_itself 1
done_by "and one that follows" 5 DELETE /cluster/members/n3
stops_by_itself 3
become "three other nodes are left than at the beginning" 6 "n4 n5 n6"
knows_two_at_most() { [ "$(wc -l <"$work/n4/PEERS")" -le 2 ]; }
check "those that left are forgotten, with their limits" wait_for 60 knows_two_at_most

wait "$writer" || give_up "the writer ended with $?: $(cat "$work/write.json" "$work/write.log")"
note "writer: $(cat "$work/write.json")"
check "all have the same state" wait_for 60 equal 4 5 6
for i in 4 5 6; do
    "$LOAD" --file "$input" --acknowledged "$work/acknowledged" --verify -c 8 --stale "${http[i]}" \
        >"$work/verify.json" 2>"$work/verify.log"
    is "n$i has every acknowledged write: $(jq -c . "$work/verify.json")" 0 "$(jq .lost "$work/verify.json")"
done

node_kill 5
unreachable() { curl -s "http://${http[4]}/cluster" | jq -e '.members[] | select(.name == "n5") | .state == "unreachable"' >/dev/null; }
wait_for 60 unreachable
is_refused() { [ "$(request 4 DELETE /cluster/members/n6)" = 409 ] && grep -q 'missing:.* n5' "$work/answer"; }
check "a change that leaves no majority is refused, and says who is missing" wait_for 60 is_refused

find "$work/n5" -mindepth 1 -delete
# Those that its configuration names are gone as well.
sed -i "s/^peers = .*/join = n4=${peer[4]}, n6=${peer[6]}/" "$work/n5.conf"
node_start 5
become "a member that lost its data is not taken for what it was" 4 "n4 n5 n5? n6"
done_by "it replaces itself" 6 POST /cluster/replace '{"old":"n5"}'
become "and votes when it has everything again" 4 "n4 n5 n6"
check "as the others have" wait_for 60 equal 4 5 6

done_by "it becomes a learner" 4 POST /cluster/members/n5/demote
node_kill 5
find "$work/n5" -mindepth 1 -delete
node_start 5
become "a learner that lost its data asks to join" 4 "n4 n5+ n5? n6"
done_by "it replaces itself too" 6 POST /cluster/replace '{"old":"n5"}'
become "and is a learner again" 4 "n4 n5+ n6"
finish
