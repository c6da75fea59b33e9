#!/bin/bash
# The web page in a real Chromium: how soon it shows things, and what it costs the nodes. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/bench/figures.sh
. "$bench_dir/figures.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/page.sh [OPTION...]

Prints a Markdown table of the page on three nodes. Times end with the frame that shows the result.

  --only A,B...  these figures, of those below
  --rounds N     15
  --seconds S    of each measurement of writes (2)
  --keys N       1000000; half in one folder, and half in folders of 500
  --strict       a missed target is a failure; otherwise only what could not be measured is
  --json FILE    gets the value of each round

  folder   from a click on a folder to its items, on a freshly loaded page of a follower
  leader   from SIGKILL for the leader until the overview shows it; on a follower's page and on its own
  writes   while the leader's overview is open, against a blank page; Chromium shares the CPUs

It needs a build (make check TESTS=), chromium, chromium-driver and python3-selenium.
TEXT
}

only=folder,leader,writes rounds=15 seconds=2 keys=1000000 strict='' json=''
take_options 'only= rounds= seconds= keys= strict json=' "$@"
check_options count keys

# browse COMMAND...: see page.py. Its answer is left in $answer.
browse() {
    echo "$*" >&"$to_browser" && read -r -u "$from_browser" answer && return 0
    trouble "$figure: the browser fails at \"$*\""
    report
}

# Chromium ends with its driver, which ends with its input.
close_browser() {
    [ "$BASHPID" = "$lib_shell" ] || return 0
    exec {to_browser}>&-
    cluster_remove
    wait "$browser"
    lib_cleanup
}

start_cluster() {
    cluster_new 3 lmdb '# segment_size has its default'
    cluster_start
    wait_for 60 all_ready || give_up "three nodes are ready"
}

import_keys() {
    awk -v keys="$keys" 'BEGIN {
        for (i = 0; i < keys / 2; i++) printf "{\"key\":\"flat/%09d\",\"value\":\"%064d\"}\n", i, i
        for (i = 0; i < keys / 2; i++) printf "{\"key\":\"tree/%d/%09d\",\"value\":\"%064d\"}\n", i / 500, i, i
    }' >"$work/keys.jsonl"
    "$DKVCTL" --endpoints "${http[1]}" import "$work/keys.jsonl" >"$work/import.log" 2>&1 && wait_for 60 states_equal
}

open_folder() {
    browse folder "$1"
    record "opening a folder of $2 among $keys keys, ms" dkv "$answer" 'dkv <= 200'
}

figure_folder() {
    [ "$round" != 1 ] || import_keys || give_up "the keys are imported"
    browse keys "${http[$(leader) % 3 + 1]}"
    open_folder tree/ "$(((keys + 999) / 1000)) folders"
    open_folder tree/0/ '500 keys'
    open_folder flat/ "$((keys / 2)) keys"
}

# kill_under_page WHOSE OFFSET: the page is that of the node OFFSET after the leader.
kill_under_page() {
    local old
    old=$(leader) || give_up "a node leads"
    browse overview "${http[(old + $2 - 1) % 3 + 1]}"
    browse kill "${pids[old]}" "n$old"
    node_kill "$old"
    record "a killed leader shows in $1 overview, ms" dkv "$answer" 'dkv <= 2000'
    node_start "$old"
    wait_for 60 all_ready || give_up "the killed node is ready again"
}

figure_leader() {
    kill_under_page "a follower's" 1
    kill_under_page 'its own' 0
}

# writes SECONDS
writes() {
    "$LOAD" --json -d "$1" --warmup 0 --keys 10000 --leader "${http[@]}" |
        jq -en 'input | if .failed > 0 then error("requests failed") else {per_second, requests: .put.count} end'
}

figure_writes() {
    local who row='writes while the overview is open' peer_name='a blank page'
    for who in $(in_turn dkv blank); do
        if [ "$who" = dkv ]; then browse overview "${http[$(leader)]}"; else browse blank; fi
        # The warm-up also lets Chromium finish loading.
        if writes 1 >/dev/null && with_usage writes "$seconds"; then
            record_measured "$row, a second" "$who" .per_second 'ratio >= 0.98'
            record_measured "$row: server CPU for each, µs" "$who" .cpu_us
        else
            trouble "$row"
        fi
        [ "$who" != dkv ] || browse healthy
    done
}

choose_figures "$only"
need_tool jq chromium chromedriver
make_work
mkfifo "$work/to_browser" "$work/from_browser"
TEST_WORK=$work TEST_PORTS=$(free_ports 1) TEST_DKVD=$DKVD TEST_SRCDIR=$lib_srcdir TEST_BUILDDIR=$lib_builddir \
    PYTHONPATH=$lib_srcdir/tests/integration:$lib_srcdir/tests/page \
    "$PYTHON" -B "$bench_dir/page.py" <"$work/to_browser" >"$work/from_browser" &
browser=$!
exec {to_browser}>"$work/to_browser" {from_browser}<"$work/from_browser"
trap close_browser EXIT
trap '' PIPE

# The rounds of a figure share a cluster.
for figure in "${figures[@]}"; do
    start_cluster
    for ((round = 1; round <= rounds; round++)); do "figure_$figure"; done
    cluster_remove
done
report
