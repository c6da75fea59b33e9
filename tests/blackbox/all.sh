#!/bin/bash
# Every nemesis once. A ring needs five nodes, and some of the others need three.
run=$(dirname "$0")/run
mapfile -t others < <("$run" --list | awk '$1 != "ring" { print $1 }')
rc=0
"$run" "${others[@]}" || rc=1
"$run" --nodes 5 --rounds 3 ring || rc=1
# Those that concern a storage once more, on rocksdb.
"$run" --storage rocksdb kill kill_all power_cut bad_disk slow_disk hanging_disk full_disk quota flipped_storage \
    flipped_bit old_copy slow_follower || rc=1
exit "$rc"
