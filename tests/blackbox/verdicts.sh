#!/bin/bash
# The checker agrees with known verdicts on recorded histories.
#
# It leaves out some checks under a sanitizer.
# stages: gcc full:asan
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../integration/harness/lib.sh"
data=${DKV_SHARED_DATA:-$(cd "$lib_srcdir/.." && pwd)/shared/data}/linearizability
[ -f "$data/verdicts.tsv" ] || skip_all "outside vectors linearizability: set DKV_SHARED_DATA"

while IFS=$'\t' read -r file wanted; do
    got=$("$lib_builddir/tests/blackbox/lincheck" --time 100 "$data/$file" | tail -n 1)
    [[ $got == *": $wanted ("* ]] || not_ok "$file: $wanted, not $got"
    known=$((${known:-0} + 1))
done <"$data/verdicts.tsv"
check "$known histories were judged" [ "${known:-0}" -gt 50 ]
finish
