# shellcheck shell=bash disable=SC2034
# Helpers for tests of etcd's API: nodes with that listener, and a real etcd to compare them with.

lib_etcd_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/integration/lib.sh
. "$lib_etcd_dir/../integration/lib.sh"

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

# python_checks FILE [ARGUMENT...]: runs a program of this folder, and counts the results of tap.py.
python_checks() {
    local line output pid
    exec {output}< <(exec "$PYTHON" -B "$lib_etcd_dir/$1" "${@:2}" 2>&1 </dev/null)
    pid=$!
    lib_tests_pids+=("$pid")
    while IFS= read -r -u "$output" line; do
        case $line in
        'ok '*) ok "${line#ok }" ;;
        'not ok '*) not_ok "${line#not ok }" ;;
        *) note "$line" ;;
        esac
    done
    exec {output}<&-
    unset 'lib_tests_pids[-1]'
    wait "$pid" || give_up "$1 ${2:-} runs to its end"
}

# node_checks FILE GROUP: runs a group of checks on the nodes, which it gets as nodes.py reads them.
node_checks() {
    local i list=()
    for ((i = 1; i <= nodes; i++)); do list+=("${etcd[i]},${http[i]},${pids[i]:-0}"); done
    python_checks "$1" "$2" "$work" "${list[@]}"
}

# nodes_begin NODES STORAGE [LINE...]: stops the nodes that run, and starts new ones without data.
nodes_begin() {
    nodes_end
    rm -rf "$work"/n?
    [[ $* == *request_timeout* ]] || set -- "$@" '[http]' 'request_timeout = 2m'
    etcd_cluster_new "$@" '[raft]' 'disk_stall_timeout = 2m'
    cluster_start
    wait_for 60 all_ready || give_up "the nodes are ready"
}

# nodes_end: a sanitizer reports leaks when a node exits.
nodes_end() {
    local i
    for ((i = 1; i <= nodes; i++)); do
        [ -z "${pids[i]}" ] || check "node $i exits with 0" node_stop "$i"
    done
}

is_sanitized() {
    grep -q '^#define DKV_SANITIZED' "$lib_builddir/config.h"
}
