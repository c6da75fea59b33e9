#!/bin/bash
# Operations on a large cluster under load, at two sizes and beside etcd. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/bench/figures.sh
. "$bench_dir/figures.sh"
# shellcheck source=tests/bench/etcd/lib.sh
. "$bench_dir/etcd/lib.sh"
# shellcheck source=tests/bench/etcd/operate.sh
. "$bench_dir/etcd/operate.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/operations.sh [OPTION...]

Fills three nodes with random values of 5 kB, and keeps writes and linearizable reads of random keys
going in an open loop, through etcd's API on all ready nodes. Meanwhile, one after another:

  failover  kills the leader, and starts it after the election; until it answers reads
  replace   wipes a follower, and lets it join again; until it votes and answers reads
  backup    saves a backup from the leader
  base      creates the archive's directory; until a base backup is uploaded and read back
  purge     until all nodes have purged

All runs at a size and at its tenth, and gives a Markdown table. In the end each node of dkv must have
every acknowledged write. The p99 of a failover has no target of its own, since nothing is written
during an election, but it counts towards that of the whole run.

etcd runs the first three. Its node may never catch up under this load, so the wait for it ends after
two minutes and 40 s for each GB. A footnote then says that the time is a lower bound.

  --mb N         megabytes of values: 10000, or what fits; the disk needs 13 times that and 10 GB
  --only A,B     dkv,etcd
  --rounds N     3; the order of the stores and of the sizes changes with each
  --rate N       1000 writes a second, and as many reads
  --seconds S    of the warm-up, and of the quiet cluster (20); a quarter follows each operation
  --strict       a missed target is a failure; otherwise only a lost write or a failed operation is
  --json FILE    gets the values of each round, as soon as that has ended
  --logs DIR     gets the logs of each cluster

It needs a build (make bench), etcdctl, and the Go of tests/bench/etcd/go.mod. ETCD and ETCDCTL name
other programs, and TEST_TMP another disk than that of /var/tmp.
TEXT
}

only=dkv,etcd mb='' rounds=3 rate=1000 seconds=20 strict='' json='' logs=''
take_options 'only= mb= rounds= rate= seconds= strict json= logs=' "$@"
check_options count rate seconds
patience=3600
extra_elections=0

# Large transactions would cost etcd gigabytes, since it keeps thousands of entries in memory.
start_client() {
    open_client -duration 24h -keys $((size * 200)) -size 5000 -batch 10 -in-flight 40 -rate "$rate" steady "$endpoint"
    instruct pids "${pids[@]}" && instruct use "${endpoints[@]}"
}

kill_node() {
    kill -9 "${pids[$1]}"
    instruct use "${endpoints[$1 % 3 + 1]}" "${endpoints[($1 + 1) % 3 + 1]}" && node_kill "$1"
} 2>/dev/null

start_node() {
    restart_node "$1"
    instruct pids "${pids[@]}"
}

# await_node NODE OPERATION: a node of etcd that stays behind is killed, and left in $straggler.
await_node() {
    local limit=$patience
    [ "$store" != etcd ] || limit=$((120 + size / 25))
    if wait_for "$limit" answers_reads "$1"; then
        instruct use "${endpoints[@]}"
        return
    fi
    [ "$store" = etcd ] && kill -0 "${pids[$1]}" || return 1
    footnote "etcd's node did not serve within $limit s in $2 at $size MB in round $round; its time is a lower bound."
    footnote "The other two went on with files of $(status "$leader" '.dbSize | tonumber / 1e6 | round') MB."
    straggler=$1
    kill_node "$1"
}

run_quiet() {
    nap "$seconds"
}

run_failover() {
    local node=$leader
    kill_node "$node" && wait_for 60 find_leader && start_node "$node" && await_node "$node" failover
}

run_replace() {
    local node=${straggler:-$((leader % 3 + 1))}
    [ -n "$straggler" ] || kill_node "$node" || return 1
    wipe "$work/n$node" && mkdir -m 700 "$work/n$node" && instruct mark replace || return 1
    replace_member "$node" start_node && await_node "$node" replace
}

run_backup() {
    rm -f "$work/backup" && ctl snapshot save "$work/backup"
}

is_recoverable() {
    [ "$(field recoverable "$leader")" = true ]
}

run_base() {
    mkdir "$work/archive" && wait_for "$patience" ctl archive flush && wait_for "$patience" is_recoverable
}

run_purge() {
    : >"$work/n0.log"
    # The exit code is 1 while the archive has older objects.
    ctl purge --yes || grep -q 'All members have purged' "$work/n0.log"
}

# record_period NAME
record_period() {
    local row="$1 at $size MB" peer_name=$peer_name who=dkv target='ratio <= 5'
    record_measured "$row: p99 of writes, ms" "$store" .p99_ms
    record_measured "$row: slowest write, ms" "$store" .max_ms
    record_measured "$row: p99 of reads, ms" "$store" .read_p99_ms
    record_measured "$row: anonymous memory of a node, MiB" "$store" .anon_mib
    [[ $1 != @(quiet|all) ]] || record_measured "$row: disk space of a node, MB" "$store" .space_mb
    [[ $1 == @(quiet|all) ]] || record_measured "$row, s" "$store" .seconds
    [ "$1" != quiet ] || quiet_p99=$(jq .p99_ms <<<"$measured")
    [[ $store = dkv && $1 != quiet ]] || return 0

    peer_name='the quiet cluster'
    [ "$1" != failover ] || target=''
    record_measured "$row against quiet: p99 of writes, ms" dkv .p99_ms "$target"
    record "$row against quiet: p99 of writes, ms" quiet "$quiet_p99" "$target"
    [ "$1" != all ] || return 0

    peer_name="dkv at $((mb / 10)) MB"
    [ "$size" = "$mb" ] || who=tenth
    record_measured "$1 at ten times the size, s" "$who" .seconds 'ratio <= 12'
    record_measured "$1 at ten times the size: anonymous memory, MiB" "$who" .anon_mib 'ratio <= 2'
} 2>/dev/null

# The figures are recorded after the run, since so many processes would disturb it.
end_period() {
    instruct since "$1" && periods+=("$1 $measured") &&
        say "round $round, $store at $size MB, $1: $(jq -c 'map_values(. * 10 | round / 10)' <<<"$measured")"
}

# operate NAME: counts elections by the term.
operate() {
    local before elections
    wait_for 60 find_leader && before=$(status "$leader" .raftTerm) &&
        instruct mark "$1" && "run_$1" && end_period "$1" || return 1
    [ ! -e "$work/backup" ] || wipe "$work/backup"
    nap $(((seconds + 3) / 4))
    wait_for 60 find_leader && elections=$(($(status "$leader" .raftTerm) - before)) || return 1
    [ "$1" != failover ] || elections=$((elections - 1))
    ((elections == 0)) || footnote "$store had $elections more election(s) in $1 at $size MB in round $round."
    [ "$store" = etcd ] || extra_elections=$((extra_elections + elections))
}

operate_all() {
    local name
    say "round $round, $store at $size MB is filled"
    nap "$seconds"
    operate quiet && instruct mark all || return 1
    for name in "$@"; do operate "$name" || return 1; done
    end_period all && { [ "$store" = etcd ] || instruct verify; }
}

# keep_logs STORE
keep_logs() {
    local to=$logs/$1-$size-$round
    [ -z "$logs" ] || { mkdir -p "$to" && cp "$work"/n?.log "$to"; }
}

# A new cluster would wait for the archive's directory, which only run_base creates. With the default of
# backlog_max, the log kept for the missing archive would spare a snapshot.
restart_with_archive() {
    local i
    for i in 1 2 3; do
        node_kill "$i"
        printf '%s\n' '[archive]' "url = file://$work/archive" "key_file = $work/key" 'backlog_max = 64MiB' \
            >>"$work/n$i.conf"
    done
    store_start
}

# measure STORE OPERATION...
measure() {
    local period periods=() straggler=''
    store_new "$1" 3 || give_up "$1 starts"
    [ "$1" = etcd ] || restart_with_archive || give_up "dkv starts with an archive"
    { start_client && operate_all "${@:2}"; } || trouble "$1 at $size MB"
    stop_client
    sed -En 's/.* (WARN|ERROR) .* event=([^ ]*).*/\2/p' "$work"/n[123].log | sort | uniq -c >&2
    keep_logs "$1"
    cluster_remove
    rm -rf "$work"/{archive,backup}
    sync -f "$work"
    for period in "${periods[@]}"; do
        measured=${period#* }
        record_period "${period%% *}"
    done
}

figure_dkv() {
    measure dkv failover replace backup base purge
}

figure_etcd() {
    measure etcd failover replace backup
}

# Long snapshots make the files grow, and the purge then needs space for a copy and a new base.
choose_size() {
    local fits=$((($(df -B 1MB --output=avail "$work" | tail -n 1) - 10000) / 13))
    [ -n "$mb" ] || ((fits >= 100)) || refuse "the disk of $work needs 12 GB of free space"
    : "${mb:=$((fits < 10000 ? fits - fits % 100 : 10000))}"
    check_options count mb
    ((mb >= 10)) || refuse '--mb needs at least 10'
    ((mb <= fits)) || say "the disk may fill up beyond --mb $fits"
}

conclude() {
    local row='elections without a kill, in all rounds' memory
    memory=$(awk '$1 == "MemTotal:" { print int($2 / 2^20) }' /proc/meminfo)
    [ ! -f "$work/results" ] || sed -i "/$row/d" "$work/results"
    [[ $only != *dkv* ]] || round=$rounds record "$row" dkv "$extra_elections" 'dkv <= 0'
    [[ -n $missing || $only != *dkv* ]] || footnote 'Each node of dkv had every acknowledged write.'
    footnote "The nodes share one disk and $memory GiB of memory."
    report
}

choose_figures "$only"
need_tool jq curl openssl
[[ $only != *etcd* ]] || need_tool "$ETCDCTL"
# A reader of the output that is interrupted too must not prevent the clean-up.
trap : PIPE
make_work
choose_size
grpc_tools
[ -n "$grpc_client" ] || refuse "${footnotes[0]}"
etcd_quota=$((etcd_quota + mb * 4000000))
(umask 077 && openssl rand -hex 32 >"$work/key")
for ((round = 1; round <= rounds; round++)); do
    for size in $(in_turn $((mb / 10)) "$mb"); do
        for figure in $(in_turn dkv etcd); do
            [[ $only != *$figure* ]] || "figure_$figure"
        done
    done
    # An interrupted run leaves the table and the JSON of its finished rounds.
    ((round == rounds)) || (rounds=$round conclude) >&2
done
conclude
