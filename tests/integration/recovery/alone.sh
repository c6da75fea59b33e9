#!/bin/bash
# Two of three nodes are lost for good.  The third goes on alone, after an operator has said yes, with every
# acknowledged write; the others come back empty and join it.
#
# stages: full:gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
ask_plainly=1
need_tool curl jq
[ -e "$DKV_PLUGIN_PATH/lmdb.so" ] || skip_all "the storage plugin lmdb is not built"
KEYS=100

# recover DIRECTORY ANSWER: what is said is in $work/said; the exit code is left in $code.
recover() {
    code=0
    echo "$2" | timeout "$lib_patience" "$DKVD" --recover-alone "$work/$1" >"$work/said" 2>&1 || code=$?
}
# said CODE TEXT...
said() {
    local text
    [ "$code" = "$1" ] || note "exit code $code, not $1"
    for text in "${@:2}"; do
        grep -qF -e "$text" "$work/said" || { note "no \"$text\" in:" && sed 's/^/# /' "$work/said" && return 1; }
    done
    [ "$code" = "$1" ]
}
sum() { find "$1" -type f ! -name LOCK -exec sha256sum {} + | sort | sha256sum; }
# has_all NODE: every acknowledged write, read with the consent of a majority
has_all() {
    local i
    for ((i = 1; i <= KEYS; i++)); do
        ask_settled "$1" GET "/kv/key$i" && [ "$code $(cat "$work/body")" = "200 value$i" ] || return 1
    done
}
members() { # members NODE: "n1 n2+", + learner, ? asks to join
    look "$1" /cluster/members &&
        jq -r '[.members[] | .name + {"learner": "+", "joining": "?"}[.role]] | sort | join(" ")' <<<"$look_body"
}
members_are() { [ "$(members "$1" 2>/dev/null)" = "$2" ]; }
is_noted() { ! grep -q '^alone = ' "$work/n1/NODE"; }

cluster_new 3 lmdb
cluster_start
wait_for 60 all_ready || give_up "three nodes are ready"
for ((i = 1; i <= KEYS; i++)); do
    put_settled "$((i % 3 + 1))" "key$i" "value$i" || give_up "a write is acknowledged: $code"
done
wait_for 60 states_equal || give_up "all have everything"

node_kill 2
node_kill 3
mv "$work/n2" "$work/old" # somebody could find it again
rm -rf "$work/n3"

recover n1 yes
check "a node that runs is left alone" said 69 'is used by a dkvd that runs; stop it first'
node_stop 1 || give_up "it stops"
before=$(sum "$work/n1")
recover n1 no
check "it says what would be lost, and who must not come back" said 77 \
    'without the other members: n2, n3' 'its log ends at entry' 'Writes that were acknowledged are lost if' \
    'Never start one of the others again with the data that it has now: n2, n3' 'Nothing was changed'
recover n1 ''
check "only yes is yes" said 77 'Nothing was changed'
is "and nothing was changed" "$before" "$(sum "$work/n1")"
cp -a "$work/n1" "$work/damaged"
rm "$work/damaged/wal/base"
recover damaged no
check "of a damaged log it says so" said 77 'CAREFUL: wal/base: missing or corrupted'
rm "$work/damaged/wal/"*
recover damaged yes
check "a node without any log is refused, with the next step" said 70 \
    'wal/vote: missing' 'Use another node that is left' 'Nothing was changed'
rm -rf "$work/damaged"
recover nowhere yes
check "so is a directory that is not there" said 78 'nowhere' 'Nothing was changed'
check "and it is not made" [ ! -e "$work/nowhere" ]
: >"$work/n1.log" # it has said so before, when the others ended
node_start 1
found_nobody() { logged 1 raft.no_majority || logged 1 raft.no_leader; }
check "so it waits for the others" wait_for 60 found_nobody
node_stop 1 || give_up "it stops again"

recover n1 yes
check "it is told yes" said 0 'Start node n1 now'
node_start 1
check "it goes on alone" wait_for 60 is_ready 1
is "as the only member" n1 "$(members 1)"
check "with every acknowledged write" has_all 1
check "and takes new ones" put_settled 1 new more
check "it was told so once" wait_for 60 is_noted

mv "$work/old" "$work/n2"
node_start 2
check "an old member that comes back with its old data reports the conflict" \
    wait_for 60 logged 2 cluster.conflict
check "the new cluster goes on" put_settled 1 newer more
is "and the old member does not serve" 503 "$(status_of "http://${http[2]}/readyz")"
check "it runs until it is stopped" node_stop 2

for i in 2 3; do
    rm -rf "${work:?}/n$i"
    mkdir -m 700 "$work/n$i"
    node_start "$i"
done
check "empty, both ask to join" wait_for 60 members_are 1 "n1 n2? n3?"
lets_in() { ask 1 POST /cluster/members --data-binary "{\"name\":\"n$1\"}" && [ "$code" = 200 ]; }
for i in 2 3; do check "n$i is let in" wait_for 60 lets_in "$i"; done
check "and votes" wait_for 60 members_are 3 "n1 n2 n3"
wait_for 60 lets_in 3 || give_up "the change is complete"
check "all have the same state" wait_for 60 states_equal
node_stop 1 || give_up "the first stops"
check "the two that came go on without the first, with every write" has_all 2
node_start 1
check "which comes back as one of three" wait_for 60 members_are 1 "n1 n2 n3"
recover n2 yes
check "a node that runs is still left alone" said 69 'stop it first'
finish
