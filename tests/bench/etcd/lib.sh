# shellcheck shell=bash disable=SC2034,SC2154
# Starts dkv or etcd behind the same interface, and runs the gRPC clients on it. Sourced after figures.sh.

grpc_dir=$bench_dir/etcd
grpc_client='' # empty without a new enough Go
store=''       # dkv or etcd
endpoints=()   # HOST:PORT of each node, from 1
endpoint=''    # that of the leader
dkv_storage=lmdb
etcd_peers=()
etcd_quota=$((8 << 30))
certs='' # a folder of make-certs turns TLS on, for clients and between nodes

# Builds the client and the etcd of go.mod. An older Go leaves Debian's etcd, and h2load as the only client.
grpc_tools() {
    local bin=$lib_builddir/tests/bench/etcd origin=${ETCD:+named by ETCD}
    local -x CGO_ENABLED=0 GOTOOLCHAIN=local
    if (cd "$grpc_dir" && go list -m) >/dev/null 2>&1; then
        say "building the client and etcd in $bin"
        grpc_client=$bin/client
        go -C "$grpc_dir" build -o "$grpc_client" . || exit 1
        if [ -z "${ETCD:-}" ]; then
            ETCD=$bin/etcd origin='built from its Go module'
            go -C "$grpc_dir" build -o "$ETCD" go.etcd.io/etcd/server/v3 || exit 1
        fi
    else
        footnote "clientv3 needs Go $(sed -n 's/^go //p' "$grpc_dir/go.mod"), so its figures are left out."
        if [ -z "${ETCD:-}" ]; then
            command -v etcd >/dev/null || need_packages etcd-server || exit 1
            ETCD=etcd origin="the system's package"
        fi
    fi
    peer_name="etcd $("$ETCD" --version | sed -n 's/^etcd Version: //p')"
    footnote "$peer_name is $origin."
}

# store_new dkv|etcd NODES [LINE...]: starts an empty cluster. The lines are for dkv.conf.
store_new() {
    local base i
    store=$1 nodes=$2 endpoints=() etcd_peers=()
    shift 2
    base=$(free_ports $((2 * nodes))) || return 1
    [ "$store" = etcd ] || cluster_new "$nodes" "$dkv_storage" '# segment_size has its default' "$@"
    for ((i = 1; i <= nodes; i++)); do
        endpoints[i]=127.0.0.1:$((base + i - 1))
        etcd_peers[i]=n$i=http${certs:+s}://127.0.0.1:$((base + nodes + i - 1))
        [ "$store" = etcd ] || dkv_settings "$i" >>"$work/n$i.conf"
    done
    store_start
}

dkv_settings() {
    printf '[etcd]\nlisten = %s\n' "${endpoints[$1]}"
    [ -z "$certs" ] || printf '%s\n' '[transport]' 'plugin = tls' '[transport "tls"]' \
        "cert = $certs/n$1.pem" "key = $certs/n$1.key" "ca = $certs/ca.pem"
}

# Both stores sync each write before they answer. Only etcd's quota differs from its defaults.
etcd_start() {
    local client=http${certs:+s}://${endpoints[$1]} url=${etcd_peers[$1]#*=} tls=() IFS=,
    [ -z "$certs" ] || tls=(--{,peer-}cert-file="$certs/n$1.pem" --{,peer-}key-file="$certs/n$1.key"
        --peer-trusted-ca-file="$certs/ca.pem" --peer-client-cert-auth)
    "$ETCD" --name "n$1" --data-dir "$work/n$1" --listen-client-urls "$client" \
        --advertise-client-urls "$client" --listen-peer-urls "$url" --initial-advertise-peer-urls "$url" \
        --initial-cluster "${etcd_peers[*]}" --quota-backend-bytes "$etcd_quota" "${tls[@]}" \
        >>"$work/n$1.log" 2>&1 </dev/null &
    pids[$1]=$!
}

store_start() {
    local i
    for ((i = 1; i <= nodes; i++)); do
        if [ "$store" = etcd ]; then etcd_start "$i"; else node_start "$i"; fi
    done
    wait_for 60 store_has_settled && [ -n "$endpoint" ]
}

# True when all nodes are healthy and one leads, and also when one has ended; then $endpoint is empty.
store_has_settled() {
    local i
    endpoint=''
    kill -0 "${pids[@]:1:nodes}" 2>/dev/null || return 0
    for ((i = 1; i <= nodes; i++)); do
        [[ $(store_curl "${endpoints[i]}" /health) == *'"health":"true"'* ]] || return 1
    done
    for ((i = 1; i <= nodes; i++)); do
        leads "${endpoints[i]}" || continue
        endpoint=${endpoints[i]} leader_pid=${pids[i]} leader_number=$i
        return 0
    done
    return 1
}

# store_curl HOST:PORT PATH [OPTION...]
store_curl() {
    curl -s -m 30 ${certs:+--cacert "$certs/ca.pem"} "${@:3}" "http${certs:+s}://$1$2"
}

leads() {
    store_curl "$1" /v3/maintenance/status -d '{}' |
        jq -en 'input | .leader != null and .leader == .header.member_id' >/dev/null 2>&1
}

# clientv3 COMMAND SECONDS [OPTION...] and h2load_client COMMAND SECONDS VALUE-BYTES IN-FLIGHT print JSON.
clientv3() {
    "$grpc_client" -duration "$2s" "${@:3}" "$1" "$endpoint"
}

h2load_client() {
    "$grpc_dir/h2load.py" "$1" "$3" "$4" "$2" "$endpoint"
}

# grpc_load CLIENT COMMAND [ARGUMENT...]: warms up, and measures as with_usage does.
grpc_load() {
    "$1" "$2" "$warmup" "${@:3}" >/dev/null && with_usage "$1" "$2" "$seconds" "${@:3}" || return 1
    leads "$endpoint" || { say "the leader has changed" && return 1; }
}

# on_both NODES FUNCTION [ARGUMENT...]: runs it on a new cluster of each store. The order changes each round.
on_both() {
    local who
    for who in $(in_turn dkv etcd ${baseline:+baseline} ${second_storage:+second_storage}); do
        if [[ $who = @(dkv|etcd) ]]; then on_store "$who" "$@"; else "on_$who" "$@"; fi
    done
}
dkv_lines=()
baseline='' # the prefix of a second installed dkv
second_storage=''

# on_store dkv|etcd NODES FUNCTION [ARGUMENT...]
on_store() {
    if ! store_new "$1" "$2" "${dkv_lines[@]}" || ! "${@:3}"; then
        trouble "$figure on ${recorded_as:-$1}"
    fi
    cluster_remove
}

on_second_storage() {
    local recorded_as=$second_storage dkv_storage=$second_storage
    on_store dkv "$@"
}

on_baseline() {
    local recorded_as=baseline DKVD=$baseline/sbin/dkvd DKVCTL=$baseline/bin/dkvctl
    local -x DKV_PLUGIN_PATH=$baseline/lib/dkv/plugins
    footnote "The baseline is $DKVD."
    on_store dkv "$@"
}
