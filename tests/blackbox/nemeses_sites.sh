# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# Nemeses that end or pause a node at a named place in its code. See nemeses.sh, and sites.c.
#
# The names are taken from the source, so no site can be forgotten. What stands before the dot is the area of a
# site, and reach_site knows for each area how to bring a node there.

# Those that --sites allows, in another order each time.
list_sites() {
    grep -rho --include='*.c' 'site_pass("[^"]*' "$lib_srcdir/core" | cut -d'"' -f2 | grep -E "${option[sites]}" | shuffle
}

# start_trapped NODE VARIABLE PASSES: the trap is at $site, at one of so many first passes.
start_trapped() {
    local start_with=(env "$2=$site:$(($(draw) % $3 + 1))")
    [ -z "${pids[$1]}" ] || node_kill "$1"
    DKVD=$programs/dkvd-sites node_start "$1"
}

# is_trapped_or NODE COMMAND: the command gets the node, and brings it nearer to its trap.
is_trapped_or() {
    ! has_ended "$1" && ! is_paused "$1" || return 0
    "$2" "$1"
    return 1
}

# crash NODE PASSES [COMMAND]
crash() {
    start_trapped "$1" DKV_CRASH_AT "$2"
    wait_for 60 is_trapped_or "$1" "${3:-:}"
}

# nudge NODE PATH [BODY]: the node may stand still at any moment, so nobody waits long for its answer.
nudge() {
    curl -s -m 1 -o /dev/null ${3:+--data-binary "$3"} "http://${http[$1]}$2"
}

give_lead() {
    nudge "$1" /cluster/leader "{\"name\":\"n$1\"}"
}

# All clients may have left the node while it was down.
read_as_leader() {
    give_lead "$1" && nudge "$1" /kv/k1
}

read_as_follower() {
    give_lead $(($1 % nodes + 1)) && nudge "$1" /kv/k1
}

move_lead() {
    give_lead "$(any_node)"
}

# lengthen_log NODE: through the next node. Ten values are a third of a segment, and make a snapshot of two chunks.
lengthen_log() {
    [ -e "$work/long_value" ] || random_bytes 40000 >"$work/long_value"
    curl -s -m 60 -X PUT --data-binary "@$work/long_value" "http://${http[$1 % nodes + 1]}/kv/long[1-10]" >/dev/null
}

is_log_cut_or_write() { # is_log_cut_or_write NODE INDEX: on all other nodes
    local i
    for i in $(others "$1"); do
        ! log_begins_after "$i" "$2" || continue
        lengthen_log "$1"
        return 1
    done
}

# outrun NODE: it is away, and the others go on until it needs a snapshot.
outrun() {
    local index
    index=$(field applied_index $(($1 % nodes + 1))) &&
        wait_for 60 is_log_cut_or_write "$1" $((index + 2 * option[clients]))
}

start_again() {
    is_ready "$1" && succeeds "$1" PUT /kv/short x && start_trapped "$1" DKV_CRASH_AT 1
}

# A start copies the last segment only if little was written since the start before. So the clients wait.
crash_at_start() {
    local rc=0
    signal_clients STOP
    crash "$1" 1 start_again || rc=1
    signal_clients CONT
    return "$rc"
}

ask_to_replace() {
    ! has_roles "$1" 'joining voter' || ask_for replace "$1"
}

replace_next() {
    give_lead "$1"
    ask_for replace $(($1 % nodes + 1))
}

# Only a replacement changes two voters at once, and needs a joint configuration.
crash_in_replacement() {
    start_trapped "$1" DKV_CRASH_AT 1
    wait_for 60 is_ready "$1" && start_empty $(($1 % nodes + 1)) 'joining voter' &&
        wait_for 60 is_trapped_or "$1" replace_next
}

# The others may have cut the entry off their logs meanwhile. Then a snapshot repairs it, and it is tried again.
damage_again() {
    local file at
    is_ready "$1" && kill_with_targets "$1" || return 1
    if [[ $site = repair.* ]]; then flip_entry "$1"; else shorten_segment; fi
    start_trapped "$1" DKV_CRASH_AT 1
    wait_for 60 is_ready_or_ended "$1"
}

outrun_again() {
    is_ready "$1" && node_kill "$1" && outrun "$1" && start_trapped "$1" DKV_CRASH_AT 1 &&
        wait_for 60 is_ready_or_ended "$1"
}

demote_and_promote_next() {
    local other=$(($1 % nodes + 1))
    give_lead "$1"
    ! is_ready "$1" || { ask_for demote "$other" && ask_for promote "$other"; }
}

# reach_site NODE: it ends at $site.
reach_site() {
    case ${site%.*} in
    log | apply) crash "$1" 40 "$(shuffle_words give_lead : | head -n 1)" ;;
    leader) crash "$1" 10 read_as_leader ;;
    follower) crash "$1" 5 read_as_follower ;;
    election) crash "$1" 1 give_lead ;;
    vote) crash "$1" 8 move_lead ;;
    segment | spare | compact | snapshot) crash "$1" 2 lengthen_log ;;
    receive | install) wait_for 60 is_trapped_or "$1" outrun_again ;;
    start) crash_at_start "$1" ;;
    repair | loss) wait_for 60 is_trapped_or "$1" damage_again ;;
    members) crash "$1" 2 demote_and_promote_next ;;
    create) empty_disk "$1" && crash "$1" 1 ask_to_replace ;;
    identity) empty_disk "$1" && crash "$1" 3 ask_to_replace ;;
    joint) crash_in_replacement "$1" ;;
    *) return 1 ;;
    esac
}

# come_back NODE: after its crash at $site. Every second time the power goes too.
come_back() {
    local next=$(($1 % nodes + 1))
    if (($(draw) % 2 == 0)) && needs_disks; then
        disk_off "$1" && disk_on "$1" || return 1
    fi
    node_start "$1"
    case ${site%.*} in
    members) wait_for 60 ask_for promote "$next" && change promote "$next" || return 1 ;;
    joint) change replace "$next" || return 1 ;;
    create | identity) change replace "$1" || return 1 ;;
    esac
    await_status is_healthy
}

crash_at_site() {
    # A node may reach its site just before it is killed for another attempt.
    local node before rc=0 expected_exits=(99)
    node=$(any_node)
    # Other storages make snapshots only for nodes that need one.
    [[ $site != snapshot.* ]] || node=$(node_with 'memory|trie')
    before=$(count_damage)
    bitten="n$node does not reach $site"
    reach_site "$node" || return 1
    reap "$node" || rc=$?
    bitten="n$node ended with $rc, and not at $site"
    [ "$rc" = 99 ] || return 1
    echo "$site" >>"$work/sites"
    bitten="n$node ended at $site, and is not well again"
    come_back "$node" || return 1
    [[ $site = repair.* || $site = loss.* ]] || has_no_new_damage "$before"
}

nemesis_crash_sites() { # a node ends at each named site of the code, one after another, and is started again
    local site count=0
    why="no node has its content in memory"
    node_with 'memory|trie' >/dev/null || return 2
    for site in $(list_sites); do
        crash_at_site || return 1
        count=$((count + 1))
    done
    bitten="$count sites"
    [ "$count" -gt 0 ]
}

# pause_at SITE COMMAND: until the others have a leader, and have overwritten what the node is about to answer.
pause_at() {
    local site=$1 node rc=0
    node=$(follower)
    start_trapped "$node" DKV_PAUSE_AT 10
    wait_for 60 is_trapped_or "$node" "$2" && is_paused "$node" || return 1
    cut_off "$(others "$node")" "$node" # It must not hear of the new leader first.
    wait_for 60 other_leads "$node" && wait_for_writes $((node % nodes + 1)) || rc=1
    kill -CONT "${pids[node]}"
    nap 0.5
    tell_switch heal
    add_bite "n$node at $site"
    return "$rc"
}

nemesis_paused_read() { # the leader, then a follower, stands still between the grant of a read and its answer
    pause_at leader.read_granted read_as_leader && pause_at follower.read_granted read_as_follower
}

nemesis_two_snapshots() { # a follower stands still while it installs a snapshot, until it needs the next one
    local site=install.log_reset node before
    node=$(follower)
    node_kill "$node" && outrun "$node" || return 1
    before=$(told "$node" snapshot.installed)
    start_trapped "$node" DKV_PAUSE_AT 1
    wait_for 60 is_paused "$node" || return 1
    # What the leader has sent meanwhile waits in the network, and may close the first gap.
    outrun "$node" && outrun "$node"
    kill -CONT "${pids[node]}"
    wait_for 60 told_more "$node" snapshot.installed $((before + 1)) || return 1
    bitten="n$node installed $(($(told "$node" snapshot.installed) - before)) snapshots"
}

note_sites() {
    [ ! -e "$work/sites" ] || sort "$work/sites" | uniq -c | awk '{ print "# crashes at " $2 ": " $1 }'
}
