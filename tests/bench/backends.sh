#!/bin/bash
# The five storage plugins beside each other, in one run, alternately. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/conformance/redis_server.sh
. "$lib_srcdir/tests/conformance/redis_server.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/backends.sh [--rounds N] [--seconds S] [--keys N] [PLUGIN...]

Prints the table of docs/benchmarks.md, for this machine: medians over the rounds. Three nodes serve 64
connections over HTTP on loopback, and storage_bench calls each plugin in its own process.

  --rounds N    3
  --seconds S   for each figure (4)
  --keys N      in storage_bench (100000)

It needs a build (make check TESTS=) and redis-server.
TEXT
}

rounds=3
seconds=4
keys=100000
take_options 'rounds= seconds= keys= ...' "$@"
plugins=("${words[@]}")
[ "${#words[@]}" -gt 0 ] || plugins=(memory trie lmdb redis cache)

end_all() {
    [ "$BASHPID" != "$lib_shell" ] || redis_stop
    lib_cleanup
}
trap end_all EXIT
make_work
# shellcheck disable=SC2119
redis_start

note_figure() { # note_figure PLUGIN NAME VALUE
    echo "$3" >>"$work/$1.$2"
}

over_rest() { # over_rest PLUGIN
    local i
    rm -rf "$work"/n[123]
    cluster_new 3 "$1" '[storage "redis"]' "server = $redis_socket" '[storage "cache"]' 'wraps = redis'
    cluster_start
    wait_for 60 all_ready || give_up "three nodes on $1 are ready"
    note_figure "$1" writes "$("$LOAD" --json --leader -d "$seconds" --keys 10000 "${http[@]}" | jq .per_second)"
    note_figure "$1" reads \
        "$("$LOAD" --json --leader --prefill -p 0 -d "$seconds" --keys 10000 "${http[@]}" | jq .per_second)"
    for i in 1 2 3; do node_stop "$i" || give_up "n$i on $1 stops"; done
}

in_process() { # in_process PLUGIN
    local options=()
    [ "$1" != redis ] || options=("server=$redis_socket")
    [ "$1" != cache ] || options=("wraps=redis" "redis.server=$redis_socket" size=256M)
    "$lib_builddir/tests/bench/storage_bench" --keys "$keys" --value-size 64 --seconds 1 "$1" "${options[@]}" >"$work/bench.json" ||
        give_up "storage_bench runs on $1"
    note_figure "$1" gets "$(jq .gets_per_s "$work/bench.json")"
    note_figure "$1" puts "$(jq '.apply[] | select(.batch == 256) | .keys_per_s' "$work/bench.json")"
    note_figure "$1" page "$(jq .page_of_1000_keys_ms "$work/bench.json")"
    note_figure "$1" memory "$(jq .memory_bytes_per_key "$work/bench.json")"
    redis-cli -s "$redis_socket" FLUSHALL >"$work/flushed"
}

for ((round = 1; round <= rounds; round++)); do
    for plugin in "${plugins[@]}"; do
        echo "round $round: $plugin" >&2
        over_rest "$plugin"
        in_process "$plugin"
    done
done

echo '| plugin | writes/s over HTTP | reads/s over HTTP | gets/s in process | keys/s applied in batches of 256 | a page of 1000 keys | memory of the process for a key |'
echo '|---|---|---|---|---|---|---|'
for plugin in "${plugins[@]}"; do
    printf "| \`%s\` | %'.0f | %'.0f | %'.0f | %'.0f | %.2f ms | %.0f B |\n" "$plugin" "$(median "$work/$plugin.writes")" \
        "$(median "$work/$plugin.reads")" "$(median "$work/$plugin.gets")" "$(median "$work/$plugin.puts")" "$(median "$work/$plugin.page")" \
        "$(median "$work/$plugin.memory")"
done
