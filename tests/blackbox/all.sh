#!/bin/bash
# Every nemesis once. A ring needs five nodes, and some of the others need three.
run=$(dirname "$0")/run
mapfile -t others < <("$run" --list | awk '$1 != "ring" { print $1 }')
rc=0
"$run" "${others[@]}" || rc=1
"$run" --nodes 5 --rounds 3 ring || rc=1
exit "$rc"
