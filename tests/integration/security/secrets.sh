#!/bin/bash
# Secrets stay where they belong. A node has tokens, the key of TLS and the password of its storage. Whatever is done
# wrong, they are in no log, no answer and no file of the node, and a crash leaves no core dump with them.
#
# It leaves out some checks under a sanitizer.
# stages: gcc full:asan tsan
# shellcheck disable=SC2317
set -u
export LC_ALL=C
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/conformance/redis_server.sh
. "$lib_srcdir/tests/conformance/redis_server.sh"
need_tool curl jq openssl
umask 077
end_all() {
    [ "$BASHPID" != "$lib_shell" ] || redis_stop
    lib_cleanup
}
trap end_all EXIT

# --- a node with secrets ---

storage=memory
if [ -e "$DKV_PLUGIN_PATH/redis.so" ]; then
    # shellcheck disable=SC2119
    redis_start
    password=redis-$(openssl rand -hex 20)
    redis-cli -s "$redis_socket" CONFIG SET requirepass "$password" >/dev/null
    storage=redis
    # As the manual advises: not in a file that others read.
    export DKV_STORAGE_REDIS_PASSWORD=$password
fi
cluster_new 1 "$storage" '[transport]' 'plugin = tls' '[log]' 'level = debug'
own=$work/own # what may have secrets in it
mkdir "$own" "$work/said"
"$lib_srcdir/scripts/make-certs" "$own" n1 >"$work/made" || give_up "no certificates"
"$DKVD" --make-token "$own/token"
first=$(<"$own/token")
printf '%s\n' '[access]' 'mode = token' "token_file = $own/token" \
    '[transport "tls"]' "cert = $own/n1.pem" "key = $own/n1.key" "ca = $own/ca.pem" >>"$work/n1.conf"
[ "$storage" = memory ] || printf '[storage "redis"]\nserver = %s\n' "$redis_socket" >>"$work/n1.conf"

# try NAME METHOD PATH [CURL-OPTION...]: keeps what is answered; the status is left in $code.
try() {
    local name=$1 method=$2 path=$3
    shift 3
    code=$(curl -s -g -m 60 --path-as-is --cacert "$own/ca.pem" -X "$method" -o "$work/said/$name" \
        -D "$work/said/$name.head" -w '%{http_code}' "$@" "https://${http[1]}$path")
}
# Where the kernel would write a core dump, if it may.
mkdir "$work/crash"
cd "$work/crash" || give_up "no folder"
ulimit -c unlimited 2>/dev/null
with=(-H "Authorization: Bearer $first")
is_up() { try ready GET /readyz && [ "$code" = 200 ]; }
node_start 1
wait_for 60 is_up || give_up "a node with TLS, tokens and $storage is ready"

try made PUT /access/tokens/shop "${with[@]}" -d '{"rules": ["allow read shop/"]}'
is "a token is made, and shown this one time" 201 "$code"
second=$(jq -r .token "$work/said/made")
rm "$work/said/made"

# --- what is looked for: also a half of a token, and the number that is the key ---

number=$(openssl pkey -in "$own/n1.key" -noout -text | sed -n '/^priv:/,/^pub:/s/^  *//p' | tr -d ':\n')
# The same in the file, which has 48 characters before it and a line feed within.
text=$(sed -e 1d -e '$d' "$own/n1.key" | tr -d '\n' | cut -c 49-90)
{
    for token in "$first" "$second"; do printf '%s\n' "${token:4:20}" "${token:27}"; done
    printf '%s\n' "$number" "${text:0:16}" "${text:16}"
    [ "$storage" = memory ] || echo "$password"
} >"$own/canaries"
# leaks PATH...: the files below that have one of them
leaks() { grep -rlaiF -f "$own/canaries" "$@"; }
count=0
while read -r canary; do
    printf 'a line\0with %s in it\n' "$canary" >"$own/planted"
    [ ${#canary} -lt 16 ] || [ -z "$(leaks "$own/planted")" ] || count=$((count + 1))
done <"$own/canaries"
is "each of them would be found" "$(wc -l <"$own/canaries")" "$count"

# --- what can be done wrong ---

try wrong GET /kv/a -H "Authorization: Bearer ${first}x"
is "a token with a letter too much" 401 "$code"
try basic GET /kv/a -u "token:$first"
is "as a password" 401 "$code"
try right GET /kv/a -H "Authorization: Bearer $second"
is "a token without the right" 403 "$code"
try colon GET /kv/a -H "Authorization $first: Bearer"
is "a header with the token in its name" 400 "$code"
try byte GET /kv/a -H "Authorization: Bearer $first"$'\001'
is "with a control character" 400 "$code"
try long GET /kv/a -H "Authorization: Bearer $first$(head -c 20000 /dev/zero | tr '\0' x)"
is "too long" 431 "$code"
try body PUT /access/tokens/x "${with[@]}" -d "{\"rules\": [\"allow read *\"], $first}"
is "JSON that is none" 400 "$code"
try member PUT /access/tokens/x "${with[@]}" -d "{\"rules\": [\"allow read *\"], \"$first\": 1}"
is "the token as a field" 400 "$code"
try rule PUT /access/tokens/x "${with[@]}" -d "{\"rules\": [\"$first\"]}"
is "the token as a rule" 400 "$code"
try time PUT /access/tokens/x "${with[@]}" -d "{\"rules\": [\"allow read *\"], \"ttl\": \"$first\"}"
is "the token as a time" 400 "$code"
try name GET "/access/tokens/$first" "${with[@]}"
is "the token as a name" 404 "$code"
try audited DELETE "/cluster/members/$first" "${with[@]}"
check "the token as the name of a member, in the line about what an admin does" wait_for 60 \
    grep -qF 'action=member.remove name=dkv_***' "$work/n1.log"
try query GET "/kv/?token=$first"
is "the token in the query, as others take it" 401 "$code"
for path in /node /cluster /status /livez /readyz /health / /access/tokens /access/tokens/shop; do
    try "get${path//\//-}" GET "$path" "${with[@]}"
done
is "what the node says of itself" 200 "$code"

# --- configurations that are wrong ---

dkvd() { timeout "$lib_patience" "$DKVD" --config "$work/n1.conf" "$@" >>"$work/said/dkvd" 2>&1 </dev/null; }
dkvd --check-config
dkvd --dump-config
dkvd --dump-config=json
check "a dump of the configuration has what is not secret" grep -qF "$own/n1.key" "$work/said/dkvd"
dkvd --check-config --set "access.token_file=$first"
check "the token in place of its file's name" grep -q 'not the token in it' "$work/said/dkvd"
dkvd --check-config --set "transport.tls.key=$own/token"
dkvd --check-config --set "transport.tls.cert=$own/n1.key"
dkvd --check-config --set "access.token_file=$own/n1.key"
check "files in the place of others" grep -q 'holds no token' "$work/said/dkvd"
if [ "$storage" = redis ]; then
    dkvd --check-config --set "storage.redis.pasword=$password"
    check "a password behind a name that is none" grep -q pasword "$work/said/dkvd"
fi

mv "$own/n1.key" "$own/good.key"
{ head -n 2 "$own/good.key" && echo "$first" && tail -n 2 "$own/good.key"; } >"$own/n1.key"
kill -HUP "${pids[1]}"
check "a key that is damaged" wait_for 60 grep -q 'no private key in it' "$work/n1.log"
mv "$own/good.key" "$own/n1.key"
echo "$first again" >"$own/token"
kill -HUP "${pids[1]}"
check "a file with more than a token" wait_for 60 logged 1 conf.rejected
echo "$first" >"$own/token"
if [ "$storage" = redis ]; then
    redis-cli -s "$redis_socket" --no-auth-warning -a "$password" CONFIG SET requirepass "x$password" >/dev/null
    redis-cli -s "$redis_socket" --no-auth-warning -a "x$password" CLIENT KILL TYPE normal >/dev/null
    check "a password that is wrong" wait_for 60 grep -q WRONGPASS "$work/n1.log"
    redis-cli -s "$redis_socket" --no-auth-warning -a "x$password" CONFIG SET requirepass "$password" >/dev/null
fi

# --- a crash: the shell says whether there was a core dump, wherever core_pattern puts it ---

# crash: what the shell says is in $work/end
crash() {
    kill -ABRT "${pids[1]}"
    { wait "${pids[1]}"; } 2>"$work/end"
    pids[1]=
    grep -q Aborted "$work/end"
}
crash
check "a crash leaves no core dump" test "$(grep -c 'core dumped' "$work/end")$(ls)" = 0

is "no secret is in an answer, a log or a file of the node" '' "$(leaks "$work/said" "$work/n1" "$work"/*.*)"

read -r pattern </proc/sys/kernel/core_pattern
if [[ $pattern = [/\|]* ]] || [ "$(ulimit -c)" != unlimited ]; then
    ok "with node.core_dumps there is one # SKIP not here: limit $(ulimit -c), core_pattern $pattern"
elif grep -qE '__(a|t)san_init' "$DKVD"; then
    ok "with node.core_dumps there is one # SKIP the memory of a sanitizer is too large"
else
    node_start 1
    wait_for 60 is_up || give_up "the node is back"
    printf '[node]\ncore_dumps = yes\n' >>"$work/n1.conf"
    kill -HUP "${pids[1]}"
    check "core dumps are switched on while it runs" wait_for 60 grep -q 'applied=.*core_dumps' "$work/n1.log"
    try again GET /kv/a "${with[@]}"
    crash
    check "then a crash leaves one" grep -q 'core dumped' "$work/end"
    check "which has the secrets, as the manual says" test -n "$(leaks .)"
fi
finish
