#!/bin/bash
# A mistake in the configuration of Redis ends the node and names the setting: in --check-config, at
# the start, after a start that had to wait, and while the node runs. No output has the password.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/conformance/redis_server.sh
. "$lib_srcdir/tests/conformance/redis_server.sh"
need_tool curl
[ -e "${DKV_PLUGIN_PATH:-}/redis.so" ] || skip_all "missing: the redis plugin is not built"

end_all() {
    [ "$BASHPID" != "$lib_shell" ] || redis_stop
    lib_cleanup
}
trap end_all EXIT
redis_start --user dkv on '>made-up@word' '~dkv:*' +@all
cluster_new 2 redis '[storage "redis"]' "server = unix://dkv:made-up%40word@$redis_socket?db=1"
chmod 600 "$work"/n?.conf

has_ended() { ! kill -0 "${pids[$1]}" 2>/dev/null; }

# ends_with NODE CODE WHEN
ends_with() {
    local code=0
    wait_for 120 has_ended "$1" || give_up "$3: the node ends"
    wait "${pids[$1]}" || code=$?
    pids[$1]=
    is "$3: the exit code" "$2" "$code"
    check "$3: the last lines name the setting" grep -q 'user.* or .*password' <(tail -n 3 "$work/n$1.log")
}

# check_refuses SETTING TEXT
check_refuses() {
    local code=0
    "$DKVD" --config "$work/n1.conf" --check-config --set "$1" >"$work/out" 2>&1 || code=$?
    cat "$work/out" >>"$work/check.log"
    [ "$code" = 78 ] && grep -q "$2" "$work/out"
}

check "--check-config refuses a port" check_refuses storage.redis.server=redis://:made-up@localhost:0 port
check "and a second password" check_refuses storage.redis.password=made-up-other differs
check "and a CA without TLS" check_refuses storage.redis.tls_ca=/dev/null rediss://

cluster_start
wait_for 120 all_ready || give_up "the nodes are ready"
check "n2 stops" node_stop 2
redis_kill
node_start 2
check "n2 waits for a server that is away" wait_for 120 logged 2 storage.waiting
redis_again --user dkv on '>another' '~dkv:*' +@all
ends_with 1 77 "while running"
ends_with 2 77 "after waiting"
node_start 1
ends_with 1 77 "at the start"
is "no output has the password" 0 "$(cat "$work"/*.log | grep -c made-up)"
finish
