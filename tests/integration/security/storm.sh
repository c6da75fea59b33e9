#!/bin/bash
# After a break of the network many clients may come back at the same moment. The leader serves 500 new ones over
# HTTPS, and its heartbeats are on time meanwhile: it still leads in the same term.
#
# On a busy machine only a long time-out of elections is safe, so this test does not show that the loop stays free.
# tests/conformance/test_tls_pool.c shows that without a clock.
#
# stages: full:gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq openssl
need_built "$LOAD" "$lib_builddir/tests/bench/slow_clients"
CLIENTS=500

# Ten times the default, for machines that are busy with other things.
cluster_new 3 memory '[raft]' 'election_timeout = 5s'
export DKV_RAFT_DISK_STALL_TIMEOUT=1m DKV_HTTP_REQUEST_TIMEOUT=1m DKV_HTTP_HEADER_TIMEOUT=2m
certs=$work/certs
"$lib_srcdir/scripts/make-certs" --rsa "$certs" n1 n2 n3 >"$work/made" 2>&1 || give_up "the certificates are made"
servers=()
for i in 1 2 3; do
    printf '%s\n' '[transport]' 'plugin = tls' '[transport "tls"]' "cert = $certs/n$i.pem" "key = $certs/n$i.key" \
        "ca = $certs/ca.pem" >>"$work/n$i.conf"
    servers+=("localhost:${http[i]##*:}")
done
is_healthy() { "$DKVD" --config "$work/n$1.conf" --health 2>"$work/health"; }
are_healthy() { is_healthy 1 && is_healthy 2 && is_healthy 3; }
cluster_start
wait_for 60 are_healthy || give_up "three nodes over TLS are ready"

# reign: who leads, and in which term
reign() {
    curl -s --max-time 60 --cacert "$certs/ca.pem" "https://${servers[0]}/node" | jq -c '[.leader, .term]'
}
# storm SECONDS: false if the leader is another one afterwards, or had to be elected again, or has not served all
storm() {
    local before after
    before=$(reign)
    "$LOAD" --json --tls --ca "$certs/ca.pem" --leader -c "$CLIENTS" -d "$1" --warmup 0 --rate "$CLIENTS" --keys 10 \
        --timeout 100000 "${servers[@]}" >"$work/load.json" 2>"$work/load.err"
    after=$(reign)
    note "before $before, after $after, $(jq -c '{served: .put.count, failed}' "$work/load.json")"
    # A slow machine falls behind the rate, and the requests that it never sends have not failed.
    [ -n "$before" ] && [ "$after" = "$before" ] &&
        jq -e ".failed == (.errors.never_sent // 0) and .put.count >= $CLIENTS" "$work/load.json" >/dev/null
}
# A machine that is busy with other things may stand still for seconds, but not each time.
storms() { storm 2 || storm 10 || storm 30; }
# The kernel stops a thread for many milliseconds when it makes this table larger.
descriptor_tables() { for i in 1 2 3; do grep FDSize "/proc/${pids[i]}/status"; done; }
tables=$(descriptor_tables)
check "$CLIENTS clients at once are served, and the leader stays in its place" storms
check "$CLIENTS handshakes that wait for their turn are all answered" \
    "$lib_builddir/tests/bench/slow_clients" --tls --burst "$CLIENTS" "${http[1]##*:}"
check "the table of descriptors had room for them from the start" [ "$(descriptor_tables)" = "${tables:-none}" ]
for i in 1 2 3; do node_stop "$i" || not_ok "node $i stops in good order"; done
finish
