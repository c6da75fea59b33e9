#!/bin/bash
# A node as it comes, and the programs that people use with it: HTTP libraries of four languages, two
# proxies with their health checks, and ab. Curl is what all other tests use.
# uses: ab go haproxy javac nginx node module:requests
# shellcheck disable=SC2317
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/integration/harness/lib.sh
. "$here/../harness/lib.sh"
need_tool curl
PATH=$PATH:/usr/sbin

cluster_new 1 lmdb
node_start 1
node=http://${http[1]}

# skip NAME PROGRAM: true if the program is not there.
skip() {
    command -v "$2" >/dev/null && return 1
    ok "$1 # SKIP missing: $2 is not installed"
}

# passes NAME COMMAND...: the command ends with 0; what it says goes into the output if not.
passes() {
    local name=$1
    shift
    if timeout 120 "$@" >"$work/said" 2>&1 </dev/null; then
        ok "$name"
    else
        not_ok "$name"
        tail -n 20 "$work/said" | sed 's/^/# /'
    fi
}

python_with_requests() {
    local python
    for python in python3 /usr/bin/python3; do
        "$python" -c 'import requests' 2>/dev/null && echo "$python" && return
    done
    return 1
}

# Go compiles its standard library when it is used for the first time.
if command -v go >/dev/null; then
    export GOCACHE=${GOCACHE:-${XDG_CACHE_HOME:-${HOME:-$work}/.cache}/go-build}
    CGO_ENABLED=0 GO111MODULE=off go build -o "$work/go-client" "$here/client.go" >"$work/go-build" 2>&1 &
    go_build=$!
    lib_tests_pids+=("$go_build")
fi
wait_for 60 is_ready 1 || give_up "a node is ready"

# --- HAProxy ---

haproxy_start() {
    local port
    port=$(free_ports 2) || give_up "no free ports"
    haproxy=http://127.0.0.1:$port haproxy_stats=http://127.0.0.1:$((port + 1))
    cat >"$work/haproxy.cfg" <<TEXT
defaults
    mode http
    timeout connect 5s
    timeout client 60s
    timeout server 60s
    timeout check 10s
    default-server check inter 200ms
frontend clients
    bind ${haproxy#http://}
    default_backend dkv
backend dkv
    option httpchk GET /readyz
    server n1 ${http[1]}
backend as_it_comes
    option httpchk
    server n1 ${http[1]}
backend http11
    option httpchk
    http-check send meth GET uri /readyz ver HTTP/1.1 hdr Host dkv.example.org
    server n1 ${http[1]}
frontend stats
    bind ${haproxy_stats#http://}
    stats enable
    stats uri /
TEXT
    haproxy -db -f "$work/haproxy.cfg" >"$work/haproxy.log" 2>&1 </dev/null &
    lib_tests_pids+=("$!")
}

# What its last check of the node gave, by its own table; empty before the first one. A star says that
# another check is under way.
haproxy_check() {
    curl -s -m 10 "$haproxy_stats/;csv" | awk -F, -v backend="$1" '
        NR == 1 { for (i = 1; i <= NF; i++) if ($i == "check_status") column = i }
        $1 == backend && $2 == "n1" { sub(/^\* /, "", $column); if ($column != "INI") print $column }'
}

has_checked() {
    [ -n "$(haproxy_check "$1")" ]
}

if ! skip "HAProxy" haproxy; then
    haproxy_start
    for backend in dkv as_it_comes http11; do
        wait_for 30 has_checked "$backend" || note "no check of $backend: $(tail -n 5 "$work/haproxy.log")"
        is "HAProxy's health check finds the node: $backend" L7OK "$(haproxy_check "$backend")"
    done
fi

# --- nginx ---

nginx_start() {
    local port user=
    port=$(free_ports 2) || give_up "no free ports"
    nginx=http://127.0.0.1:$port nginx_keeps=http://127.0.0.1:$((port + 1))
    [ "$(id -u)" != 0 ] || user="user root;"
    mkdir -p "$work/nginx"
    cat >"$work/nginx/nginx.conf" <<TEXT
$user
daemon off;
# A worker would outlive the SIGKILL at the end of the test.
master_process off;
pid nginx.pid;
error_log stderr;
events {}
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    upstream dkv_nodes { server ${http[1]}; keepalive 8; }
    server {
        listen ${nginx#http://};
        location / { proxy_pass http://dkv_nodes; }
    }
    server {
        listen ${nginx_keeps#http://};
        location / { proxy_pass http://dkv_nodes; proxy_http_version 1.1; proxy_set_header Connection ""; }
    }
}
TEXT
    nginx -p "$work/nginx" -c "$work/nginx/nginx.conf" >"$work/nginx.log" 2>&1 </dev/null &
    lib_tests_pids+=("$!")
}

answers_at() {
    [ "$(status_of "$1/readyz")" = 200 ]
}

if ! skip "nginx" nginx; then
    nginx_start
    check "nginx passes on to the node" wait_for 30 answers_at "$nginx"
fi

# --- libraries ---

if python=$(python_with_requests); then
    passes "Python's requests" "$python" "$here/client.py" "$node"
    [ -z "${haproxy:-}" ] || passes "through HAProxy" "$python" "$here/client.py" "$haproxy"
    if [ -n "${nginx:-}" ]; then
        passes "through nginx" "$python" "$here/client.py" "$nginx"
        passes "through nginx that keeps its connections" "$python" "$here/client.py" "$nginx_keeps"
    fi
else
    ok "Python's requests # SKIP missing: python3-requests is not installed"
fi
skip "fetch of node" node || passes "fetch of node" node "$here/client.mjs" "$node"
skip "HttpClient of Java" javac || passes "HttpClient of Java" java "$here/Client.java" "$node"

# --- ab ---

# ab_gets CONNECTIONS-KEPT OPTION...: a thousand GETs, all of them answered with 200.
ab_gets() {
    local kept=$1
    shift
    ab -q -n 1000 -c 8 "$@" "$node/kv/ab" >"$work/ab" 2>&1 </dev/null &&
        grep -q '^Complete requests: *1000$' "$work/ab" && grep -q '^Failed requests: *0$' "$work/ab" &&
        ! grep -q '^Non-2xx' "$work/ab" && [ "$(awk '/^Keep-Alive requests/ {print $3}' "$work/ab")" = "$kept" ] &&
        return
    sed 's/^/# /' "$work/ab"
    return 1
}

if ! skip "ab" ab; then
    curl -s -T - "$node/kv/ab" <<<value
    check "ab" ab_gets ""
    check "ab -k keeps its connections" ab_gets 1000 -k
    note "$(grep '^Requests per second' "$work/ab")"
fi

if ! skip "net/http of Go" go; then
    wait "$go_build" || note "$(cat "$work/go-build")"
    passes "net/http of Go" "$work/go-client" "$node"
fi
check "the node stops in good order" node_stop 1
finish
