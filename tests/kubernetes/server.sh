#!/bin/bash
# Starts an empty cluster for one storage test, prints its endpoints, and stops it at the end of
# stdin. With KUBE_STORE=etcd it is a real etcd, which shows whether a failure is dkv's.
set -u
# The endpoints are all that may go to stdout.
exec {endpoints}>&1 >&2
# shellcheck source=tests/etcd/lib.sh
. "$(dirname "$0")/../etcd/lib.sh"

if [ "${KUBE_STORE:-dkv}" = etcd ]; then
    real_etcd_start --watch-progress-notify-interval 5s
    echo "$real_etcd" >&"$endpoints"
    read -r
    exit 0
fi
etcd_cluster_new 3 lmdb
cluster_start
wait_for 60 all_ready || give_up "the cluster is ready"
echo "${etcd[*]}" >&"$endpoints"
read -r
status=0
for i in 1 2 3; do node_stop "$i" || status=1; done
exit "$status"
