#!/bin/bash
# What leases, and asking followers, change for linearizable reads. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# With a delay it runs in namespaces of its own, as tests/blackbox/run does.
if [ -n "${READS_INSIDE:-}" ]; then
    mount -t tmpfs tmpfs /run && mkdir /run/netns && export TMPDIR=/run
fi
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/reads.sh [--rounds N] [--seconds N] [--delay MS]

Reads from three nodes, without and with raft.lease_reads, over 1 and 64 connections. Prints the
medians over the rounds of: reads a second, the time of one, and the processor time that one costs
on the leader and on all nodes together. Stale reads show what no method can exceed.

  --rounds N   5
  --seconds N  of each measurement (1)
  --delay MS   between the nodes, in each direction (0: loopback); needs root or user namespaces

It needs a build (make check TESTS=).
TEXT
}

rounds=5
seconds=1
delay=0
take_options 'rounds= seconds= delay=' "$@"
need_tool jq
if [ "$delay" != 0 ] && [ -z "${READS_INSIDE:-}" ]; then
    as_root=()
    [ "$(id -u)" = 0 ] || as_root=(--map-root-user)
    READS_INSIDE=1 exec unshare "${as_root[@]}" --net --mount --propagation private "$0" "$@"
fi

make_work
cluster_new 3 lmdb '[peer]' 'insecure = yes'
if [ "$delay" != 0 ]; then
    programs=$lib_builddir/tests/blackbox
    # shellcheck source=tests/blackbox/cluster.sh
    . "$lib_srcdir/tests/blackbox/cluster.sh"
    for i in 1 2 3; do
        sed -i "s/${http[i]}/198.18.0.$i:8500/; s/${peer[i]}/198.18.0.$i:8300/" "$work"/n?.conf
        http[i]=198.18.0.$i:8500
    done
    network_up || give_up "a network of our own"
    between_nodes delay "$delay"
fi

cpu_us() { # cpu_us PID...
    local pid
    for pid in "$@"; do cat /proc/"$pid"/task/*/schedstat; done |
        awk '{ ns += $1 } END { printf "%.0f", ns / 1000 }'
}

rows=()
measure() { # measure METHOD WHOM CONNECTIONS ARGUMENT...
    local row="$1 | $2 | $3" one all
    shift 2
    [ "$round" != 1 ] || rows+=("$row")
    one=$(cpu_us "${pids[leads]}") all=$(cpu_us "${pids[@]}")
    "$LOAD" --json --keys 10000 --put 0 --warmup 0 -d "$seconds" -c "$@" >"$work/load.json" ||
        give_up "reads are answered: $row"
    one=$(($(cpu_us "${pids[leads]}") - one)) all=$(($(cpu_us "${pids[@]}") - all))
    jq -r ".get | [.per_second, .latency_us.p50, $one / .count, $all / .count] | @tsv" \
        "$work/load.json" >>"$work/$row"
}

measure_cluster() { # measure_cluster METHOD
    local i
    cluster_start
    wait_for 60 all_ready || give_up "three nodes are ready"
    leads=$(leader)
    [ "${#rows[@]}" != 0 ] || "$LOAD" --keys 10000 --prefill --put 0 -d 1 "${http[leads]}" >/dev/null
    measure "$1" leader 1 "${http[leads]}"
    measure "$1" follower 1 "${http[leads % 3 + 1]}"
    measure "$1" leader 64 "${http[leads]}"
    measure "$1" 'all three' 64 "${http[@]}"
    if [ "$1" = lease ]; then
        measure stale leader 1 --stale "${http[leads]}"
        measure stale leader 64 --stale "${http[leads]}"
    fi
    for i in 1 2 3; do node_stop "$i" || give_up "n$i stops"; done
}

for ((round = 1; round <= rounds; round++)); do
    echo "round $round" >&2
    DKV_RAFT_LEASE_READS=no measure_cluster default
    DKV_RAFT_LEASE_READS=yes measure_cluster lease
done

echo '| reads | sent to | connections | per second | p50, µs | CPU of leader, µs | CPU of all, µs |'
echo '|---|---|---|---|---|---|---|'
for row in "${rows[@]}"; do
    figures=()
    for i in 1 2 3 4; do figures+=("$(median <(awk "{ print \$$i }" "$work/$row"))"); done
    LC_ALL=C printf '| %s | %.0f | %.0f | %.1f | %.1f |\n' "$row" "${figures[@]}"
done
