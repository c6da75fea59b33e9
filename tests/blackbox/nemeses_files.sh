# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# Nemeses that damage the files of a node while it is down. See nemeses.sh.
#
# Nobody puts anything back: the node has to start, say what it has found, and repair itself from the others.

log_damage='\(wal.damaged\|wal.cut\|wal.torn_end\)'

# write_targets: a key for each node, whose value is easy to find in a file. $target_index is before all of them.
write_targets() {
    local i
    target=target-$(draw)
    target_index=$(field applied_index "$(leader)")
    for ((i = 1; i <= nodes; i++)); do
        wait_for 60 succeeds "$(leader)" PUT "/kv/target$i" "$target-$i" || return 1
    done
    # A later entry shows that these were complete.
    wait_for 60 succeeds "$(leader)" PUT /kv/short x && nap 0.3
}

# find_target NODE: leaves its place in the node's log in $file and $at. False if the log begins after it.
find_target() {
    IFS=: read -r file at _ < <(grep -HaboF "$target-$1" "$work/n$1"/wal/*.seg | tail -n 1) &&
        [ "$(od -An -tu8 -j56 -N8 "$work/n$1/wal/base")" -le "$target_index" ]
}

signal_clients() {
    kill "-$1" "$clients" ${grpc_clients:+"$grpc_clients"}
}

# kill_with_targets NODE...: each has its target in the part of its log that a start reads.
kill_with_targets() {
    local i missing=0 rc=0
    for _ in $(seq 20); do
        # On a busy machine the clients' writes would compact the log before each kill.
        [ "$missing" = 0 ] || signal_clients STOP
        if write_targets; then kill_at_once "$@"; else rc=1; fi
        signal_clients CONT
        [ "$rc" = 0 ] || return 1
        missing=0
        for i in "$@"; do find_target "$i" || missing=1; done
        [ "$missing" = 1 ] || return 0
        restart "$@" || return 1
    done
    return 1
}

# has_repaired NODE EVENT COUNT: it has told of it more often than that, and serves.
has_repaired() {
    wait_for 60 is_ready_or_ended "$1"
    if has_ended "$1"; then
        add_bite "n$1 has ended: $(tail -n 1 "$work/n$1.log")"
        return 1
    fi
    wait_for 60 told_more "$@" && wait_for 60 is_ready "$1" || return 1
    add_bite "n$1 $(grep -ao "event=$2" "$work/n$1.log" | tail -n 1 | cut -d= -f2)"
}

# damage NODE EVENT COMMAND: the command gets the node, and has $file and $at.
damage() {
    local before file at
    wait_for 60 all_ready && kill_with_targets "$1" || return 1
    before=$(told "$1" "$2")
    "$3" "$1" || return 1
    node_start "$1"
    has_repaired "$1" "$2" "$before"
}

any_node() {
    echo $(($(draw) % nodes + 1))
}

flip_entry() {
    find_target "$1" && "$programs/fault" flip "$file" "$at"
}

nemesis_flipped_bit() { # a bit flips in the log of a follower, then of the leader
    damage "$(follower)" "$log_damage" flip_entry && damage "$(leader)" "$log_damage" flip_entry
}

spoil_sector() {
    spoil_disk "$1" "${file##*/}" "$at"
}

nemesis_bad_sector() { # a sector of a log cannot be read any more
    needs_bad_disk || return 2
    damage "$(any_node)" "$log_damage" spoil_sector
}

zero_page() {
    dd if=/dev/zero of="$file" bs=4096 seek=$((at / 4096)) count=1 conv=notrunc,fsync status=none
}

shorten_segment() {
    truncate -s "$at" "$file"
}

remove_segment() {
    rm "$file"
}

nemesis_lost_blocks() { # a page of a log is zeros; a segment is cut short; the leader's segment is gone
    damage "$(any_node)" "$log_damage" zero_page &&
        damage "$(any_node)" "$log_damage" shorten_segment &&
        damage "$(leader)" "$log_damage" remove_segment
}

copy_segment() { # copy_segment NODE: its newest, to $work/segment
    local all=("$work/n$1"/wal/*.seg)
    cp "${all[-1]}" "$work/segment" 2>/dev/null
}

put_segment() {
    cp "$work/segment" "$file"
}

put_foreign_page() {
    wait_for 60 copy_segment $(($1 % nodes + 1)) &&
        dd if="$work/segment" of="$file" bs=4096 skip=$(($(stat -c %s "$file") / 4 / 4096 + 2)) seek=$((at / 4096)) \
            count=1 conv=notrunc,fsync status=none
}

nemesis_wrong_blocks() { # a segment has what an older one had; a page of another node's log is in the own
    local node
    node=$(follower)
    wait_for 60 copy_segment "$node" &&
        damage "$node" "\($log_damage\|raft.recovering\)" put_segment &&
        damage "$(any_node)" "$log_damage" put_foreign_page
}

# flip_copies FILE: it has several copies of its content, and each begins with a page.
flip_copies() {
    local place
    for ((place = 60; place < $(stat -c %s "$1"); place += 4096)); do
        "$programs/fault" flip "$1" "$place" || return 1
    done
}

flip_votes() {
    flip_copies "$work/n$1/wal/vote"
}

flip_base() {
    flip_copies "$work/n$1/wal/base"
}

nemesis_lost_base() { # bits flip in the file that says where a log begins
    damage "$(any_node)" wal.cut flip_base
}

remove_vote() {
    rm "$work/n$1/wal/vote"
}

nemesis_lost_vote() { # bits flip in the vote file of a follower; then that of the leader is gone
    damage "$(follower)" wal.vote_lost flip_votes && damage "$(leader)" wal.vote_lost remove_vote
}

# node_with PATTERN: the first whose storage plugin matches
node_with() {
    local i
    for ((i = 1; i <= nodes; i++)); do
        ! grep -qE "^plugin = ($1)\$" "$work/n$i.conf" || { echo "$i" && return 0; }
    done
    return 1
}

flip_snapshots() {
    for file in "$work/n$1"/snap/*.snap; do
        "$programs/fault" flip "$file" $(($(stat -c %s "$file") / 2)) || return 1
    done
}

has_snapshot() {
    [ "$(field snapshot_index "$1")" -gt 0 ]
}

damage_snapshot() { # damage_snapshot COMMAND
    local node
    why="no node has its content in memory"
    node=$(node_with 'memory|trie') || return 2
    wait_for 60 has_snapshot "$node" && damage "$node" snapshot.damaged "$1"
}

nemesis_flipped_snapshot() { # a bit flips in each snapshot of a node that has its content in memory
    damage_snapshot flip_snapshots
}

spoil_snapshot() {
    local all=("$work/n$1"/snap/*.snap)
    spoil_disk "$1" "${all[-1]##*/}" $(($(stat -c %s "${all[-1]}") / 2))
}

nemesis_unreadable_snapshot() { # a sector of the newest snapshot of such a node cannot be read any more
    needs_bad_disk || return 2
    damage_snapshot spoil_snapshot
}

# find_stored_target NODE: leaves its places in the storage's files in $work/places.
find_stored_target() {
    grep -rsaboF --include=data.mdb --include='*.sst' --exclude-dir=damaged "$target" "$work/n$1/store" >"$work/places"
}

nemesis_flipped_storage() { # a bit flips in the files of lmdb or rocksdb
    local node before file at
    why="no node has lmdb or rocksdb"
    node=$(node_with 'lmdb|rocksdb') || return 2
    before=$(told "$node" 'storage.damaged ')
    write_targets && wait_for 60 find_stored_target "$node" && node_stop "$node" && find_stored_target "$node" || return 1
    while IFS=: read -r file at _; do "$programs/fault" flip "$file" "$at" || return 1; done <"$work/places"
    node_start "$node"
    has_repaired "$node" 'storage.damaged ' "$before"
}

nemesis_flipped_everywhere() { # all nodes are down, and a bit flips in the log of each, in different entries
    local i file at before=()
    # shellcheck disable=SC2046
    kill_with_targets $(seq "$nodes") || return 1
    for ((i = 1; i <= nodes; i++)); do
        before[i]=$(told "$i" "$log_damage")
        flip_entry "$i" || return 1
    done
    for ((i = 1; i <= nodes; i++)); do node_start "$i"; done
    for ((i = 1; i <= nodes; i++)); do has_repaired "$i" "$log_damage" "${before[i]}" || return 1; done
    has_targets
}

has_value() { # has_value NODE KEY VALUE
    [ "$(get "${http[$1]}" "/kv/$2")" = "$3" ]
}

# They are not in the history of the clients.
has_targets() {
    local i j
    for ((i = 1; i <= nodes; i++)); do
        for ((j = 1; j <= nodes; j++)); do wait_for 60 has_value "$i" "target$j" "$target-$j" || return 1; done
    done
}

nemesis_flipped_and_behind() { # a bit flips on one node, while the one with all writes is down and the third lacks many
    local damaged behind whole before file at
    why="this is for three nodes"
    [ "$nodes" = 3 ] || return 2
    whole=$(leader)
    damaged=$((whole % 3 + 1))
    behind=$((damaged % 3 + 1))
    node_kill "$behind"
    nap "$hold"
    kill_with_targets "$whole" "$damaged" && flip_entry "$damaged" || return 1
    before=$(told "$damaged" "$log_damage")
    node_start "$behind"
    node_start "$damaged"
    hold_fault
    node_start "$whole"
    has_repaired "$damaged" "$log_damage" "$before" && has_targets
}

nemesis_old_copy() { # a follower comes back with an older copy of its data directory
    local node before
    node=$(follower)
    before=$(told "$node" raft.recovering)
    node_kill "$node"
    keep_copy "$node"
    restart "$node" || return 1
    nap "$hold"
    node_kill "$node"
    put_copy "$node"
    restart "$node" && wait_for 60 told_more "$node" raft.recovering "$before"
    bitten="n$node recovered $(($(told "$node" raft.recovering) - before)) times"
    [[ $bitten != *" 0 times" ]]
}

keep_copy() { # keep_copy NODE: of its data directory
    rm -rf "$work/copy$1"
    cp -a "$work/disk$1/data" "$work/copy$1"
}

put_copy() { # put_copy NODE: back in its place, so that it survives a power cut soon after
    find "$work/disk$1/data" -mindepth 1 -delete
    cp -a "$work/copy$1/." "$work/disk$1/data/"
    sync -f "$work/disk$1/data"
    rm -rf "$work/copy$1"
}

# depose_with_copy NODE: it leads, is killed, and comes back with its copy. Another node leads by then, for with a
# follower that is behind it could elect a leader that lacks writes (docs/guarantees.md).
depose_with_copy() {
    make_leader "$1" && nap "$hold" && wait_for_writes "$1" || return 1
    node_kill "$1"
    put_copy "$1"
    wait_for_writes "$(leader)" && restart "$1"
}

# The others hear what a leader has when it begins to lead, and then every 30 seconds. So only the first of these
# copies has to be noticed.
nemesis_old_copy_of_leader() { # the leader comes back with a copy from before its term, then with one from within it
    local node before
    node=$(follower)
    before=$(told "$node" raft.recovering)
    node_kill "$node"
    keep_copy "$node"
    bitten="n$node does not notice the copy"
    restart "$node" && wait_for_writes "$node" && depose_with_copy "$node" &&
        wait_for 60 told_more "$node" raft.recovering "$before" && make_leader "$node" || return 1
    kill -STOP "${pids[node]}"
    wait_for 60 is_paused "$node" && keep_copy "$node"
    kill -CONT "${pids[node]}"
    depose_with_copy "$node" || return 1
    bitten="n$node noticed $(($(told "$node" raft.recovering) - before)) of 2 copies"
}

# This is a mistake of an operator and no damage, so here the file is put back.
nemesis_foreign_file() { # a node finds the vote file of another node in its folder: it must end with 65
    local node vote rc=0
    node=$(follower)
    vote=$work/n$node/wal/vote
    node_kill "$node"
    cp "$vote" "$work/vote" && cp "$work/n$((node % nodes + 1))/wal/vote" "$vote" || return 1
    node_start "$node"
    wait_for 60 is_ready_or_ended "$node" && has_ended "$node" || return 1
    reap "$node" || rc=$?
    bitten="n$node ended with $rc"
    cp "$work/vote" "$vote" && restart "$node" && [ "$rc" = 65 ]
}
