#!/bin/bash
# scripts/demo: it leaves alone what runs, so that neither another demo nor a node that outlived its demo loses
# its data to --fresh. The same data serves with and without --tls, and what it prints can be pasted.
#
# Sanitizers add nothing to a check of installed files or scripts.
# stages: gcc distcheck
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq flock openssl
make_work
export XDG_CACHE_HOME=$work/cache
data=$XDG_CACHE_HOME/dkv-demo

# refused WORDS: --fresh says them, ends, and has deleted nothing
refused() {
    if timeout 60 "$lib_srcdir/scripts/demo" --fresh >"$work/demo.log" 2>&1 </dev/null; then return 1; fi
    grep -qF "$1" "$work/demo.log" && [ -f "$data/kept" ]
}

mkdir -p "$data"
touch "$data/kept"
exec 9>>"$data.lock"
flock 9
echo 4711 >"$data.lock"
check "a running demo is not deleted" \
    refused 'a demo is running (pid 4711): stop it with Ctrl-C first'
exec 9>&-

cluster_new 1 memory
cp "$work/n1.conf" "$data/n1.conf"
"$DKVD" --config "$data/n1.conf" >"$work/n1.log" 2>&1 </dev/null &
pids[1]=$!
wait_for 20 is_ready 1 || give_up "a node without its demo is ready"
check "neither is a node that outlived its demo" \
    refused "nodes of an earlier demo are running; end them first: kill ${pids[1]}"
node_stop 1

# --- with what is built already, so that this does not take minutes ---

for plugin in lmdb tls; do
    [ -e "$DKV_PLUGIN_PATH/$plugin.so" ] || { ok "the rest # SKIP missing: the plugin $plugin" && finish; }
done
grep -q '^#define HAVE_ETCD' "$lib_builddir/config.h" || { ok "the rest # SKIP missing: etcd's API" && finish; }
src=$work/src
mkdir -p "$src/scripts/lib" "$src/build-demo/tests"
port=$(free_ports 19) || give_up "no free ports"
ln -s "$lib_builddir/dkv-make-certs" "$src/build-demo/"
sed -e "s/pick_ports 8500/pick_ports $port/" -e "s/pick_ports 2379/pick_ports $((port + 6))/" \
    -e 's/read -r -t 10/read -r -t 0.1/' "$lib_srcdir/scripts/demo" >"$src/scripts/demo"
echo $((port + 3)) >"$data/peer-port"
echo 'need_packages() { :; }; DEMO_PACKAGES=' >"$src/scripts/lib/packages.sh"
ln -s "$DKV_PLUGIN_PATH" "$src/build-demo/tests/plugindir"
cp "$lib_builddir/config.h" "$src/build-demo/"
# This build ends when the demo has shown what it is at, or after two minutes.
cat >"$src/build-demo/Makefile" <<TEXT
.PHONY: dkvd dkvctl dkv-make-certs tests/plugindir/.stamp
dkvctl dkv-make-certs tests/plugindir/.stamp:
	@:
dkvd:
	@echo '  CC       slow.o'
	@for try in \$\$(seq 1200); do ! grep -q slow.o '$work/demo.log' || break; sleep 0.1; done
	@ln -sf '$DKVD' dkvd
TEXT
printf '%s\n' '#!/bin/sh' "echo \"'CFLAGS=-O1 -g'\"" '# S["PLUGIN_TRANSPORT_TLS_TRUE"]="#"' \
    >"$src/build-demo/config.status"
printf '%s\n' '#!/bin/sh' 'printf "%s\n" "$@" >configured' >"$src/configure"
chmod +x "$src/configure" "$src/build-demo/config.status"

demo=
stop_demo() {
    [ -n "$demo" ] || return 0
    kill -TERM "$demo" 2>/dev/null
    wait "$demo"
    demo=
}
end() {
    [ "$BASHPID" = "$lib_shell" ] || return 0
    stop_demo
    lib_cleanup
}
trap end EXIT

has_ended() { ! kill -0 "$demo" 2>/dev/null; }
runs_or_ended() { has_ended || grep -q 'Ctrl-C stops them' "$work/demo.log"; }
# start_demo [OPTION...]
start_demo() {
    : >"$work/demo.log" # what the last one has said counts no more
    bash "$src/scripts/demo" "$@" >"$work/demo.log" 2>&1 </dev/null &
    demo=$!
    if ! wait_for 60 runs_or_ended || has_ended; then give_up "scripts/demo${*:+ $*} runs"; fi
    ok "scripts/demo${*:+ $*} runs"
}
# printed WORDS: what comes of the command that the demo has printed behind them
printed() {
    local line
    line=$(sed -n "s/^==> $1: *//p" "$work/demo.log")
    eval "$line" 2>"$work/curl.err"
}

# This node stands for an etcd that has the usual port.
"$DKVD" --dev --set "http.listen=127.0.0.1:$((port + 6))" --set etcd.listen= >"$work/other.log" 2>&1 </dev/null &
pids[1]=$!
http[1]=127.0.0.1:$((port + 6))
wait_for 20 is_ready 1 || give_up "another server has the port of etcd"

start_demo
check "the first build says how long it takes" grep -q 'the first time this takes' "$work/demo.log"
check "and what it is at" grep -q '^ *[0-9]* s:   CC       slow.o$' "$work/demo.log"
is "the build is taken as it is" '' "$(cat "$src/build-demo/configured" 2>/dev/null)"
is "its command reads the key" world "$(printed 'reading through n3')"
is "so does the one for etcd's API" d29ybGQ= "$(printed "etcd's API on n2" | jq -r '.kvs[].value')"
check "the line for etcdctl has the next free port" \
    grep -q "etcdctl --endpoints http://127.0.0.1:$((port + 16)) get hello" "$work/demo.log"
is "the web page is at the address that it prints" 200 \
    "$(status_of "$(sed -n 's/^==> the web UI: *//p' "$work/demo.log")")"
stop_demo
node_stop 1

"$lib_builddir/dkv-make-certs" --days 20 "$data/tls" n1 n2 n3 >"$work/made" || give_up "certificates that expire soon"
start_demo --tls
is "the next build is no first one" 0 "$(grep -c 'the first time' "$work/demo.log")"
check "the data is still there" grep -q 'the last demo left 1 keys: hello is world' "$work/demo.log"
is "a build without TLS is configured again, with its options" '-q|CFLAGS=-O1 -g|--with-transport-tls|' \
    "$(tr '\n' '|' <"$src/build-demo/configured")"
check "its command uses HTTPS" \
    grep -q "curl --cacert $data/tls/ca.pem https://" "$work/demo.log"
is "and reads the key" world "$(printed 'reading through n3')"
is "etcd's API has TLS too" d29ybGQ= "$(printed "etcd's API on n2" | jq -r '.kvs[].value')"
check "certificates that expire soon are made again" \
    openssl x509 -noout -checkend $((100 * 86400)) -in "$data/tls/n3.pem" -out "$work/expiry"
finish
