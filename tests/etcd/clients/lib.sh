# shellcheck shell=bash
# Helpers for the tests with real clients of etcd. Sourced by the scripts beside it.

# shellcheck source=tests/etcd/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

ETCDCTL=${ETCDCTL:-etcdctl}
# Clients must not send their requests for loopback to a proxy.
unset http_proxy https_proxy grpc_proxy HTTP_PROXY HTTPS_PROXY
# Options for each call of etcdctl.
ctl_options=(--dial-timeout 100s --command-timeout 100s --keepalive-timeout 100s)

# start_three_nodes ELECTION-TIMEOUT [LINE...]: etcd's clients do not repeat a write that an election
# interrupts. So tests that expect each write to succeed need a time-out that a busy machine does not reach.
start_three_nodes() {
    etcd_cluster_new 3 lmdb '[raft]' "election_timeout = $1" \
        '[http]' 'request_timeout = 60s' "${@:2}"
    cluster_start
    wait_for 60 all_ready || give_up "three nodes are ready"
}

# start_three_secure_nodes ELECTION-TIMEOUT: with tokens, and with the certificates in $certs. Only the
# listener for etcd's clients has TLS, so that the helpers for REST reach the other.
start_three_secure_nodes() {
    local i
    make_work
    certs=$work/certs
    quietly "$lib_srcdir/scripts/make-certs" --client app "$certs" n1 || give_up "certificates are made"
    quietly "$DKVD" --make-token "$work/token" || give_up "a token is made"
    start_three_nodes "$1" '[access]' 'mode = token' "token_file = $work/token" '[etcd]' 'transport = clients' \
        '[transport "clients"]' 'plugin = tls' "cert = $certs/n1.pem" "key = $certs/n1.key" \
        "ca = $certs/ca.pem" 'client_certs = optional'
    for i in 1 2 3; do etcd[i]=https://${etcd[i]}; done
    ctl_options+=(--cacert "$certs/ca.pem")
}

# admin ARGUMENT...: dkvctl with all rights on those nodes.
admin() {
    "$DKVCTL" --endpoints "${http[1]},${http[2]},${http[3]}" --token-file "$work/token" "$@" 2>>"$work/dkvctl.log"
}

all_endpoints() {
    echo "${etcd[1]},${etcd[2]},${etcd[3]}"
}

# ctl NODE ARGUMENT...: NODE may be `all`. The lines of the output are joined by blanks.
ctl() {
    local endpoints output rc=0
    if [ "$1" = all ]; then endpoints=$(all_endpoints); else endpoints=${etcd[$1]}; fi
    output=$(timeout 200 "$ETCDCTL" --endpoints "$endpoints" "${ctl_options[@]}" "${@:2}" 2>"$work/etcdctl.log") ||
        rc=$?
    [ -z "$output" ] || tr -s '\n' <<<"$output" | paste -s -d ' '
    return "$rc"
}

# ctl_start NAME ENDPOINTS ARGUMENT...: in the background, as $ctl_pid, with its output in $work/NAME.log.
ctl_start() {
    : >"$work/$1.log"
    "$ETCDCTL" --endpoints "$2" "${ctl_options[@]}" "${@:3}" >"$work/$1.log" 2>&1 </dev/null &
    ctl_pid=$!
    lib_tests_pids+=("$ctl_pid")
}

# ctl_stop PID: as Ctrl-C would.
ctl_stop() {
    kill -TERM "$1"
    wait "$1"
}

# quietly COMMAND...: its output would disturb that of the test.
quietly() {
    "$@" >"$work/command.log" 2>&1
}

# has_printed NAME LINE
has_printed() {
    grep -q -x -F -e "$2" "$work/$1.log"
}

# ctl_fails TEXT NODE ARGUMENT...: etcdctl fails, and its message has the text.
ctl_fails() {
    local output
    if output=$(ctl "${@:2}"); then
        note "it succeeded: $output"
        return 1
    fi
    grep -q -F -e "$1" "$work/etcdctl.log" - <<<"$output" && return 0
    note "$output $(tail -n 2 "$work/etcdctl.log" | xargs -d '\n')"
    return 1
}
