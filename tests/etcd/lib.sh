# shellcheck shell=bash disable=SC2034
# Helpers for tests of etcd's API: nodes with that listener, and a real etcd to compare them with.

lib_etcd_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/integration/harness/lib.sh
. "$lib_etcd_dir/../integration/harness/lib.sh"

ETCD=${ETCD:-etcd}
etcd=()
real_etcd=
real_etcd_pid=

# etcd_cluster_new NODES STORAGE [LINE...]: as cluster_new; node I serves etcd's API at ${etcd[I]}.
etcd_cluster_new() {
    local i base
    cluster_new "$@"
    base=$(free_ports "$nodes") || give_up "no free ports"
    for ((i = 1; i <= nodes; i++)); do
        etcd[i]=127.0.0.1:$((base + i - 1))
        printf '[etcd]\nlisten = %s\n' "${etcd[i]}" >>"$work/n$i.conf"
    done
}

# real_etcd_start [FLAG...]: starts a new etcd of one member at $real_etcd, and waits until it serves.
real_etcd_start() {
    local base name peer_url
    [ -d "$work" ] || make_work
    base=$(free_ports 2) || give_up "no free ports"
    name=etcd$base
    real_etcd=127.0.0.1:$base
    peer_url=http://127.0.0.1:$((base + 1))
    # The help of 3.4 leaves this flag out, but flags are parsed before the version is printed.
    if "$ETCD" --unsafe-no-fsync --version >/dev/null 2>&1; then
        set -- --unsafe-no-fsync "$@"
    fi
    "$ETCD" --name "$name" --data-dir "$work/$name" --initial-cluster "$name=$peer_url" \
        --listen-client-urls "http://$real_etcd" --advertise-client-urls "http://$real_etcd" \
        --listen-peer-urls "$peer_url" --initial-advertise-peer-urls "$peer_url" \
        "$@" >>"$work/$name.log" 2>&1 </dev/null &
    real_etcd_pid=$!
    lib_tests_pids+=("$real_etcd_pid")
    wait_for 60 lib_real_etcd_serves || give_up "etcd does not start"
}

lib_real_etcd_serves() {
    kill -0 "$real_etcd_pid" 2>/dev/null || give_up "etcd has exited"
    [[ $(get "$real_etcd" /health) = *'"health":"true"'* ]]
}
