#!/bin/bash
# What bad input gets, from the command line to a client that sends one byte a second: what is
# wrong, in words that help, and the node goes on.
#
# It gives ThreadSanitizer no concurrent requests to look at.
# stages: full:gcc asan
# order: first
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq

# --- a daemon that does not start ---

# start_fails CODE TEXT ARGUMENT...: the daemon ends with the code and says the text.
start_fails() {
    local wanted=$1 text=$2 rc=0
    shift 2
    timeout "$lib_patience" "$@" >"$work/start" 2>&1 </dev/null || rc=$?
    [ "$rc" = "$wanted" ] && grep -qF -e "$text" "$work/start" && return 0
    note "exit code $rc, not $wanted, or no \"$text\" in:"
    sed 's/^/# /' "$work/start" | tail -n 5
    return 1
}

cluster_new 1 memory
printf '[node]\nname = n1\ndata_dir = %s\n[storage]\nplugn = memory\n' "$work/n1" >"$work/bad.conf"
check "an unknown key: file, line, column, and the key that was meant" start_fails 78 \
    "bad.conf:5:1: error: unknown key 'plugn' in [storage] (did you mean 'plugin'?)" \
    "$DKVD" --config "$work/bad.conf"
printf '[raft]\nelection_timeout = 5 apples\n[stroage]\n' >"$work/bad.conf"
check "a value of the wrong kind: file, line, column" start_fails 78 "bad.conf:2:20: error:" \
    "$DKVD" --config "$work/bad.conf"
check "and the section after it is told in the same run" grep -qF "(did you mean 'storage'?)" "$work/start"
printf '[http]\nallowed_hosts = kv.example, http://a\nallowed_origins = https://a.example/\n' >"$work/bad.conf"
check "a host with a scheme: which of the list" start_fails 78 "bad.conf:2:29: error: http.allowed_hosts: http://a" \
    "$DKVD" --config "$work/bad.conf"
check "an origin with a path" start_fails 78 "bad.conf:3:19: error: http.allowed_origins: https://a.example/" \
    "$DKVD" --config "$work/bad.conf"
check "an unknown key on the command line" start_fails 78 "did you mean" \
    "$DKVD" --config "$work/n1.conf" --set raft.heartbeat_intervall=1s
check "a plugin that is not there: those that are" start_fails 78 "memory" \
    "$DKVD" --config "$work/n1.conf" --set storage.plugin=memmory
check "it is named" grep -qF "memmory" "$work/start"
check "and what was meant" grep -qF "did you mean 'memory'?" "$work/start"
printf '[storage]\nplugin = buggy\n[storage "buggy"]\nbug = none\n' >"$work/wraps.conf"
check "a storage that wraps another, which is not named" start_fails 78 \
    'wraps.conf:3:1: error: storage "buggy": needs "wraps = NAME"' "$DKVD" --config "$work/wraps.conf"
(cat "$work/n1.conf" && printf '[storage "memory"]\nspede = fast\n') >"$work/option.conf"
check "an unknown option of a plugin" start_fails 78 "spede" "$DKVD" --config "$work/option.conf"
check "with its place, before anything starts" start_fails 78 \
    "option.conf:$(wc -l <"$work/option.conf"):1: error:" "$DKVD" --config "$work/option.conf"

if [ -e "$DKV_PLUGIN_PATH/lmdb.so" ]; then
    mkdir -m 700 "$work/small" # the sizes are known when it is open
    on_lmdb=("$DKVD" --config "$work/n1.conf" --set storage.plugin=lmdb --set)
    check "an option out of range" start_fails 78 'map_size: "100K" must be at least 1MiB' \
        "${on_lmdb[@]}" storage.lmdb.map_size=100K
    check "a map that cannot hold a value which the cluster allows: both sizes" start_fails 78 \
        'holds values of up to 524288 bytes, but the cluster allows 1048' \
        "${on_lmdb[@]}" storage.lmdb.map_size=1M --set node.data_dir="$work/small"
fi

python=$(command -v python3)
if [ -n "$python" ]; then
    port=$(free_ports 1)
    "$python" -c "import socket, time
s = socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind(('127.0.0.1', $port)); s.listen(); time.sleep(600)" &
    holder=$!
    lib_tests_pids+=("$holder")
    taken() { ! port_is_free "$port"; }
    wait_for 10 taken || give_up "a port is taken"
    check "REST port in use: which" start_fails 69 "127.0.0.1:$port: the address is in use" \
        "$DKVD" --config "$work/n1.conf" --set "http.listen=127.0.0.1:$port"
    check "and whose" grep -qF "process $holder (" "$work/start"
    check "peer port in use: which" start_fails 69 "127.0.0.1:$port: the address is in use" \
        "$DKVD" --config "$work/n1.conf" --set "cluster.peers=n1=127.0.0.1:$port, n2=127.0.0.1:1"
    check "and whose" grep -qF "process $holder (" "$work/start"
    kill -9 "$holder"
    wait "$holder" 2>/dev/null
    # answering TEXT: somebody else is where --health asks.
    answering() {
        port=$(free_ports 1)
        "$python" -c "import socket
s = socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind(('127.0.0.1', $port)); s.listen()
while True:
    c = s.accept()[0]
    if c.recv(4096): c.sendall(b'$1')
    c.close()" &
        holder=$!
        lib_tests_pids+=("$holder")
        wait_for 10 taken || give_up "somebody else listens"
    }
    probe=("$DKVD" --config "$work/n1.conf" --health --set)
    answering 'HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n'
    check "--health and another web server: what it answers" start_fails 69 \
        "127.0.0.1:$port answers /readyz with \"HTTP/1.1 404 Not Found\"" "${probe[@]}" "http.listen=127.0.0.1:$port"
    kill -9 "$holder"
    answering 'SSH-2.0-x\r\n'
    check "--health and no web server" start_fails 69 "does not speak HTTP" "${probe[@]}" "http.listen=127.0.0.1:$port"
    kill -9 "$holder"
    answering ''
    check "--health and nothing" start_fails 69 "closed without an answer" "${probe[@]}" "http.listen=127.0.0.1:$port"
    kill -9 "$holder"
    wait "$holder" 2>/dev/null
else
    ok "a port in use, and who answers where --health asks # SKIP missing: python3"
fi
check "nothing of all that was put into the data directory" rmdir "$work/n1"

# shellcheck disable=SC2016
check "too low a limit of open files" start_fails 71 "dkvd needs" \
    bash -c 'ulimit -n 80 && exec "$0" "$@"' "$DKVD" --dev --set "http.listen=${http[1]}"

mkdir -m 755 "$work/closed"
if [ "$(id -u)" = 0 ] && command -v setpriv >/dev/null; then
    # The other user must reach the daemon and the plugins.
    chmod 711 "$work"
    mkdir -m 755 "$work/bin"
    cp "$DKVD" "${DKV_PLUGIN_PATH:-/usr/lib/dkv}"/memory.so "${DKV_PLUGIN_PATH:-/usr/lib/dkv}"/tcp.so "$work/bin/"
    as_nobody=(setpriv --reuid=65534 --regid=65534 --clear-groups env "DKV_PLUGIN_PATH=$work/bin" "$work/bin/dkvd")
else
    chmod 555 "$work/closed"
    as_nobody=("$DKVD")
fi
check "a data directory that is not writable" start_fails 77 "$work/closed" "${as_nobody[@]}" \
    --set node.name=n1 --set "node.data_dir=$work/closed" --set storage.plugin=memory \
    --set "http.listen=${http[1]}"
check "the permission that it lacks" grep -qF "may not write to it" "$work/start"
check "one that cannot be made" start_fails 77 "create data directory $work/closed/in" "${as_nobody[@]}" \
    --set node.name=n1 --set "node.data_dir=$work/closed/in" --set storage.plugin=memory \
    --set "http.listen=${http[1]}"

# --- the same is found by --check-config, as the user that asks, and all of it at once ---

"$DKVD" --make-token "$work/token" && chmod 000 "$work/token"
good=(--set node.name=n1 --set "node.data_dir=$work/nobodys" --set storage.plugin=memory --set "http.listen=${http[1]}"
    --set access.mode=token)
mkdir -m 700 "$work/nobodys"
[ "${as_nobody[0]}" != setpriv ] || chown 65534 "$work/nobodys"
check "a good configuration is good" start_fails 0 "the configuration is good" "${as_nobody[@]}" "${good[@]}" --check-config
for action in '' --check-config; do
    check "a token that this user may not read${action:+, }$action" start_fails 78 \
        "access.token_file: open $work/token: Permission denied" \
        "${as_nobody[@]}" "${good[@]}" --set "access.token_file=$work/token" $action
done
check "a data directory that is not writable, --check-config" start_fails 78 \
    "node.data_dir: data directory $work/closed: Permission denied" "${as_nobody[@]}" "${good[@]}" \
    --set "node.data_dir=$work/closed" --set "log.file=$work/closed/log" --set "access.token_file=$work/token" --check-config
check "with the file of the log" grep -qF "log.file: open $work/closed/log: Permission denied" "$work/start"
check "and that of the token" grep -qF "access.token_file: open $work/token" "$work/start"
check "and their number" grep -q '^dkvd: 3 errors, 0 warnings' "$work/start"
check "a token beside a value that is wrong" start_fails 78 "access.token_file: open $work/token" \
    "${as_nobody[@]}" "${good[@]}" --set "access.token_file=$work/token" --set raft.election_timeout=5
check "both are told" grep -qF raft.election_timeout "$work/start"

if [ "${as_nobody[0]}" = setpriv ]; then
    mkdir -m 700 "$work/given" && : >"$work/given/LOCK" && chmod 600 "$work/given/LOCK" && chown 65534 "$work/given"
    check "one that another user wrote to: which file, whose, what to do" start_fails 77 \
        "file LOCK in it belongs to user 0, and this dkvd runs as user 65534; run: chown -R 65534 $work/given" \
        "${as_nobody[@]}" --set node.name=n1 --set "node.data_dir=$work/given" --set storage.plugin=memory \
        --set "http.listen=${http[1]}"

    mkdir -m 700 "$work/owned" && chown 65534:65534 "$work/owned"
    owned=(--set node.name=n1 --set "node.data_dir=$work/owned" --set storage.plugin=memory --set "http.listen=${http[1]}")
    user=$(id -nu 65534 2>/dev/null || echo "'#65534'")
    check "root does not write into what is another user's: as whom to run" start_fails 77 \
        "belongs to user $user, who could not use what root writes there; run: sudo -u $user dkvd" "$DKVD" "${owned[@]}"
    is "and has written nothing" '' "$(ls -A "$work/owned")"
    check "--check-config as root says so as well" start_fails 78 "run: sudo -u $user dkvd" "$DKVD" "${owned[@]}" --check-config
    node_of_nobody() {
        "${as_nobody[@]}" "${owned[@]}" >>"$work/owned.log" 2>&1 </dev/null &
        pids[1]=$!
        wait_for 20 is_ready 1 && node_stop 1
    }
    check "that user starts a node there" node_of_nobody
    for file in "$work"/owned/wal/*.seg "$work/owned/snap"; do
        chown 0 "$file"
        check "a file of the log or the snapshots that is root's: which, and what to do" start_fails 77 \
            "file ${file#"$work/owned/"} in it belongs to user 0, and this dkvd runs as user 65534; run: chown -R 65534 " \
            "${as_nobody[@]}" "${owned[@]}"
        chown -R 65534 "$work/owned"
    done
    check "which helps" node_of_nobody
else
    ok "one that another user wrote to # SKIP this user cannot be two users"
fi
chmod 700 "$work"
check "one whose parent is missing, --check-config" start_fails 78 "create its parent first" \
    "$DKVD" --check-config --config "$work/n1.conf" --set "node.data_dir=$work/no/such"

if [ "$(stat -f -c %T /dev/shm 2>/dev/null)" = tmpfs ]; then
    shm=$(mktemp -d /dev/shm/dkv-test.XXXXXX)
    check "a data directory in memory" start_fails 78 "is on tmpfs, which can lose acknowledged writes" \
        env -u DKV_NODE_ALLOW_ANY_FILESYSTEM "$DKVD" --config "$work/n1.conf" --set "node.data_dir=$shm/new"
    check "is not created" test ! -e "$shm/new"
    rm -rf "$shm"
else
    ok "a data directory in memory # SKIP missing: no tmpfs at /dev/shm"
fi

# --- one that runs ---

cluster_new 1 lmdb '[http]' 'header_timeout = 1s' 'body_timeout = 2s'
node_start 1
wait_for 20 is_ready 1 || give_up "a node is ready"
ask 1 PUT /kv/kept --data-binary kept

free=127.0.0.1:$(free_ports 1)
check "nodes that prove nothing, on all addresses" start_fails 78 \
    "could speak as a node and change all data" "$DKVD" --config "$work/n1.conf" \
    --set "node.data_dir=$work/else" --set "cluster.peers=n1=127.0.0.1:${free#*:}, n2=127.0.0.1:1" \
    --set "peer.listen=${free#*:}" --set "http.listen=127.0.0.1:$(free_ports 1)"
check "and what to write if nobody else is there" grep -qF "write peer.insecure = yes" "$work/start"
check "also if only the others are on other machines" start_fails 78 \
    "anybody who reaches n2.invalid:1" "$DKVD" --config "$work/n1.conf" --check-config \
    --set "cluster.peers=n1=$free, n2=n2.invalid:1" --set "peer.listen=$free"
other=("$DKVD" --config "$work/n1.conf" --set "http.listen=$free")
check "a data directory that another dkvd uses" start_fails 69 "is used by another dkvd" "${other[@]}"
check "the REST port of another dkvd" start_fails 69 "(dkvd" "$DKVD" --config "$work/n1.conf" \
    --set "node.data_dir=$work/else"
node_stop 1
check "a data directory of another node" start_fails 65 "belongs to node n1 of cluster dkv" \
    "${other[@]}" --set node.name=n9
check "of another cluster" start_fails 65 "belongs to node n1 of cluster dkv" \
    "${other[@]}" --set cluster.name=other
check "the first start without cluster.peers said that the node stays alone" \
    grep -qF "bootstrapping a single-node cluster" "$work/n1.log"
mv "$work/n1/store" "$work/store"
mkdir -m 700 "$work/foreign"
"$DKVD" --config "$work/n1.conf" --set "http.listen=$free" --set "node.data_dir=$work/foreign" \
    --set node.name=n9 >"$work/foreign.log" 2>&1 &
foreign=$!
answers_ready() { [ "$(status_of "http://$free/readyz")" = 200 ]; }
wait_for 20 answers_ready
curl -s -X PUT --data-binary x "http://$free/kv/foreign"
kill -TERM "$foreign"
wait "$foreign"
cp -r "$work/foreign/store" "$work/n1/store"
check "the storage of another cluster" start_fails 65 "the storage belongs to another cluster" "${other[@]}"
rm -rf "$work/n1/store"
mv "$work/store" "$work/n1/store"

# A storage outside of the data directory, as with Redis, outlives it.
outside=("$DKVD" --config /dev/null --set node.name=n1 --set "http.listen=$free" --set storage.plugin=lmdb
    --set "storage.lmdb.path=$work/outside")
# run_once ARGUMENT...: a node that takes a key and stops
run_once() {
    "${outside[@]}" "$@" >"$work/outside.log" 2>&1 </dev/null &
    foreign=$!
    wait_for 30 answers_ready && curl -s -X PUT --data-binary x "http://$free/kv/$RANDOM"
    kill -TERM "$foreign"
    wait "$foreign"
}
mkdir -m 700 "$work/first" "$work/second"
run_once --set "node.data_dir=$work/first"
check "content that an earlier node of this name has left outside of its data directory" start_fails 65 \
    "the data of another data directory" "${outside[@]}" --set "node.data_dir=$work/second"
check "the directory that it belongs to starts again" run_once --set "node.data_dir=$work/first"
rm -r "$work/outside"
check "with --dev nothing is kept: once" run_once --dev
check "and twice" run_once --dev
cp "$work/n1/FORMAT" "$work/FORMAT"
echo 'dkv data 9' >"$work/n1/FORMAT"
check "of a newer format" start_fails 65 'has format \"dkv data 9\"' "${other[@]}"
rm "$work/n1/FORMAT"
check "one that has files but is not dkv's" start_fails 65 "so it is not dkv's" "${other[@]}"
cp "$work/FORMAT" "$work/n1/FORMAT"
node_start 1
wait_for 20 is_ready 1 || give_up "the node starts after all that"
is "and has its data" kept "$(get "${http[1]}" /kv/kept)"

# --- keys ---

long=$(printf 'k%.0s' $(seq 4097))
for key in '' "$long" a%0ab a%00 %7f a%1fb; do
    ask 1 PUT "/kv/$key" --data-binary x
    check "PUT /kv/${key:0:8} is refused" refused 400 bad_key none
done
ask 1 PUT /kv/ --data-binary x
check "an empty key is told so" refused 400 bad_key none "the key is empty"
ask 1 DELETE /kv/
check "also for DELETE" refused 400 bad_key none "the key is empty"
ask 1 PUT "/kv/$long" --data-binary x
check "a long one hears the limit" refused 400 bad_key none "the key has 4097 bytes; cluster.key_max is 4096"
ask 1 PUT "/kv/${long:1}" --data-binary x
check "the longest is taken" answers 201
ask 1 GET "/kv/$(printf '%%41%.0s' $(seq 4095))AA"
check "bytes are counted after decoding" refused 400 bad_key none 4097
ask 1 GET "/kv/$(printf '%%41%.0s' $(seq 4096))"
check "so that 4096 encoded ones fit" refused 404 not_found none
for key in a% a%f a%gg; do
    ask 1 GET "/kv/$key"
    check "/kv/$key: no percent-encoding" refused 400 bad_key none "write %25 for %"
done

# --- bodies ---

put='PUT /kv/body HTTP/1.1\r\nHost: n1\r\n'
# closes NAME TEXT WANTED...: the connection is closed, what came begins with it and has the rest
closes() {
    local name=$1 text=$2 first=$3 part
    shift 3
    if ! raw 1 5 "$text"; then
        not_ok "$name"
        note "the connection was not closed"
        return
    fi
    for part in "$first" "$@"; do
        if ! grep -qF -e "$part" "$work/raw" || [ "$(head -c "${#first}" "$work/raw")" != "$first" ]; then
            not_ok "$name"
            note "no \"$part\" in: $(head -c 600 "$work/raw")"
            return
        fi
    done
    ok "$name"
}
none='"outcome":"none"'
closes "a value too long is refused before it is sent" "${put}Content-Length: 2097153\r\n\r\n" \
    'HTTP/1.1 413 ' '"code":"value_too_long"' "$none" 'Connection: close' \
    'longer than the 2097152 bytes allowed here; cluster.value_max is 2097152'
closes "Expect: 100-continue gets 413 and no 100" \
    "${put}Expect: 100-continue\r\nContent-Length: 2097153\r\n\r\n" 'HTTP/1.1 413 ' "$none"
raw 1 5 "${put}Expect: 100-continue\r\nContent-Length: 1\r\nConnection: close\r\n\r\nx"
check "one that fits is taken" grep -q '^HTTP/1.1 201 ' "$work/raw"
ask 1 DELETE /kv/body
head -c 2097153 /dev/zero >"$work/long"
ask 1 PUT /kv/body -H 'Transfer-Encoding: chunked' --data-binary "@$work/long"
check "in chunks it is refused where it grows too long" refused 413 value_too_long none "cluster.value_max is 2097152"
closes "a length that is no number" "${put}Content-Length: 1x\r\n\r\n" 'HTTP/1.1 400 ' "$none"
closes "a negative length" "${put}Content-Length: -1\r\n\r\n" 'HTTP/1.1 400 ' "$none"
closes "two lengths" "${put}Content-Length: 1\r\nContent-Length: 2\r\n\r\nx" 'HTTP/1.1 400 ' "$none"
closes "length and chunks" "${put}Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n" \
    'HTTP/1.1 400 ' "$none" 'application/problem+json'
closes "a chunk size that is none" "${put}Transfer-Encoding: chunked\r\n\r\nzz\r\n" 'HTTP/1.1 400 ' "$none"
closes "a chunk longer than it says" "${put}Transfer-Encoding: chunked\r\n\r\n1\r\nxyz\r\n0\r\n\r\n" \
    'HTTP/1.1 400 ' "$none"
closes "a body that is shorter than it says" "${put}Content-Length: 10\r\n\r\nshort" 'HTTP/1.1 408 ' "$none"
ask 1 GET /kv/body
check "none of those wrote anything" refused 404 not_found none

# --- methods, conditions ---

# method PATH METHOD ALLOW
method() {
    ask 1 "$2" "$1" --data-binary x
    check "$2 $1 is not allowed" refused 405 method_not_allowed none "$3"
    is "what is, is said: $3" "$3" "$(header allow)"
}
ask 1 POST /kv/kept --data-binary x
check "a POST of a value is sent to PUT" refused 400 bad_query none 'use PUT'
ask 1 OPTIONS /kv/kept
is "a key takes five methods" 'GET, HEAD, PUT, POST, DELETE' "$(header allow)"
method /kv/ POST 'GET, HEAD, DELETE'
method /node PUT 'GET, HEAD'
method /cluster DELETE 'GET, HEAD'
method /readyz POST 'GET, HEAD'
ask 1 GET /nothing
check "no such path" refused 404 no_route none
ask 1 PUT /nothing --data-binary x
check "also for a PUT with a body" refused 404 no_route none

ask 1 GET /kv/kept
tag=$(header etag)
ask 1 PUT /kv/kept -H 'If-Match: "1"' --data-binary x
check "a condition that does not hold" refused 412 condition_failed none "$tag"
is "with the present ETag" "$tag" "$(header etag)"
for line in 'If-Match: 1' 'If-Match: "x"' 'If-Match: W/"1"' 'If-Match: "1", "2"' 'If-Match: ""' \
    'If-Match: "99999999999999999999"' 'If-None-Match: "1"'; do
    ask 1 PUT /kv/kept -H "$line" --data-binary x
    check "$line makes no sense" refused 400 bad_header none
done
ask 1 PUT /kv/kept -H "If-Match: $tag" -H 'If-None-Match: *' --data-binary x
check "both conditions at once make no sense" refused 400 bad_header none
ask 1 PUT /kv/kept -H 'Content-Range: bytes 2-3/4' --data-binary pt
check "a part of a value is not taken for all of it" refused 400 bad_header none Content-Range
for request in 'POST /key' 'POST /cluster/leader'; do
    # shellcheck disable=SC2086
    ask 1 $request -H 'Idempotency-Key: "8e03978e"' -d '{"kept":"x"}'
    check "$request with an Idempotency-Key is told that it does not help" refused 400 idempotency_not_supported none /txn
done
ask 1 GET /kv/kept -H 'Idempotency-Key: "8e03978e"'
check "a GET needs none" answers 200
is "nothing of that was written" kept "$(get "${http[1]}" /kv/kept)"

# --- a client that sends one byte a second ---

# The pause between two bytes is what is tested.
# send_slowly BYTE REPLY [HEAD]: HEAD, and bytes until the node closes the connection
send_slowly() {
    exec 3<>"/dev/tcp/${http[1]%:*}/${http[1]##*:}"
    printf '%b' "${3-}" >&3
    cat <&3 >"$work/$2" &
    while kill -0 $! && printf %s "$1" >&3; do sleep 1; done
    wait $!
} 2>/dev/null
gone() { ! kill -0 "$1" 2>/dev/null; }
# write_meanwhile: true if half of the writes took less than it takes to wait for a next byte, a second
write_meanwhile() {
    local slow_body slow_head end code took median
    send_slowly x slow-body 'PUT /kv/slow HTTP/1.1\r\nHost: n1\r\nContent-Length: 1000\r\n\r\n' &
    slow_body=$!
    send_slowly G slow-head &
    slow_head=$!
    lib_tests_pids+=("$slow_body" "$slow_head")
    : >"$work/times"
    end=$((SECONDS + lib_patience))
    until gone "$slow_body" && gone "$slow_head" || [ "$SECONDS" -ge "$end" ]; do
        read -r code took < <(curl -s -m 60 -o /dev/null -w '%{http_code} %{time_total}\n' \
            -X PUT --data-binary x "http://${http[1]}/kv/others")
        [ "$code" = 204 ] || [ "$code" = 201 ] || bad=$((bad + 1))
        printf '%.0f\n' "${took}e3" >>"$work/times"
    done
    median=$(sort -n "$work/times" | awk '{ t[NR] = $1 } END { print t[int((NR + 1) / 2)] }')
    note "$(wc -l <"$work/times") writes meanwhile, half of them in at most $median ms"
    [ -z "${TEST_FULL:-}" ] || [ "$median" -lt 800 ]
}
bad=0
# The disk of a busy machine may take a second too, but not each time.
check "one byte a second: other writes go on" wait_for 60 write_meanwhile
is "and none fails" 0 "$bad"
check "the head is cut off with 408" grep -q '^HTTP/1.1 408 ' "$work/slow-head"
check "the body is cut off with 408" grep -q '^HTTP/1.1 408 ' "$work/slow-body"
ask 1 GET /kv/slow
check "the slow client wrote nothing" refused 404 not_found none
is "after all this the node answers and has its data" kept "$(get "${http[1]}" /kv/kept)"
check "and stops in good order" node_stop 1
finish
