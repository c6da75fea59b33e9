#!/bin/bash
# Storage that is away, hangs, has lost its content or breaks its contract: no wrong answer, writes go on
# through that node, it says what the matter is, and it is back by itself.
#
# stages: full:gcc full:asan tsan
# order: first
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
ask_plainly=1
need_tool curl jq

mood() { # mood WORD: of the storage of node 3
    echo "$1" >"$work/mood.new"
    mv "$work/mood.new" "$work/mood"
}

cluster_new 3 lmdb '[http]' 'request_timeout = 3s' 'max_requests_in_flight = 40'
sed -i 's/^plugin = lmdb$/plugin = moody/' "$work/n3.conf"
# In memory, so that it is empty each time it is opened.
printf '[storage "moody"]\nwraps = memory\nmood = %s\n' "$work/mood" >>"$work/n3.conf"

check_says() { # check_says TEXT: what its probe says of the storage
    look 3 /readyz/storage_answers && [ "$look_status" = 503 ] && [[ $look_body == *"$1"* ]]
}
answers_again() { look 3 /readyz/storage_answers && [ "$look_status" = 200 ]; }
settled() { wait_for 60 all_ready && wait_for 60 states_equal; }
writes_through_3() { # writes_through_3 KEY
    ask_settled 3 PUT "/kv/$1" --data-binary "$1"
    [ "$code" = 201 ] || [ "$code" = 204 ] || answers 201
}
refuses_reads() { # refuses_reads TEXT
    ask 3 GET /kv/first
    refused 503 storage_away none "$1"
}

# --- away at the start ---
mood away
cluster_start
check "a node whose storage is away starts, and says so" wait_for 60 check_says 'its server is away'
waits_for_storage() {
    look 3 /readyz/linearizable_read && [ "$look_status" = 503 ] && [[ $look_body == *'waits for the storage of this node'* ]]
}
check "and does not blame the leader for it" wait_for 60 waits_for_storage
check "it is alive" [ "$(status_of "http://${http[3]}/livez")" = 200 ]
check "it takes writes" writes_through_3 first
node_kill 1
check "and its vote and its log are enough where another node is down" writes_through_3 second
check "it answers no reads, and says why" refuses_reads 'storage moody of this node does not answer: its server is away'
node_start 1
mood fine
check "when the storage is there, the node is as the others are" settled
ask_settled 3 GET /kv/second
check "and has what was written meanwhile" answers 200

# --- away while it runs ---
mood away
check "a storage that goes away is noticed without a request" wait_for 60 check_says 'its server is away'
check "reads are refused" refuses_reads 'its server is away'
check "writes go on" writes_through_3 third
mood fine
check "it is back by itself" wait_for 60 answers_again
check "with all that was written" settled

# --- content is gone ---
mood lost
check "a storage that has lost content is opened again" wait_for 60 logged 3 storage.lost
ask 3 GET '/kv/first?consistency=stale'
check "it shows nothing until it has all of it" [ "$code" != 404 ]
# It is opened again and again now, and each time there is a moment in which no loop runs.
opened_again() { [ "$(grep -c event=storage.lost "$work/n3.log")" -ge "$again" ]; }
signal_until_opened_again() {
    kill -USR1 "${pids[3]}" 2>/dev/null && opened_again
}
again=$(($(grep -c event=storage.lost "$work/n3.log") + 4))
check "signals meanwhile do it no harm" wait_for 60 signal_until_opened_again
for pause in 0 0.1 0.2 0.3; do
    again=$(($(grep -c event=storage.lost "$work/n3.log") + 1))
    wait_for 60 opened_again || give_up "the storage is opened again"
    nap "$pause"
    check "nor is a stop forgotten, $pause s after" node_stop 3
    node_start 3
done
mood fine
check "and it is brought up to date" settled

# --- reads that are never answered ---
mood silent
pids_of_reads=()
for i in $(seq 45); do
    curl -s -m 60 -o /dev/null -w '%{http_code}\n' "http://${http[3]}/kv/first?consistency=stale" >>"$work/codes" &
    pids_of_reads+=($!)
done
check "reads that hang take no places from writes" writes_through_3 fifth
wait "${pids_of_reads[@]}"
is "they are answered in time" "45 503" "$(sort "$work/codes" | uniq -c | sed 's/^ *//')"
check "the node says that its storage does not answer" wait_for 60 check_says 'storage moody does not answer'
mood fine
check "what is answered late does no harm" settled

# --- a start that takes long ---
check "node 3 stops" node_stop 3
mood slow
node_start 3
check "a storage that takes long to open holds up nobody" wait_for 60 check_says 'takes long to open'
check "nor a signal" node_stop 3
mood stuck
node_start 3
wait_for 60 check_says 'takes long to open'
check "also where the plugin does not return" node_stop 3
check "which the log says" logged 3 storage.stuck

# --- a storage that goes away in the middle of the start ---
mood gone
node_start 3
check "a storage that is open and gone again is tried again" wait_for 60 logged 3 storage.gone
check "nor does a signal wait for it" node_stop 3
node_start 3

# --- a plugin that cannot be trusted ---
mood fine
check "the node is back" settled
mood twice
# A read that is refused does not reach the plugin.
ends_after_a_read() {
    ask 3 GET '/kv/first?consistency=stale'
    ! kill -0 "${pids[3]}" 2>/dev/null
}
wait_for 60 ends_after_a_read || give_up "a plugin that answers twice ends the node"
rc=0
wait "${pids[3]}" || rc=$?
pids[3]=
is "a plugin that answers twice ends the node" 134 "$rc"
check "with a word on why" grep -q 'the storage plugin has answered a read twice' "$work/n3.log"
node_stop 1
node_stop 2

# --- no node has one ---
rm -rf "$work"/n[123] "$work"/n[123].log
cluster_new 1 moody '[storage "moody"]' 'wraps = memory' "mood = $work/mood"
mood away
node_start 1
check "where no storage answers the log says so" wait_for 60 logged 1 storage.nobody_answers
check "and does not speak of lost data" [ -z "$(grep -F storage.nobody_has_content "$work/n1.log")" ]
mood fine
check "and all goes on when it is back" wait_for 60 is_ready 1
check "the node stops in good order" node_stop 1
finish
