#!/bin/bash
# What scraping costs: writes with and without it, measured alternately. See --help.
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/metrics.sh [--rounds N] [--seconds S]

Prints the write rate of three nodes while each is scraped once a second, as a ratio to the rate of
the same cluster right before or after without scrapes; the median over the rounds.

  --rounds N    15
  --seconds S   for each measurement (4)

It needs a build (make check TESTS=). commits.sh compares two versions of dkv.
TEXT
}

rounds=15
seconds=4
take_options 'rounds= seconds=' "$@"

cluster_new 3 lmdb '# segment_size has its default'
cluster_start
wait_for 60 all_ready || give_up "the cluster starts"

# One curl for all nodes and seconds, so that no process is started during a measurement.
start_scraping() {
    local i second urls=()
    for ((second = 0; second < seconds + 60; second++)); do
        for i in 1 2 3; do urls+=("http://${http[i]}/metrics"); done
    done
    curl -sfN --rate 3/s "${urls[@]}" >"$work/scraped" &
    scraper=$!
    lib_tests_pids=("$scraper")
}

# measure plain|scraped: leaves the writes each second in the file of that name.
measure() {
    [ "$1" = plain ] || start_scraping
    "$LOAD" --json -d "$seconds" --warmup 0.3 --keys 10000 --leader "${http[@]}" |
        jq -e 'if .failed > 0 then error("requests failed") else .per_second end' >"$work/$1.rate" ||
        give_up "writes are measured"
    [ "$1" != plain ] || return 0
    kill "$scraper"
    wait "$scraper"
    lib_tests_pids=()
    grep -q '^dkv_raft_term' "$work/scraped" || give_up "the nodes are scraped"
}

measure plain
for ((round = 1; round <= rounds; round++)); do
    order=(plain scraped)
    [ $((round % 2)) = 0 ] || order=(scraped plain)
    for kind in "${order[@]}"; do measure "$kind"; done
    read -r plain <"$work/plain.rate"
    read -r scraped <"$work/scraped.rate"
    echo "round $round: plain $plain, scraped $scraped" >&2
    awk -v a="$scraped" -v b="$plain" 'BEGIN { print a / b }' >>"$work/ratios"
done
printf 'writes while scraped each second: %.3f\n' "$(median "$work/ratios")"
