#!/bin/bash
# Tokens on three nodes: made on one, valid on all, taken back everywhere within a second; they survive restarts,
# snapshots and another storage; and no secret is ever in a log, an error or on a disk.
#
# stages: main gcc full:asan tsan
# order: first
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq
[ -e "$DKV_PLUGIN_PATH/lmdb.so" ] || skip_all "the storage plugin lmdb is not built"
umask 077

# as TOKEN NODE METHOD PATH [CURL-OPTION...]
as() {
    local token=$1
    shift
    ask "$@" -H "Authorization: Bearer $token"
}

# gets TOKEN NODE STATUS: what a read of /kv/app/a is answered with
gets() {
    as "$1" "$2" GET /kv/app/a && [ "$code" = "$3" ]
}

# make_token NAME JSON: on node 1; it is left in $token
make_token() {
    as "$first" 1 PUT "/access/tokens/$1" -d "$2" && answers 201 || return 1
    token=$(jq -r .token "$work/body")
    made+=("$token")
}
made=()
token=

# --- the first token ---

make_work
check "--make-token makes a file" "$DKVD" --make-token "$work/first"
is "which only its owner may read" 600 "$(stat -c %a "$work/first")"
"$DKVD" --make-token "$work/first" 2>"$work/err"
is "and overwrites none" "dkvd: $work/first is there already; name another file, or move it aside" "$(cat "$work/err")"
is "without a file it is printed" 1 "$("$DKVD" --make-token | grep -cE '^dkv_[A-Za-z0-9_-]{43}$')"
read -r first <"$work/first"
made+=("$first")

cluster_new 3 lmdb '[access]' 'mode = token' "token_file = $work/first" '[snapshot]' 'log_size = 64KiB' 'keep_size = 0' \
    '[wal]' 'segment_size = 256KiB' '[cluster]' 'value_max = 64KiB'
chmod 644 "$work/first"
node_start 1
rc=0
wait "${pids[1]}" || rc=$?
pids[1]=
is "a token that everybody may read is refused at the start" 78 "$rc"
check "and it says why" grep -q "n1.conf:.*access.token_file: everybody on this machine may read or write $work/first" "$work/n1.log"
"$DKVD" --config "$work/n1.conf" --check-config 2>"$work/err"
check "as --check-config does" grep -q "everybody on this machine may read" "$work/err"
chmod 600 "$work/first"
cluster_start
check "three nodes are ready: probes need no token" wait_for 60 all_ready

# --- made on one node, used on all ---

ask 1 GET /kv/app/a
check "without a token: 401" refused 401 token_needed none 'Authorization: Bearer TOKEN'
is "which says what is wanted" Bearer "$(header www-authenticate)"
as "$first" 1 PUT /kv/app/a -d one
check "the first token may write" answers 201
check "a token is made" make_token app '{"rules": ["allow read app/", "allow write app/"]}'
app=$token
as "$app" 1 GET /kv/app/a
check "and valid at once where it was made" answers 200
for i in 2 3; do
    check "and soon on node $i" wait_for 1 gets "$app" "$i" 200
done
as "$app" 2 GET /kv/other
check "beyond its rules: 403, with what is missing" refused 403 right_missing none 'lacks the permission read on other'
as "$app" 3 PUT /kv/other -d x
check "for writes too" refused 403 right_missing none 'allow write other'
as "$app" 3 GET /access/tokens
check "and for the tokens" refused 403 right_missing none 'has the permission admin on no key'
as "${app}x" 1 GET /kv/app/a
check "a wrong token: 401" refused 401 token_needed none

# A stall can outlast the token, so each attempt has a new one.
brief_token_works() {
    as "$first" 2 DELETE /access/tokens/brief
    as "$first" 2 PUT /access/tokens/brief -d '{"rules": ["allow read app/"], "ttl": "3s"}'
    brief=$(jq -r .token "$work/body")
    gets "$brief" 2 200
}
check "a token for three seconds is valid" wait_for 60 brief_token_works
made+=("$brief")
check "and then it is not" wait_for 60 gets "$brief" 2 401

# --- neither a list nor a count shows them ---

as "$first" 1 GET '/kv/?keys=1'
is "a list of all keys has the users' alone" '["app/a"]' "$(jq -c .keys "$work/body")"
as "$first" 1 GET '/kv/?count=1'
is "and so has the count" 1 "$(jq .count "$work/body")"
as "$first" 1 GET /node
is "and the node's own" 1 "$(jq .keys "$work/body")"
as "$first" 1 DELETE /key/%00access
check "as a key they cannot be deleted" answers 400

# --- taken back ---

# take_back: how many ms it took until all nodes refused a new token is left in $took
take_back() {
    local i since
    make_token gone '{"rules": ["allow read *"]}' || return 1
    gone=$token
    for i in 1 2 3; do wait_for 1 gets "$gone" "$i" 200 || return 1; done
    as "$first" 3 DELETE /access/tokens/gone
    answers 204 || return 1
    since=${EPOCHREALTIME/./}
    for i in 3 1 2; do wait_for 1 gets "$gone" "$i" 401 || return 1; done
    took=$(((${EPOCHREALTIME/./} - since) / 1000))
}
# A busy machine may take its time once, but not always.
took=9999
for ((i = 0; i < 10 && took >= 1000; i++)); do
    take_back || give_up "a token is made on one node, and taken back on all"
done
check_in_full "all nodes refuse a token within a second after it was taken back" test "$took" -lt 1000
note "the last one $took ms after the answer"
check "the log says who has done that" wait_for 60 \
    grep -q 'event=access.audit.* action=token.delete name=gone by=access.token_file from=127.0.0.1' "$work/n3.log"
as "$first" 2 GET /node
is "GET /node says that tokens are asked for" token "$(jq -r .access "$work/body")"

# --- a node that was away while a token was taken back ---

check "one more is made" make_token late '{"rules": ["allow read *"]}'
late=$token
check "node 2 knows it" wait_for 1 gets "$late" 2 200
node_stop 2
as "$first" 1 DELETE /access/tokens/late
check "it is taken back while node 2 is down" answers 204

# Enough for snapshots, so that node 2 gets the tokens with one.
head -c 30000 /dev/zero | tr '\0' x >"$work/value"
as "$first" 1 GET /node
index=$(jq .applied_index "$work/body")
for ((i = 0; i < 20; i++)); do as "$app" 1 PUT "/kv/app/fill$i" --data-binary "@$work/value"; done
check "the log no longer has the tokens" wait_for 60 logs_begin_after "$index"
sed -i 's/^plugin = lmdb/plugin = memory/' "$work/n2.conf"
node_start 2
never_valid() {
    as "$late" 2 GET '/kv/app/a?consistency=stale'
    [ "$code" != 200 ] || touch "$work/was_valid"
    [ "$code" = 401 ]
}
check "node 2, with another storage, refuses it as well" wait_for 60 never_valid
check "and has never let it in" [ ! -e "$work/was_valid" ]
check "it knows the token that stayed" wait_for 60 gets "$app" 2 200
same_digest() {
    local i digests=()
    for i in 1 2 3; do
        as "$first" "$i" GET /node
        digests+=("$(jq -r '"\(.applied_index) \(.digest)"' "$work/body")")
    done
    [ "${digests[0]}" = "${digests[1]}" ] && [ "${digests[0]}" = "${digests[2]}" ]
}
check "all nodes have the same content" wait_for 60 same_digest

for i in 1 2 3; do node_stop "$i"; done
cluster_start
check "after a restart of all nodes they are ready" wait_for 60 all_ready
for i in 1 2 3; do
    check "node $i still knows the token" wait_for 60 gets "$app" "$i" 200
done
as "$gone" 1 GET /kv/app/a
check "and not the one that was taken back" answers 401

# --- a node that stood still while a token was taken back ---

# The requests wait in its sockets, beside what the leader has sent.
check "an admin's token is made" make_token rogue '{"rules": ["allow write app/", "allow admin *"]}'
rogue=$token
n1_leads() { as "$first" 1 POST /cluster/leader -d '{"name": "n1"}' && [ "$code" = 200 ]; }
wait_for 60 n1_leads || give_up "node 1 leads"
knows_rogue() { as "$rogue" 3 GET /access/tokens && [ "$code" = 200 ]; }
wait_for 60 knows_rogue || give_up "node 3 knows the token"
port=/dev/tcp/${http[3]%:*}/${http[3]##*:}
exec {for_write}<>"$port" {for_change}<>"$port"
knows_rogue # so it has accepted both
kill -STOP "${pids[3]}"
is_gone() { as "$first" 1 DELETE /access/tokens/rogue && [[ $code == 204 || $code == 404 ]]; }
check "it is taken back while node 3 stands still" wait_for 60 is_gone
sleep 1 # the promise is about this time; a longer wait does no harm
rest="HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer $rogue\r\nConnection: close\r\nContent-Length:"
printf 'PUT /kv/app/late %b 1\r\n\r\nx' "$rest" >&"$for_write"
printf 'POST /cluster/members/n2/demote %b 0\r\n\r\n' "$rest" >&"$for_change"
kill -CONT "${pids[3]}"
is_turned_down() { # on a slow machine it may have closed the connection
    timeout "$lib_patience" cat <&"$1" >"$work/raw"
    [ ! -s "$work/raw" ] || grep -qE '^HTTP/1.1 (401|408|503) ' "$work/raw"
}
check "a write that comes a second later is refused there" is_turned_down "$for_write"
check "and so is a change of members" is_turned_down "$for_change"
exec {for_write}>&- {for_change}>&-
is_unwritten() { as "$first" 1 GET /kv/app/late && [ "$code" = 404 ]; }
check "nothing was written" wait_for 30 is_unwritten

# --- a node that cannot apply a revocation, and still forwards writes ---

mood() { echo "$1" >"$work/mood.new" && mv "$work/mood.new" "$work/mood"; }
writes() { as "$1" 3 PUT /kv/app/b -d x && [[ $code == "$2"* ]]; } # writes TOKEN STATUS; 2 is any success
node_stop 3
mood fine
sed -i 's/^plugin = lmdb$/plugin = moody/' "$work/n3.conf"
printf '[storage "moody"]\nwraps = lmdb\nmood = %s\n' "$work/mood" >>"$work/n3.conf"
node_start 3
wait_for 60 all_ready || give_up "node 3 is back"
check "a token for a thief is made" make_token thief '{"rules": ["allow write app/"]}'
thief=$token
check "node 3 knows it" wait_for 60 writes "$thief" 2
wait_for 60 gets "$first" 3 200 || give_up "node 3 has applied that"
mood away
check "and takes it also while its storage is away" wait_for 60 writes "$thief" 2
kill -STOP "${pids[3]}"
sleep 0.6 # the length of the fault; a longer one does no harm
kill -CONT "${pids[3]}"
check "also after it has stood still" wait_for 60 writes "$thief" 2
: >"$work/n3.log"
is_revoked() { as "$first" 1 DELETE /access/tokens/thief && [[ $code == 204 || $code == 404 ]]; }
check "it is taken back" wait_for 60 is_revoked
check "node 3 finds out that it is behind" wait_for 60 logged 3 access.behind
writes "$thief" 503
check "and refuses the thief" refused 503 no_tokens none
mood fine
check "with its storage it knows the token that stayed" wait_for 60 writes "$app" 2
check "and not that of the thief" writes "$thief" 401

# It goes on leading here, and the others apply what it cannot.
node_stop 3
DKV_RAFT_DISK_STALL_TIMEOUT=10m node_start 3
wait_for 60 all_ready || give_up "node 3 is back"
check "the thief has another token" make_token thief '{"rules": ["allow write app/"]}'
thief=$token
leads() { as "$first" 1 POST /cluster/leader -d '{"name": "n3"}' && [ "$code" = 200 ]; }
check "node 3 leads" wait_for 60 leads
wait_for 60 writes "$thief" 2 || give_up "node 3 knows the token"
: >"$work/n3.log"
mood away
is_refused_on_1() { as "$first" 1 DELETE /access/tokens/thief; gets "$thief" 1 401; }
check "the others apply the revocation" wait_for 60 is_refused_on_1
check "and the leader finds out that it is behind" wait_for 60 logged 3 access.behind
mood fine
wait_for 60 all_ready || give_up "node 3 has its storage again"

# --- another first token, without a restart ---

mv "$work/first" "$work/old"
"$DKVD" --make-token "$work/first"
read -r second <"$work/first"
made+=("$second")
kill -HUP "${pids[1]}"
check "SIGHUP reads the file again" wait_for 60 gets "$second" 1 200
as "$first" 1 GET /kv/app/a
check "the old one is refused" answers 401
echo nonsense >"$work/first"
kill -HUP "${pids[1]}"
check "a file without a token is refused" wait_for 60 logged 1 conf.rejected
as "$second" 1 GET /kv/app/a
check "and the token before stays in force" answers 200

# --- nobody wrote a secret down ---

for i in 1 2 3; do node_stop "$i"; done
for token in "${made[@]}"; do printf '%s\n' "${token#dkv_}"; done >"$work/canaries"
# More than six where a busy cluster was asked again.
check "there are secrets to look for" test "$(grep -c . "$work/canaries")" -ge 6
rm -f "$work/first" "$work/old" "$work/body" "$work/head" "$work/err"
mv "$work/canaries" "$work.canaries"
grep -rlaF -f "$work.canaries" "$work" >"$work.found"
is "no log, no storage and no snapshot has one" '' "$(cat "$work.found")"
rm -f "$work.canaries" "$work.found"

# --- a node that nobody can use ---

cluster_new 1 memory
: >"$work/n1.log"
rm -rf "${work:?}/n1"
mkdir "$work/n1"
node_start 1
wait_for 60 is_ready 1 || give_up "an open node is ready"
ask 1 GET /node
is "GET /node says that a node is open" off "$(jq -r .access "$work/body")"
printf '[access]\nmode = token\n' >>"$work/n1.conf"
kill -HUP "${pids[1]}"
check "a reload after which nobody gets in is warned of" wait_for 60 logged 1 access.no_first_token
node_stop 1
: >"$work/n1.log"
node_start 1
check "and so is such a start" wait_for 60 logged 1 access.no_first_token
finish
