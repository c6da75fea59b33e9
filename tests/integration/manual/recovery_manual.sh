#!/bin/bash
# Every procedure of docs/recovery.md, with the commands of that page, on every storage plugin.
#
# There is one round for each plugin. In a round, n3 is the node that fails and n1 the one that
# survives; the plugins rotate, so that each has both parts once. Rounds mostly wait, so they run
# side by side: the script starts itself with the number of a round. STORAGES="redis" runs one
# round, with that plugin on every node.
#
# It takes over half a minute of CPU time, and cheaper scripts cover most of its subject.
# stages: full:gcc full:asan
# order: first
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/conformance/redis_server.sh
. "$lib_srcdir/tests/conformance/redis_server.sh"
need_tool curl jq
read -ra storages <<<"${STORAGES:-memory trie lmdb redis cache}"
for plugin in "${storages[@]}"; do
    [ -e "$DKV_PLUGIN_PATH/$plugin.so" ] || skip_all "the storage plugin $plugin is not built"
done
rounds=()
cleanup() {
    [ "$BASHPID" = "$lib_shell" ] || return 0
    [ ${#rounds[@]} = 0 ] || kill "${rounds[@]}" 2>/dev/null
    redis_stop
    lib_cleanup
}
trap cleanup EXIT
# shellcheck disable=SC2119
redis_start
# shellcheck source=tests/integration/harness/manual.sh
. "$(dirname "$0")/../harness/manual.sh"
ask_plainly=1
manual_read docs/recovery.md
manual_read docs/backup.md 'Take a cold copy'

THREE='n1:voter n2:voter n3:voter'
prefixes=0
backup='' # the page sets it
printf -v filler '%8000s' ''

must() { "${@:2}" || give_up "$1"; }
is_settled() { all_ready && states_equal; }
has_no_key() { ask_settled "$1" GET "/kv/$2" && answers 404; }

# healed NAME: all nodes are ready and equal, and have the newest write.
healed() {
    must "$1" wait_for 60 is_settled
    check "$1" is_stored "$nodes" newest "$newest"
}

write_newest() {
    newest=$1
    must "a write" put_settled 1 newest "$newest"
    must "all nodes have it" wait_for 60 is_settled
}

# The page's way to give a node an empty storage in Redis; the other plugins ignore it.
new_prefix() {
    prefixes=$((prefixes + 1))
    sed -i '/^prefix = /d' "$work/n$1.conf"
    manual_configure "$1" new-prefix n3-second "n$1-$prefixes"
}

set_aside() {
    on "$1" set-aside
    new_prefix "$1"
}

# A cluster whose logs are compacted, so that replaying them repairs nothing.
begin_cluster() {
    local i
    for ((i = 1; i <= nodes; i++)); do node_kill "$i"; done
    rm -rf "$work"/n[123]* "$work"/backup-*
    redis-cli -s "$redis_socket" flushall >/dev/null
    cluster_new $# memory '[wal]' 'segment_size = 128KiB' '[cluster]' 'value_max = 16KiB' \
        '[snapshot]' 'log_size = 128KiB' 'keep_size = 0' '[storage "cache"]' 'wraps = redis' \
        '[storage "redis"]' "server = $redis_socket"
    cd "$work" || exit 1
    for ((i = 1; i <= nodes; i++)); do sed -i "s/^plugin = .*/plugin = ${!i}/" "n$i.conf"; done
    cluster_start
    must "a cluster on $* is ready" wait_for 60 all_ready
    must "its logs are compacted" wait_for 60 fill
    write_newest first
}
fill() {
    put_settled 1 filler "$filler" && logs_begin_after 5
}

elect_again() {
    local to=$(($(leader) % 3 + 1))
    ask_settled 1 POST /cluster/leader --data-binary "{\"name\":\"n$to\"}"
    must "leadership goes to n$to" answers 200
}

lose_disk() {
    node_kill "$1"
    rm -r "${work:?}/n$1" && mkdir -m 700 "$work/n$1"
}

rejoin_others() {
    local i
    for i in 2 3; do
        grep -q '^bootstrap' "n$i.conf" || printf '[cluster]\nbootstrap = no\n' >>"n$i.conf"
        node_start "$i"
    done
    must "the others ask to join" wait_for 60 members_are 1 "n1:voter n2:joining n3:joining"
    for i in 2 3; do
        on 1 rejoin n2 "n$i"
        must "n$i is added" printed "^n$i +(learner|voter) "
    done
    must "all vote" wait_for 60 members_are 1 "$THREE"
}

one_node_fails() {
    local i
    on 3 cold-copy
    must "the node is back" wait_for 60 all_ready
    write_newest after-backup
    for i in 1 2 3; do
        on "$i" set-storage-aside
        [ "$i" = 3 ] || new_prefix "$i"
    done
    set_aside 3
    for i in 1 2; do node_start "$i"; done
    on 3 put-back
    on 3 start
    healed "$1: a backup helps when every node has lost its storage"

    rm -r "$backup"
    on 3 cold-copy
    must "the node is back" wait_for 60 all_ready
    elect_again
    write_newest later-term
    lose_disk 3
    on 3 put-back
    on 3 start
    healed "$1: a lost disk, with a backup from before an election"

    node_kill 3
    newest=while-down
    must "two nodes take a write" put_settled 1 newest "$newest"
    on 3 why
    must "the check finds nothing wrong" printed 'a start would succeed'
    rm n3/wal/vote n3/wal/base
    on 3 start
    healed "$1: a node that was down, with a damaged log"

    on 3 set-storage-aside
    new_prefix 3
    on 3 start
    healed "$1: the storage is rebuilt"

    lose_disk 3
    set_aside 3
    node_start 3
    must "it asks to join" wait_for 60 members_are 1 "n1:voter n2:voter n3:joining n3:voter"
    on 1 replace-itself
    must "it replaces itself" wait_for 60 members_are 1 "$THREE"
    healed "$1: a lost disk, without a backup"
}

majority_fails() {
    local i
    on 1 cold-copy
    must "the node is back" wait_for 60 all_ready
    must "a write" put_settled 1 unsaved x
    saved=$newest
    write_newest before-the-loss
    node_kill 2
    node_kill 3
    on 1 export-stale
    must "the export has the newest key" grep -q before-the-loss stale.jsonl
    on 1 log-end
    must "the end of the log is shown" printed '^ends +at entry [0-9]+, term [0-9]+$'
    on 1 recover-alone <<<yes
    for i in 2 3; do set_aside "$i"; done
    rejoin_others
    healed "$1: a lost majority"

    for i in 1 2 3; do set_aside "$i"; done
    on 1 put-back
    on 1 recover-alone <<<yes
    rejoin_others
    newest=$saved
    healed "$1: the cluster is restored from a backup"
    must "without later writes" has_no_key 2 unsaved
}

single_node_fails() {
    begin_cluster "$1"
    on 1 cold-copy
    must "the node is back" wait_for 60 all_ready
    write_newest after-backup
    node_kill 1
    rm n1/wal/vote
    on 1 set-aside
    on 1 put-back
    on 1 start
    [[ $1 = redis || $1 = cache ]] || newest=first
    healed "$1: a single node is restored"
    write_newest again
    node_kill 1
    on 1 start
    healed "$1: and survives a crash"
}

is_full() {
    filled=$((filled + 1))
    ask 1 PUT "/kv/fill$filled" --data-binary "$filler$filler"
    [ "$code" = 507 ]
}

make_work

count=${#storages[@]}
round=${1:-0}
for ((i = 1; $# == 0 && i < count; i++)); do
    "$0" "$i" >"$work/round$i" 2>&1 &
    rounds[i]=$!
done
survivor=${storages[round]} failing=${storages[(round + 2) % count]}
begin_cluster "$survivor" "${storages[(round + 1) % count]}" "$failing"
one_node_fails "$failing"
majority_fails "$survivor"
single_node_fails "$survivor"
[ $# = 0 ] || finish

# --- two clusters: n1 bootstraps a second one while the others are down ---

is_fenced() { look "$1" /node && [[ $look_body = *'"fenced":true'* ]]; }
is_other_gone() { look 1 /node && [[ $look_body != *'"other_state":"serving"'* ]]; }
begin_cluster "${storages[count - 1]}" "${storages[0]}" "${storages[2 % count]}"
for i in 2 3; do node_kill "$i"; done
set_aside 1
cp n1.conf first.conf
sed -i "s/^peers = .*/peers = n1=${peer[1]}/" n1.conf
node_start 1
must "a second cluster is ready" wait_for 60 is_ready 1
must "it takes a write" put_settled 1 young kept
for i in 2 3; do node_start "$i"; done
must "the younger cluster is fenced" wait_for 60 is_fenced 1
on 1 show-conflict
check "a node shows its side of a conflict" printed '"fenced":true'
for i in 2 3; do node_stop "$i"; done
must "the older cluster is gone" wait_for 60 is_other_gone
on 1 lift-fence
must "the fence is lifted" printed '^done$'
on 1 export
mv first.conf n1.conf
set_aside 1
printf '[cluster]\nbootstrap = no\n' >>n1.conf
cluster_start
must "n1 asks to join" wait_for 60 members_are 2 "n1:joining n1:voter n2:voter n3:voter"
on 2 replace-itself n3 n1
must "it replaces itself" wait_for 60 members_are 2 "$THREE"
healed "two clusters become one"
on 2 import
check "with the keys of both" is_stored 1 young kept

# --- export, and import into a new cluster ---

must "a binary key" put_settled 1 '%FF%2F' value
on 1 export
begin_cluster lmdb
on 1 import
check "exported keys are imported" is_stored 1 young kept
check "binary ones too" is_stored 1 '%FF%2F' value

# --- lmdb is full ---

node_stop 1
DKV_STORAGE_LMDB_MAP_SIZE=1MiB node_start 1
must "the node is ready" wait_for 60 all_ready
filled=0
must "its storage fills" wait_for 60 is_full
on 1 find-full
check "a full node says so" printed '^n1 +leader +full '
node_stop 1
manual_configure 1 map-size 2048GiB 64MiB
on 1 start
check "with a larger map_size it takes writes" put_settled 1 more "$filler"
node_stop 1

for i in "${!rounds[@]}"; do
    check "round $i" wait "${rounds[i]}"
    unset 'rounds[i]'
    sed 's/^/# /' "$work/round$i"
done
manual_finish
