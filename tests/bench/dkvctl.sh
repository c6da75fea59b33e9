#!/bin/bash
# How long dkvctl takes for the status of a cluster in which a node hangs, and for an import. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/dkvctl.sh [--keys N] [--rounds N] [--storage NAME] [--strict]

Imports a file of JSON Lines into three nodes, and exports it again. Then it runs `dkvctl status` on
five nodes, right after a follower or the leader was stopped with SIGSTOP. It fails if the export
differs from the file, or if a status calls the cluster healthy.

  --keys N        with values of 100 bytes (1000000)
  --rounds N      of status, for each kind of node (3)
  --storage NAME  lmdb
  --strict        also fails below 50,000 keys/s, or if a status takes more than 1.5 s

It needs a build (make check TESTS=). TEST_TMP names another disk than that of /var/tmp.
TEXT
}

keys=1000000
rounds=3
storage=lmdb
strict=
take_options 'keys= rounds= storage= strict' "$@"
need_tool awk sed

# start NODES
start() {
    cluster_new "$1" "$storage"
    cluster_start
    wait_for 60 all_ready || give_up "$1 nodes are ready"
    DKVCTL_ENDPOINTS=$(IFS=, && echo "${http[*]}")
    export DKVCTL_ENDPOINTS
}

# timed ARGUMENT...: runs dkvctl, and leaves its milliseconds in $ms.
timed() {
    local begin=${EPOCHREALTIME/[.,]/} rc=0
    "$DKVCTL" "$@" >"$work/out" 2>"$work/dkvctl.log" || rc=$?
    ms=$(((${EPOCHREALTIME/[.,]/} - begin) / 1000 + 1))
    return "$rc"
}

is_healthy() { "$DKVCTL" status >"$work/out" 2>&1; }

start 3
awk -v keys="$keys" 'BEGIN { for (i = 0; i < keys; i++) printf "{\"key\":\"key/%09d\",\"value\":\"%0100d\"}\n", i, i }' \
    >"$work/keys.jsonl"
timed import "$work/keys.jsonl" || give_up "the import succeeds"
note "import: $keys keys in $ms ms, $((keys * 1000 / ms)) keys/s"
[ -z "$strict" ] || check "the import writes 50,000 keys/s" test $((keys * 1000 / ms)) -ge 50000
timed export || give_up "the export succeeds"
note "export: $keys keys in $ms ms, $((keys * 1000 / ms)) keys/s"
check "the export has the keys of the file" cmp "$work/keys.jsonl" <(sed 's/,"revision":[0-9]*}$/}/' "$work/out")
for i in 1 2 3; do
    node_kill "$i"
    rm -r "$work/n$i"
done

start 5
for kind in follower leader; do
    slowest=0
    for ((round = 0; round < rounds; round++)); do
        wait_for 60 is_healthy || give_up "the cluster is healthy"
        victim=$(leader)
        [ "$kind" = leader ] || victim=$((victim % 5 + 1))
        kill -STOP "${pids[victim]}"
        timed status
        is "status notices that a $kind hangs" 5 $?
        kill -CONT "${pids[victim]}"
        slowest=$((ms > slowest ? ms : slowest))
    done
    note "status while a $kind hangs: at most $slowest ms"
    [ -z "$strict" ] || check "it takes at most 1.5 s" test "$slowest" -le 1500
done
finish
