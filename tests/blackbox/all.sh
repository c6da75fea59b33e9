#!/bin/bash
# Every nemesis once. A ring needs five nodes, and some of the others need three.
run=$(dirname "$0")/run
mapfile -t others < <("$run" --list | awk '$1 != "ring" { print $1 }')
rc=0
"$run" "${others[@]}" || rc=1
"$run" --nodes 5 --rounds 3 ring || rc=1
# Long faults mostly end in a snapshot, so they do not replace the short ones. The clients are fewer, because each
# write without an answer makes the history harder to check.
"$run" --status --rate 150 --clients 6 --sites '^install' "${others[@]}" || rc=1
"$run" --status --rate 150 --clients 6 --nodes 5 ring bridge kill lagging_follower wipe_all || rc=1
# Those that concern a storage once more, on rocksdb.
"$run" --storage rocksdb kill kill_all power_cut bad_disk slow_disk hanging_disk full_disk quota flipped_storage \
    flipped_bit old_copy slow_follower || rc=1
exit "$rc"
