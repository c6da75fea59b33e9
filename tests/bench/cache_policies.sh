#!/bin/sh
# The policy of the cache plugin keeps its hit rates on seeded traces.
#
# stages: full:gcc full:asan
set -u

out=$(mktemp) || exit 99
trap 'rm -f "$out"' EXIT
n=0

# at_least PERCENT COLUMN NAME
at_least() {
    n=$((n + 1))
    if awk -F '|' -v least="$1" -v column="$2" 'NR == 3 { rate = $column + 0 } END { exit rate < least }' "$out"; then
        echo "ok $n - $3"
    else
        echo "not ok $n - $3"
        sed 's/^/# /' "$out"
    fi
}

"${DKV_BUILDDIR:?}/tests/bench/cache_policies" 100000 >"$out"
at_least 69 3 "the hit rate on Zipf"
at_least 24 4 "with scans"
at_least 68 5 "in a loop that is a little larger than the cache"
at_least 35 6 "in a larger loop"
at_least 59 7 "when other keys become popular"
echo "1..$n"
