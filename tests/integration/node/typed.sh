#!/usr/bin/env bash
# Input as people type and save it, against the daemon: what --check-config refuses, secrets inside
# options, token files and token bodies.
#
# It gives ThreadSanitizer no concurrent requests to look at.
# stages: full:gcc asan
# shellcheck disable=SC2317 # the functions are called through check
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq iconv
make_work
"$DKVD" --make-token "$work/token"
token=$(cat "$work/token")
cluster_new 1 memory '[access]' 'mode = token' "token_file = $work/token"

# checked CAUSE SETTING...: --check-config refuses the settings, and names the cause.
checked() {
    local cause=$1 setting rc=0 arguments=()
    shift
    for setting in "$@"; do arguments+=(--set "$setting"); done
    "$DKVD" --config "$work/n1.conf" "${arguments[@]}" --check-config >"$work/out" 2>&1 || rc=$?
    if [ "$rc" = 78 ] && grep -q "$cause" "$work/out"; then return 0; fi
    note "exit $rc: $(cat "$work/out")"
    return 1
}

# accepted ARGUMENT...
accepted() {
    "$DKVD" --config "$work/n1.conf" "$@" --check-config >"$work/out" 2>&1
}

check "a storage directory needs its parent" checked parent storage.plugin=lmdb "storage.lmdb.path=$work/a/b"
check "unless the start creates that" accepted --set storage.plugin=lmdb \
    --set "node.data_dir=$work/new" --set "storage.lmdb.path=$work/new/lmdb"
check "a file is no storage directory" checked 'Not a dir' storage.plugin=lmdb "storage.lmdb.path=$work/token"
check "values must fit into the storage" checked 'holds values' storage.plugin=lmdb storage.lmdb.map_size=1M
check "a directory is no log file" checked 'Is a dir' "log.file=$work"
check "a node that may not found a cluster needs peers" checked bootstrap cluster.bootstrap=no

for value in 'redis://u:hunter2@127.0.0.1:1/0' 'redis://:a,hunter2@127.0.0.1:1' 'u:hunter2@127.0.0.1:1' \
    'redis://:a hunter2@127.0.0.1:1' '127.0.0.1:1,password=hunter2,ssl=True'; do
    for key in '[http] listen' '[http] allowed_origins' '[cluster] peers' '[node] data_dir' '[log] level' \
        '[storage "redis"] server' '[storage "lmdb"] path'; do
        printf '%s\n%s = %s\n' "${key% *}" "${key##* }" "$value" >"$work/secret.conf"
        "$DKVD" --config "$work/secret.conf" --dump-config
    done
    "$DKVD" --dev --set "storage.redis.server=$value" --dump-config=json
    "$DKVD" --dev --set "$value" --check-config
    "$DKVD" --dev --set storage.redis.server "$value"
done >"$work/out" 2>&1
check "values with passwords are shown masked" grep -qF 'redis://***@127.0.0.1:1/0' "$work/out"
is "and the password nowhere" '' "$(grep hunter2 "$work/out")"

for setting in server=hunter2@127.0.0.1 server=127.0.0.1:1:hunter2 'server=redis-cli -a hunter2 -h 127.0.0.1' \
    'server=/no/socket -a hunter2' server=redis://:PASSWORDhunter2@HOST user=u:hunter2 'database=0 hunter2' \
    'tls_key=-----BEGIN PRIVATE KEY----- hunter2'; do
    for action in --dump-config --dump-config=json --check-config; do
        "$DKVD" --dev --set storage.plugin=redis --set "storage.redis.$setting" "$action"
    done
done >"$work/out" 2>&1
for setting in cluster.peers=n1=hunter2@127.0.0.1 'access.token_file=-----BEGIN PRIVATE KEY----- hunter2'; do
    "$DKVD" --dev --set "$setting" --check-config
done >>"$work/out" 2>&1
is "nor is a secret in any other form shown" '' "$(grep hunter2 "$work/out")"
if [ -e "${DKV_PLUGIN_PATH:-}/redis.so" ]; then
    check "an option that its plugin accepts is shown" grep -q '^server = 127.0.0.1:1 ' \
        <("$DKVD" --dev --set storage.redis.server=127.0.0.1:1 --dump-config)
    check "the interface of an IPv6 zone may appear later" accepted --set storage.plugin=redis \
        --set 'storage.redis.server=[fe80::1%later0]:1'
fi

printf '"%s"\n' "$token" >"$work/token"
check "a token in quotes is refused" checked quotes
printf 'Bearer %s\n' "$token" >"$work/token"
check "and one with a word before it" checked 'before dkv_'

# Kubernetes mounts a secret as a link to a group-readable file. This one was saved on Windows.
mkdir "$work/..data"
printf '\xef\xbb\xbf %s\r\n' "$token" | iconv -f UTF-8 -t UTF-16LE >"$work/..data/token"
ln -sf ..data/token "$work/token"
chmod 644 "$work/..data/token"
check "a secret that everybody may read is refused" checked fsGroup
chmod 440 "$work/..data/token"
node_start 1
wait_for 60 is_ready 1 || give_up "the node starts with a mounted secret"
check "the data directory of another node is refused" checked 'belongs to node n1' node.name=n2

# as TOKEN METHOD PATH [BODY]
as() {
    ask_settled 1 "$2" "$3" -H "Authorization: Bearer $1" ${4:+--data-binary "$4"}
}

as "$token" PUT /access/tokens/t '{"rules": ["allow read *", "deny read a/, b/"]}'
check "a mistyped rule is refused" refused 400 bad_body none 'second prefix'
as "$token" PUT /access/tokens/t '{"rules": ["allow read *", "deny read all"]}'
check "so is a deny that may be mistyped" refused 400 bad_body none 'not about all keys'
as "$token" PUT /access/tokens/t '{"rules": ["allow read a/", "deny read b/"]}'
check "so is a deny outside every allow" refused 400 bad_body none 'deny read a/b/'
as "$token" PUT /access/tokens/t $'\xef\xbb\xbf''{"expires": "2999-01-01t01:00:00.5+01:00",
    "rules": ["allow read *", {"literal": "deny read a, b"}, "allow write my docs/"]}'
check "a literal rule is taken, in a body with a byte order mark" answers 201
secret=$(jq -r .token "$work/body")
is "the time is shown in UTC" 2999-01-01T00:00:00Z "$(jq -r .expires "$work/body")"
is "only the unconfirmed rule has a warning" 'rules[2]' "$(jq -r '.warnings[][:8]' "$work/body")"
as "$secret" GET /kv/a,%20b
check "the literal rule protects its keys" answers 403

as "$token" GET /access/tokens/t
shown=$(jq -c 'del(.created)' "$work/body")
as "$token" PUT /access/tokens/t "$(cat "$work/body")"
is "what GET showed can be sent back" "200 $shown" "$code $(jq -c 'del(.created)' "$work/body")"
as "$secret" GET /kv/other
check "and the secret stays valid" answers 404
as "$token" PUT /access/tokens/t '{"name": "t", "rules": [], "expires": null}'
check "null means no expiry" answers 201
as "$token" PUT /access/tokens/u '{"name": "t", "rules": []}'
check "another name than in the path is refused" refused 400 bad_body none name
as "$token" POST /key $'\xef\xbb\xbf''{"k": "v"}'
check "hraftd's bodies may have a byte order mark" answers 200

printf '[http]\nadvertise = http://u:hunter2@127.0.0.1:1\n' >>"$work/n1.conf"
kill -HUP "${pids[1]}"
wait_for 60 logged 1 conf.rejected || give_up "a wrong file is rejected at a reload"
is "the log has no password after that" '' "$(grep hunter2 "$work/n1.log")"
check "the node stops" node_stop 1
finish
