#!/bin/bash
# Tokens, passwords and client certificates on etcd's API.
set -u
# shellcheck source=tests/etcd/lib.sh
. "$(dirname "$0")/lib.sh"
need_tool openssl
need_module grpc etcd3 hpack
umask 077
make_work
"$DKVD" --make-token "$work/token" || give_up "a token is made"
access=('[access]' "token_file = $work/token")

nodes_begin 1 memory "${access[@]}"
node_checks check_access.py open

nodes_begin 1 memory "${access[@]}" 'mode = token' '[threads]' 'workers = 2' '[log]' 'level = debug'
node_checks check_access.py tokens

if [ -e "$DKV_PLUGIN_PATH/tls.so" ]; then
    certs=$work/certs
    "$lib_srcdir/scripts/make-certs" --client anna --client bert "$certs" n1 >"$work/certs.log" 2>&1 ||
        give_up "the certificates are made"
    nodes_begin 1 memory "${access[@]}" 'mode = token' '[etcd]' 'transport = tls' '[transport "tls"]' \
        "cert = $certs/n1.pem" "key = $certs/n1.key" "ca = $certs/ca.pem" 'client_certs = required' \
        '[cluster]' 'value_max = 2MiB'
    node_checks check_access.py certificates
else
    ok "client certificates # SKIP the transport plugin tls is not built"
fi
nodes_end
finish
