# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# Nemeses under which all nodes run and vote, so that a status that counts votes is wrong. See nemeses.sh, and
# status.sh. They judge status also without --status.

# restart_all [COMMAND]: the command gets each node, and sets $start_with for it.
restart_all() {
    local i start_with=()
    # shellcheck disable=SC2046
    kill_at_once $(seq "$nodes")
    for ((i = 1; i <= nodes; i++)); do
        "${1:-:}" "$i"
        node_start "$i"
    done
    wait_for 60 all_ready
}

# See tests/plugins/moody.c.
with_moody_storage() {
    start_with=(env DKV_STORAGE_PLUGIN=moody "DKV_STORAGE_MOODY_MOOD=$work/mood$1"
        "DKV_STORAGE_MOODY_WRAPS=$(sed -n 's/^plugin = //p' "$work/n$1.conf")")
}

# fail_storages MOOD WORD NODE...: until a statement has been judged as that word.
fail_storages() {
    local i rc=0
    for i in "${@:3}"; do echo "$1" >"$work/mood$i"; done
    add_bite "$1 on $(($# - 2)) of $nodes"
    wait_for 300 judges_status_as "$2" || rc=1
    rm "${work:?}"/mood?
    wait_for 60 all_ready && return "$rc"
}

nemesis_storage_outage() { # the storage of all nodes fails, as when they share a Redis
    # shellcheck disable=SC2046
    restart_all with_moody_storage && fail_storages away unavailable $(seq "$nodes") && restart_all
}

nemesis_failing_storages() { # the leader's storage fails, then those of all followers; then one answers no reads
    # shellcheck disable=SC2046
    restart_all with_moody_storage && fail_storages away unready "$(leader)" &&
        fail_storages away unready $(others "$(leader)") && fail_storages silent unready "$(follower)" && restart_all
}

# A snapshot would end the lag.
with_long_log() {
    start_with=(env DKV_SNAPSHOT_LOG_SIZE=64MiB DKV_SNAPSHOT_CATCH_UP_SIZE=64MiB)
}

keep_lengthening_log() {
    while [ -e "$work/lengthening" ]; do
        lengthen_log "$1"
        nap 1
    done
}

nemesis_lagging_follower() { # a follower's line carries a fraction of the writes, so that it falls ever further behind
    local node writer rc=0
    restart_all with_long_log || return 1
    node=$(follower)
    tell_switch set '*' "$node" rate 1000
    : >"$work/lengthening"
    keep_lengthening_log "$node" &
    writer=$!
    wait_for 300 judges_status_as unready || rc=1
    rm "$work/lengthening"
    wait "$writer"
    bitten="n$node was $(($(field applied_index "$(leader)") - $(field applied_index "$node"))) entries behind"
    ! can_lose_voter || lose_voter $((node % nodes + 1))
    end_faults
    wait_for 60 all_ready && restart_all && return "$rc"
}

nemesis_wipe() { # a voter loses its disk as soon as status says that the cluster can lose one
    local node
    node=$(any_node)
    bitten="n$node"
    await_status can_lose_voter && lose_voter "$node"
}

has_dropped_history() { # has_dropped_history NODE REVISION
    fill_disk "$1"
    [ "$(field oldest_revision "$1")" -gt "$2" ]
}

nemesis_wipe_after_full_disks() { # the only voter that has never dropped its history for lack of space is wiped
    local node i rc=0
    needs_fillable_disks || return 2
    node=$(any_node)
    lengthen_log "$node"
    for i in $(others "$node"); do
        wait_for 60 has_dropped_history "$i" "$(field applied_index "$i")" || rc=1
        rm "${work:?}/disk$i/fill"
        add_bite "n$i was full"
        [ "$rc" = 0 ] && await_status is_healthy || return 1
    done
    lose_voter "$node"
}

# The values differ and do not compress, and only the history keeps them.
lengthen_history() {
    local file
    random_bytes 8000000 | split -b 64000 - "$work/piece."
    for file in "$work"/piece.*; do wait_for 60 succeeds 1 PUT /kv/overwritten "@$file" || return 1; done
}

nemesis_wipe_all() { # each voter in turn is wiped, on lines over which the history takes at least 15 s
    local node revision bytes
    lengthen_history && await_status is_healthy || return 1
    revision=$(oldest_revision)
    bytes=$(jq '[.members[].history.disk_bytes] | max' "$work/status")
    between_nodes rate $((bytes * 8 / 15000))
    bitten="$((bytes >> 20)) MiB of history"
    for ((node = 1; node <= nodes; node++)); do
        await_status can_lose_voter || return 1
        wipe_voter "$node"
        replace_voter "$node"
    done
    end_faults
    check_history "$revision" "$nodes"
}
