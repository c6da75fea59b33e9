# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# Nemeses that change the members. In the end of each, all nodes are voters again. See nemeses.sh.

# has_roles NODE ROLES: as another node says. A name is there twice while it is replaced, and not at all if removed.
has_roles() {
    local roles
    roles=$(get "${http[$1 % nodes + 1]}" /cluster/members |
        jq -er --arg name "n$1" '[.members[] | select(.name == $name) | .role] | sort | join(" ")' 2>/dev/null) &&
        [ "${roles/leader/voter}" = "$2" ]
}

# ask_for CHANGE NODE: once, at another node
ask_for() {
    local at=$(($2 % nodes + 1))
    case $1 in
    add) succeeds "$at" POST /cluster/members "{\"name\":\"n$2\"}" ;;
    remove) succeeds "$at" DELETE "/cluster/members/n$2" ;;
    replace) succeeds "$at" POST /cluster/replace "{\"old\":\"n$2\"}" ;;
    *) succeeds "$at" POST "/cluster/members/n$2/$1" ;;
    esac
}

is_changed_or_ask() { # is_changed_or_ask CHANGE NODE ROLES
    ! has_roles "$2" "$3" || return 0
    ask_for "$1" "$2"
    return 1
}

# change CHANGE NODE: asks until it is so, because an answer may be lost.
change() {
    case $1 in
    demote) wait_for 60 is_changed_or_ask "$@" learner ;;
    remove) wait_for 60 is_changed_or_ask "$@" '' && ends_in_order "$2" ;;
    *) wait_for 60 is_changed_or_ask "$@" voter && wait_for 60 is_let_in "$@" ;;
    esac
}

# A new leader may not have heard yet that the node asks to join, and shows the voter that it is to replace.
is_let_in() {
    ! { is_ready "$2" && has_roles "$2" voter; } || return 0
    ask_for "$@"
    return 1
}

ends_in_order() {
    wait_for 60 has_ended "$1" && reap "$1"
}

empty_disk() {
    [ -z "${pids[$1]}" ] || node_kill "$1"
    find "$work/disk$1/data" -mindepth 1 -delete
    sync -f "$work/disk$1/data" # A power cut must not bring the files back.
}

# start_empty NODE ROLES
start_empty() {
    empty_disk "$1"
    node_start "$1"
    wait_for 60 has_roles "$@"
}

nemesis_empty_disk() { # a node comes back with an empty disk: it makes no majority until it has replaced itself
    local node away first
    node=$(leader)
    bitten="n$node does not ask to join"
    start_empty "$node" 'joining voter' || return 1
    read -r -a away <<<"$(others "$node")"
    first=${away[0]}
    away=("${away[@]:nodes / 2}") # the rest would be a majority with it
    kill_at_once "${away[@]}"
    hold_fault
    bitten="n$node was part of a majority"
    ! succeeds "$first" PUT /kv/minority x && ! is_ready "$node" || return 1
    bitten="n$node is not replaced"
    restart "${away[@]}" && change replace "$node" || return 1
    bitten="n$node waited, and replaced itself"
}

nemesis_replace_all() { # one node after another loses its disk and replaces itself; the last is removed, and joins anew
    local node revision
    await_status is_healthy && revision=$(oldest_revision) || return 1
    for ((node = 1; node < nodes; node++)); do
        add_bite "n$node"
        start_empty "$node" 'joining voter' && change replace "$node" && await_status can_lose_voter || return 1
    done
    add_bite "n$node"
    change remove "$node" && start_empty "$node" joining && change add "$node" && check_history "$revision" "$node"
}

nemesis_remove_leader() { # the leader becomes a learner and a voter again; the next one is removed, and joins anew
    local node
    node=$(leader)
    change demote "$node" && wait_for 60 other_leads "$node" && change promote "$node" || return 1
    add_bite "n$node was a learner"
    node=$(leader)
    change remove "$node" || return 1
    add_bite "n$node ended by itself"
    start_empty "$node" joining && change add "$node"
}

# strike FAULT NODE: for a while
strike() {
    local other=$(($2 % nodes + 1))
    case $1 in
    kill) node_kill "$2" ;;
    pause) kill -STOP "${pids[$2]}" ;;
    split) cut_off "$2" "$(others "$2")" && cut_off "$(others "$2")" "$2" ;;
    one_way) cut_off "$(others "$2")" "$2" ;;
    bridge) cut_off "$2" "$other" && cut_off "$other" "$2" ;;
    esac
    nap "$hold"
    tell_switch heal
    case $1 in
    kill) node_start "$2" ;;
    pause) kill -CONT "${pids[$2]}" ;;
    esac
}

# change_under FAULT CHANGE NODE: the network is slow, so that the fault meets the leader in the middle of it.
change_under() {
    local lead asker
    lead=$(leader)
    add_bite "$2 n$3 with $1 of n$lead"
    between_nodes delay 60
    ask_for "$2" "$3" &
    asker=$!
    nap "0.$(($(draw) % 20 + 10))"
    strike "$1" "$lead"
    wait "$asker"
    change "$2" "$3"
}

nemesis_broken_changes() { # each kind of change of members, while the leader is killed, stands still or is cut off
    local node with
    mapfile -t with < <(shuffle_words kill pause split one_way bridge)
    node=$(follower)
    change_under "${with[0]}" demote "$node" && change_under "${with[1]}" promote "$node" || return 1
    node=$(follower)
    change_under "${with[2]}" remove "$node" && start_empty "$node" joining &&
        change_under "${with[3]}" add "$node" && wait_for 60 all_ready || return 1
    node=$(follower)
    start_empty "$node" 'joining voter' && change_under "${with[4]}" replace "$node"
}

keep_changing() {
    while [ -e "$work/changing" ]; do
        ! ask_for demote "$1" || echo >>"$work/changes"
        nap "0.$(($(draw) % 3))"
        ! ask_for promote "$1" || echo >>"$work/changes"
        nap "0.$(($(draw) % 5))"
    done
}

nemesis_racing_changes() { # all nodes are demoted and promoted at once, again and again, while leaders fail
    local i askers=()
    : >"$work/changes"
    : >"$work/changing"
    for ((i = 1; i <= nodes; i++)); do
        keep_changing "$i" &
        askers+=($!)
    done
    for i in $(shuffle_words kill pause split one_way bridge); do
        nap 1
        strike "$i" "$(leader)"
    done
    rm "$work/changing"
    wait "${askers[@]}"
    bitten="$(wc -l <"$work/changes") requests were carried out"
    for ((i = 1; i <= nodes; i++)); do wait_for 60 ask_for promote "$i" || return 1; done
    [ "${bitten%% *}" -gt "$nodes" ]
}
