#!/bin/bash
# A backup of one node goes into three with other names and another storage: what is refused, and what
# becomes of keys, revisions, watches, leases and tokens. The first node also saves on a schedule.
#
# stages: main gcc full:asan tsan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq
[ -e "${DKV_PLUGIN_PATH:-}/lmdb.so" ] || skip_all "missing: the lmdb plugin is not built"

make_work
"$DKVD" --make-token "$work/admin.token" >/dev/null 2>&1 || give_up "a token is made"
admin=$(<"$work/admin.token")
access=('[access]' 'mode = token' "token_file = $work/admin.token")
file=$work/saved.backup

as() { ask "${@:2}" -H "Authorization: Bearer $1"; }
settled() { ask_settled "$@" -H "Authorization: Bearer $admin"; }
body() { jq -r "$1" "$work/body"; }
restore() { as "$admin" "$1" PUT "/snapshot${3:-}" -T "$2"; }

new_token() {
    settled 1 PUT "/access/tokens/$1" --data '{"rules":["allow read *"]}'
    body .token
}

has_pruned() {
    local files=("$work"/backups/*.backup)
    [ "$(grep -c event=backup.saved "$work/n1.log")" -ge 3 ] && [ "${#files[@]}" = 2 ]
}

# --- the origin ---

cluster_new 1 memory "${access[@]}" '[backup]' "dir = $work/backups" 'interval = 1s' 'keep = 2'
sed -i 's/^name = n1$/name = origin/' "$work/n1.conf"
node_start 1
wait_for 60 is_ready 1 || give_up "the origin is ready"
# Several pieces of a download and of an upload.
random_bytes 900000 >"$work/value"
for i in 1 2 3; do settled 1 PUT "/kv/big$i" --data-binary "@$work/value"; done
etag=$(header etag)
settled 1 PUT '/kv/leased?ttl=1h' --data x
lease=$(header dkv-lease)
old_token=$(new_token old)

as "$old_token" 1 GET /snapshot
check "a backup needs admin" refused 403 right_missing none
as "$admin" 1 GET /snapshot
is "a backup says how many keys it has" "200 4" "$code $(header dkv-keys)"
revision=$(header dkv-revision)
cp "$work/body" "$file"

check "the schedule keeps two backups" wait_for 60 has_pruned
as "$admin" 1 GET /node
is "GET /node shows the schedule" "1 ok true null" \
    "$(body '.backup | "\(.interval_s) \(.result) \(.file | test("/backups/dkv-origin-")) \(.error)"')"
check "the origin stops" node_stop 1
rm -r "$work/n1" "$work/n1.log"

# --- the new cluster ---

cluster_new 3 lmdb "${access[@]}"
cluster_start
wait_for 60 all_ready || give_up "the new cluster is ready"
new_token=$(new_token new)
settled 2 PUT /kv/mine --data here

as "$new_token" 2 PUT /snapshot -T "$file"
check "a restore needs admin" refused 403 right_missing none
restore 2 "$file" '?tokens=all'
check "a wrong parameter is refused" refused 400 bad_query none 'keep or backup'
restore 2 "$work/value"
check "a foreign file is refused" refused 400 not_a_backup none
head -c 2000000 "$file" >"$work/bad"
restore 2 "$work/bad"
check "a truncated one" refused 400 backup_truncated none 'after 2000000 bytes'
{ head -c 1000 "$file" && printf 'flipped!' && tail -c +1009 "$file"; } >"$work/bad"
restore 2 "$work/bad"
check "a damaged one, before its end is sent" refused 400 backup_damaged none offset

# A client that leaves in the middle does not hold up the next.
exec {fd}<>"/dev/tcp/${http[2]%:*}/${http[2]##*:}"
printf 'PUT /snapshot HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: 9000000\r\n\r\n' \
    "$admin" >&"$fd"
head -c 1500000 "$file" >&"$fd"
exec {fd}>&-
wait_for 60 grep -q 'has not sent the whole file' "$work/n2.log" || give_up "the upload is given up"
settled 3 GET /kv/mine
is "none of that has changed anything" "200 here" "$code $(<"$work/body")"

curl -s -N -m 100 -H "Authorization: Bearer $admin" "http://${http[3]}/watch?prefix=" >"$work/watch" &
watcher=$!
wait_for 60 grep -qs events "$work/watch" || give_up "a watch has begun"

is_restored() {
    restore "$@"
    [ "$code" != 409 ]
}
wait_for 60 is_restored 2 "$file"
is "the backup is restored" "200 4 $revision true kept" \
    "$code $(body '"\(.keys) \(.backup.revision) \(.revision > 1e13 and .revision < 1e14) \(.tokens)"')"
restored=$(body .revision)
replaced=$(body .replaced.file)
wait "$watcher"
is "the watch has ended" compacted "$(tail -n 1 "$work/watch" | jq -r .code)"
for i in 1 2 3; do
    settled "$i" GET /kv/big3
    check "n$i has the value" cmp -s "$work/value" "$work/body"
done
is "with its revision" "$etag" "$(header etag)"
settled 1 GET /kv/mine
check "the replaced key is gone" answers 404
settled 3 PUT /kv/later --data x
check "revisions go on above the restore's" test "$(header etag | tr -d '"')" -gt "$restored"
settled 1 DELETE "/leases/$lease"
revoked=$code
settled 1 GET /kv/leased
is "the lease is there, and takes its key with it" "204 404" "$revoked $code"
as "$old_token" 1 GET /kv/big1
old=$code
as "$new_token" 1 GET /kv/big1
is "the cluster has kept its tokens" "401 200" "$old $code"

# The padded form, in chunks, with the backup's tokens, while a node is down.
node_kill 3
size=$(stat -c %s "$file")
{ cat "$file" && head -c $((512 - size % 512)) /dev/zero; } >"$work/padded"
hash=$(sha256sum <"$work/padded")
for ((i = 0; i < 64; i += 2)); do printf %b "\\x${hash:i:2}"; done >>"$work/padded"
is_restored_in_chunks() {
    as "$admin" 1 PUT '/snapshot?tokens=backup' -T "$work/padded" -H 'Transfer-Encoding: chunked'
    [[ $code != 409 && $code != 503 ]]
}
wait_for 60 is_restored_in_chunks
is "the padded form is restored with its tokens" "200 restored" "$code $(body .tokens)"
node_start 3
knows_old_token() {
    as "$old_token" 3 GET /kv/leased
    [ "$code" = 200 ]
}
check "the node that was down follows" wait_for 60 knows_old_token
as "$new_token" 3 GET /kv/big1
check "and has forgotten the replaced tokens" answers 401

wait_for 60 is_restored 3 "$replaced"
settled 2 GET /kv/mine
is "the saved file undoes the restore" "200 here" "$code $(<"$work/body")"
for i in 1 2 3; do check "n$i stops" node_stop "$i"; done
finish
