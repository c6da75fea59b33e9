# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# What is done to a cluster while clients work on it. Sourced by run.
#
# nemesis_NAME does one thing, and undoes it. It leaves in $bitten what shows that it had an effect, and returns
# 0; 1 if it had none, which voids the run; 2 if it cannot be done on this machine, for the reason in $why.
# `run --list` shows the text behind the #.
# More of them are in the files nemeses_*.sh.

# hold: how long a fault lasts, in seconds
: "${hold:=3}"

add_bite() {
    bitten="${bitten:+$bitten, }$1"
}

# draw: the next number that follows from the seed. The state is in a file, because subshells draw too.
draw() {
    local sum
    echo "$TEST_SEED" >>"$work/draws"
    sum=$(sha256sum <"$work/draws")
    echo $((16#${sum:0:7}))
}

shuffle() {
    sort | awk -v seed="$(draw)" 'BEGIN { srand(seed) } { printf "%.9f %s\n", rand(), $0 }' | sort | cut -d ' ' -f 2-
}

shuffle_words() {
    printf '%s\n' "$@" | shuffle
}

follower() {
    echo $(($(leader) % nodes + 1))
}

succeeds() { # succeeds NODE METHOD PATH [BODY]
    curl -sf -m 60 -o /dev/null -X "$2" ${4:+--data-binary "$4"} "http://${http[$1]}$3"
}

make_leader() {
    wait_for 60 is_ready "$1" && wait_for 60 succeeds "$1" POST /cluster/leader "{\"name\":\"n$1\"}"
}

restart() { # restart NODE...: and wait until they serve
    local i
    for i in "$@"; do node_start "$i"; done
    for i in "$@"; do wait_for 60 is_ready "$i" || return 1; done
}

kill_at_once() { # kill_at_once NODE...
    local i some=()
    for i in "$@"; do some+=("${pids[i]}"); done
    kill -9 "${some[@]}" 2>/dev/null # one may have ended by itself
    for i in "$@"; do node_kill "$i"; done
}

# count_frames NAME: of those that the switch has passed, lost, ... since the last time
count_frames() {
    local passed lost twice late damaged reset delayed
    tell_switch count
    # shellcheck disable=SC2162
    read passed lost twice late damaged reset delayed <<<"$answer"
    bitten="${!1} frames $1"
    [ "${!1}" -gt 0 ]
}

# hold_network NAME: keeps the faults of the network for a while, and ends them.
hold_network() {
    local rc=0
    hold_fault
    wait_for 60 count_frames "$1" || rc=1
    sometimes_lose_voter
    tell_switch heal
    tell_switch count
    return "$rc"
}

nemesis_kill() { # a node is killed and started again, first the leader, then one that follows
    local first second
    first=$(leader)
    second=$((first % nodes + 1))
    node_kill "$first"
    hold_fault 1
    restart "$first" || return 1
    node_kill "$second"
    restart "$second"
    bitten="n$first, n$second"
}

nemesis_kill_all() { # all nodes are killed at once
    # shellcheck disable=SC2046
    kill_at_once $(seq "$nodes")
    # shellcheck disable=SC2046
    restart $(seq "$nodes")
    bitten="$nodes nodes"
}

has_applied() { # has_applied NODE INDEX
    look "$1" /node && find_in_look applied_index && [ "$found" -ge "$2" ]
}

# wait_for_writes NODE: until it has applied more writes than all clients can have under way.
wait_for_writes() {
    local index
    index=$(field applied_index "$1") && wait_for 60 has_applied "$1" $((index + 2 * option[clients]))
}

# A crash may tear the end of a log, and nothing else. Clients would not notice more, because it is repaired.
count_damage() {
    local events='wal\.(damaged|cut|vote_lost)|(snapshot|storage)\.damaged|storage\.lacks_content|digest\.differs'
    echo $(($(cat "$work"/n?.log | grep -acE "event=($events)") - failed_reads))
}
failed_reads=0 # of nodes that ran for a moment after their disk was off

has_no_new_damage() { # has_no_new_damage COUNT
    [ "$(count_damage)" != "$1" ] || return 0
    add_bite "a node has found damage"
    return 1
}

# cut_power NODE...: what they had not synced is lost.
cut_power() {
    # A node may notice that its disk is gone before it is killed.
    local i damage expected_exits=("${expected_exits[@]}" 74)
    damage=$(count_damage)
    for i in "$@"; do disk_off "$i" || return 1; done
    kill_at_once "$@"
    failed_reads=$((failed_reads + $(count_damage) - damage))
    rm -f "$faults"/?
    for i in "$@"; do disk_on "$i" || return 1; done
    bitten="${bitten:+$bitten, then }${*/#/n}"
    restart "$@"
}

nemesis_power_cut() { # the leader's machine loses its power, then those of all nodes at once while they sync
    local before
    needs_disks || return 2
    before=$(count_damage)
    wait_for_writes "$(leader)" && cut_power "$(leader)" || return 1
    # What is acknowledged too early is lost for sure if syncs take long. But then the cut hardly ever meets a
    # real write, so every second round goes without.
    if ((round % 2 == 1)) && needs_bad_disk; then slow_all_disks; fi
    # shellcheck disable=SC2046
    wait_for_writes "$(leader)" && cut_power $(seq "$nodes") && has_no_new_damage "$before"
}

needs_bad_disk() {
    why="a sanitizer has its own functions for files and memory"
    [ "$has_bad_disk" = 1 ]
}

needs_disks() {
    why="no loop devices with $file_system here"
    [ "$has_disks" = "$nodes" ]
}

# spoil_disk NODE FAULT...: from now on; see tests/integration/harness/bad_disk.c
spoil_disk() {
    rm -f "$faults/$1.hits"
    echo "${*:2}" >"$faults/$1.new"
    mv "$faults/$1.new" "$faults/$1"
}

slow_all_disks() {
    local i
    for ((i = 1; i <= nodes; i++)); do spoil_disk "$i" slow 100; done
}

was_hit() {
    [ -s "$faults/$1.hits" ]
}

# end_by_itself NODE FAULT...: a node that cannot write must end, and not go on.
end_by_itself() {
    local rc=0 node=$1
    spoil_disk "$@"
    wait_for 30 has_ended "$node" || return 1
    reap "$node" || rc=$?
    rm "$faults/$node"
    add_bite "n$node ended with $rc"
    [ "$rc" = 74 ] && restart "$node"
}

nemesis_bad_disk() { # syncs, then writes, fail with an error: the leader, then another, must end with 74
    local first
    needs_bad_disk || return 2
    first=$(leader)
    end_by_itself "$first" sync 5 && end_by_itself $((first % nodes + 1)) write 30
}

nemesis_bad_writes() { # writes of the leader are interrupted, and it goes on; then they fail, and it must end with 74
    local node
    needs_bad_disk || return 2
    node=$(leader)
    spoil_disk "$node" interrupt 0
    hold_fault
    wait_for 30 was_hit "$node" && ! has_ended "$node" || return 1
    bitten="$(stat -c %s "$faults/$node.hits") writes were interrupted"
    end_by_itself "$node" write 5
}

nemesis_quota() { # the leader may make no more files: that is a full disk, and no reason to end
    local node
    needs_bad_disk || return 2
    node=$(leader)
    spoil_disk "$node" create 122
    wait_for 60 was_hit "$node" || return 1
    hold_fault
    bitten="$(stat -c %s "$faults/$node.hits") files of n$node were refused"
}

nemesis_unreadable_disk() { # a node starts on a disk that cannot be read: it must not serve from it
    local node rc=0
    needs_bad_disk || return 2
    node=$(follower)
    node_kill "$node"
    spoil_disk "$node" read 5
    node_start "$node"
    wait_for 60 is_ready_or_ended "$node"
    bitten="n$node serves"
    has_ended "$node" || return 1
    reap "$node" || rc=$?
    bitten="n$node ended with $rc"
    rm "$faults/$node"
    restart "$node" && was_hit "$node" && [ "$rc" != 0 ]
}

nemesis_slow_disk() { # the leader's writes stop half way, its syncs take 300 ms; then those of a follower take 2 s
    local node
    needs_bad_disk || return 2
    node=$(leader)
    spoil_disk "$node" short 0
    wait_for 30 was_hit "$node" || return 1
    spoil_disk "$node" slow 300
    hold_fault
    wait_for 30 was_hit "$node" || return 1
    rm "$faults/$node"
    bitten="$(stat -c %s "$faults/$node.hits") syncs of n$node"
    node=$(follower)
    spoil_disk "$node" slow 2000
    wait_for 30 was_hit "$node" || return 1
    hold_fault
    add_bite "$(stat -c %s "$faults/$node.hits") of n$node"
}

nemesis_hanging_disk() { # the leader's disk does not answer any more; another must take over
    local node
    needs_bad_disk || return 2
    node=$(leader)
    spoil_disk "$node" slow 1000000
    wait_for 30 was_hit "$node" && wait_for 30 other_leads "$node"
    bitten="n$node, $?"
    hold_fault 0
    node_kill "$node"
    rm "$faults/$node"
    restart "$node" && [ "$bitten" = "n$node, 0" ]
}

other_leads() { # other_leads NODE
    local i
    for i in $(others "$1"); do
        ! { look "$i" /node && find_in_look role && [ "$found" = leader ]; } || return 0
    done
    return 1
}

needs_fillable_disks() {
    needs_disks || return 1
    why="btrfs needs free space even to overwrite, so a node may end (docs/reference/recovery.md)"
    [ "$file_system" != btrfs ]
}

nemesis_full_disk() { # the disk of the leader, then that of most nodes, is full for a while
    local node other growth=0 rc=0
    needs_fillable_disks || return 2
    node=$(leader)
    other=$((node % nodes + 1))
    random_bytes 60000 >"$work/filler"
    bitten="n$node or n$other does not say so"
    wait_for 60 lacks_room "$node" && wait_for 60 lacks_room "$other" && hold_fault || rc=1
    rm -f "$work/disk$node/fill" "$work/disk$other/fill"
    wait_for 60 succeeds "$node" DELETE '/kv/?prefix=growth/' || rc=1
    [ "$rc" = 0 ] && bitten="n$node and n$other said so"
}

# Fills the disk each time, because a node makes space by removing its history. The data grows too, because a node
# that only overwrites can reuse its files for ever.
lacks_room() {
    fill_disk "$1"
    curl -s -m 1 -o /dev/null -X PUT --data-binary "@$work/filler" "http://${http[$1]}/kv/growth/$((growth++))"
    look "$1" /readyz/disk_writable && [ "$look_status" = 503 ]
}

fill_disk() {
    local free
    mountpoint -q "$work/disk$1" || give_up "the disk of n$1 is a file system of its own"
    until free=$(df --output=avail -k "$work/disk$1" | tail -n 1) && [ "$free" -lt 8 ]; do
        fallocate -o "$(stat -c %s "$work/disk$1/fill" 2>/dev/null || echo 0)" -l "${free// /}KiB" "$work/disk$1/fill" 2>/dev/null ||
            head -c "$((free / 2 + 4))K" /dev/zero >>"$work/disk$1/fill" 2>/dev/null || break
    done
}

is_paused() {
    local state=''
    read -r _ _ state _ 2>/dev/null <"/proc/${pids[$1]}/stat"
    [ "$state" = T ]
}

nemesis_pause() { # the leader, then all nodes, stand still for a while
    local node i
    node=$(leader)
    kill -STOP "${pids[$node]}"
    hold_fault
    wait_for 60 is_paused "$node"
    bitten="n$node $(awk '{ print $3 }' "/proc/${pids[$node]}/stat")"
    kill -CONT "${pids[$node]}"
    nap 1
    for ((i = 1; i <= nodes; i++)); do kill -STOP "${pids[i]}"; done
    nap 1
    for ((i = 1; i <= nodes; i++)); do kill -CONT "${pids[i]}"; done
    [[ $bitten == *" T" ]]
}

nemesis_long_pause() { # a follower, then the leader, stands still ten times as long: longer than any request lives
    local who node
    for who in follower leader; do
        node=$("$who")
        kill -STOP "${pids[node]}"
        wait_for 60 is_paused "$node" || return 1
        for _ in {1..10}; do nap "$hold"; done
        kill -CONT "${pids[node]}"
        add_bite "n$node"
        wait_for 60 all_ready || return 1
    done
}

edit_and_restart_each() { # edit_and_restart_each SED-SCRIPT
    local i
    for ((i = 1; i <= nodes; i++)); do
        sed -i "$1" "$work/n$i.conf"
        node_stop "$i" && restart "$i" || return 1
    done
}

nemesis_freeze() { # a follower stands still for longer than cluster.idempotency_ttl, with writes in its sockets
    local node other fd key reply
    edit_and_restart_each '/^value_max = /a idempotency_ttl = 20s' || return 1
    other=$(leader) key=freeze-$(draw)
    node=$((other % nodes + 1))
    kill -STOP "${pids[node]}"
    wait_for 60 is_paused "$node" || return 1
    # The clients close their connections, but this one stays, like that of a proxy.
    exec {fd}<>"/dev/tcp/${http[node]/://}"
    printf 'PUT /kv/%s HTTP/1.0\r\nIdempotency-Key: %s\r\nContent-Length: 3\r\n\r\nold' "$key" "$key" >&"$fd"
    wait_for 60 curl -sf -m 60 -X PUT -H "Idempotency-Key: $key" -d old "http://${http[other]}/kv/$key"
    wait_for 60 succeeds "$other" PUT "/kv/$key" new
    nap 35
    kill -CONT "${pids[node]}"
    read -r -t 60 -u "$fd" _ reply _
    exec {fd}>&-
    edit_and_restart_each '/^idempotency_ttl = /d' || return 1
    bitten="n$node answers $reply, and the value is $(curl -sf -m 60 --retry 9 "http://${http[other]}/kv/$key")"
    [[ $bitten == *" new" ]]
}

nemesis_stutter() { # the leader stands still again and again, until another has just taken over
    local i node
    for i in 1 2 3 4 5 6; do
        node=$(leader)
        kill -STOP "${pids[$node]}"
        wait_for 60 other_leads "$node"
        nap "0.$i"
        kill -CONT "${pids[$node]}"
        nap 0.3
    done
    bitten="$i times"
}

nemesis_few_files() { # a node that may open few files gets far more connections than that
    local node fds=() fd i
    node=$(leader)
    node_stop "$node" || return 1
    start_with=(prlimit --nofile=280:280)
    node_start "$node"
    start_with=()
    wait_for 60 is_ready "$node" || return 1
    for ((i = 0; i < 300; i++)); do
        { exec {fd}<>"/dev/tcp/${http[$node]%:*}/8500"; } 2>/dev/null && fds+=("$fd")
    done
    hold_fault
    bitten="${#fds[@]} connections to n$node, $(find "/proc/${pids[$node]}/fd" | wc -l) files open"
    for fd in "${fds[@]}"; do exec {fd}>&-; done
    node_stop "$node" && restart "$node" && [ "${#fds[@]}" -gt 200 ]
}

nemesis_split() { # the network falls into two parts, in every way there is
    local i j sum=0 lost part
    for ((i = 1; i <= nodes; i++)); do
        for ((j = i; j <= (nodes > 3 ? nodes : i); j++)); do
            part=$i
            [ "$i" = "$j" ] || part="$i $j"
            # shellcheck disable=SC2086
            cut_off "$part" "$(others $part)"
            # shellcheck disable=SC2086
            cut_off "$(others $part)" "$part"
            hold_network lost || return 1
            lost=${bitten%% *}
            sum=$((sum + lost))
        done
    done
    bitten="$sum frames lost"
}

nemesis_one_way() { # the leader is not heard any more, then hears nobody
    local node
    node=$(leader)
    cut_off "$node" "$(others "$node")"
    hold_network lost || return 1
    node=$(leader)
    cut_off "$(others "$node")" "$node"
    hold_network lost
}

nemesis_bridge() { # the leader and another do not reach each other; the rest reach both
    local node other
    node=$(leader)
    other=$((node % nodes + 1))
    cut_off "$node" "$other"
    cut_off "$other" "$node"
    hold_network lost
}

nemesis_ring() { # each node reaches its two neighbours only
    local i
    why="a ring needs five nodes"
    [ "$nodes" -gt 4 ] || return 2
    for ((i = 1; i <= nodes; i++)); do
        cut_off "$i" "$(others "$i" $((i % nodes + 1)) $(((i + nodes - 2) % nodes + 1)))"
    done
    hold_network lost
}

nemesis_loss() { # a fifth of what nodes send each other is lost
    between_nodes loss 20
    hold_network lost
}

nemesis_delay() { # messages between nodes take 50 to 150 ms
    between_nodes delay 50
    between_nodes jitter 100
    hold_network delayed
}

nemesis_thin_line() { # each node gets 500 kbit/s from each other
    between_nodes rate 500
    hold_network delayed
}

nemesis_disorder() { # frames overtake each other, and come twice
    between_nodes late 10
    between_nodes twice 10
    hold_network late
}

nemesis_damage() { # bytes between the nodes change places, so that TCP does not notice
    between_nodes damage 3
    hold_network damaged
}

nemesis_reset() { # connections between nodes end for one side, while the other thinks that they are there
    between_nodes reset 3
    hold_network reset
}

nemesis_cut_clients() { # connections of clients end between request and answer; they send conditional writes again
    tell_switch set '*' 0 reset 5
    # The fault also hits the probes, whose failures then say nothing about the nodes.
    judges_status=0 hold_network reset
}

# each_filler METHOD [CURL-OPTION...]: keys that no client uses, so that a snapshot takes a while
each_filler() {
    curl -s -m 60 -o /dev/null -X "$1" "${@:2}" "http://${http[$(leader)]}/kv/filler[1-100]"
}

nemesis_slow_follower() { # a follower is away until the log is cut; its snapshot comes slowly, and is interrupted twice
    local node lead before index other
    random_bytes 40000 >"$work/filler"
    each_filler PUT --data-binary "@$work/filler"
    lead=$(leader)
    node=$((lead % nodes + 1))
    before=$(told "$node" snapshot.receiving)
    cut_off "$node" "$(others "$node")"
    cut_off "$(others "$node")" "$node"
    # The follower may hold every entry so far, and whoever leads later must lack the next one.
    index=$(field last_log_index "$lead")
    bitten="n$node is away, and the log is not cut"
    for other in $(others "$node"); do
        wait_for 60 log_begins_after "$other" $((index + 1)) || return 1
    done
    # The leader has pipelined later entries, which TCP could still deliver on the old connection.
    node_kill "$node"
    node_start "$node"
    tell_switch heal
    tell_switch set '*' "$node" rate 8000
    bitten="n$node gets no snapshot"
    wait_for 60 told_more "$node" snapshot.receiving "$before" || return 1
    nap 1
    node_kill "$node"
    node_start "$node"
    bitten="n$node gets no snapshot after it was killed"
    wait_for 60 told_more "$node" snapshot.receiving $((before + 1)) || return 1
    cut_off "$(others "$node")" "$node"
    nap 1
    tell_switch heal
    wait_for 60 is_ready "$node" || return 1
    each_filler DELETE
    bitten="n$node began $(($(told "$node" snapshot.receiving) - before)) times to receive one"
}

log_begins_after() { # log_begins_after NODE INDEX
    local first
    for first in "$work/n$1/wal/"*.seg; do break; done # names are in the order of the log
    first=${first##*-}
    [ "$first" != '*.seg' ] && [ $((16#${first%.seg})) -gt "$2" ]
}

nemesis_blocked_log() { # nobody reads what a node writes to standard error
    local node reader
    node=$(leader)
    [ -p "$work/stderr" ] || mkfifo "$work/stderr"
    node_stop "$node" || return 1
    cat <"$work/stderr" >>"$work/n$node.log" &
    reader=$!
    lib_tests_pids+=("$reader")
    stderr_of[node]=$work/stderr
    sed -i 's/^slow_request = .*/slow_request = 1ms/' "$work/n$node.conf" # a line for each request
    restart "$node" || return 1
    kill -STOP "$reader"
    wait_for 60 is_clogged
    bitten="the pipe of n$node is full: $?"
    hold_fault
    kill -CONT "$reader"
    node_stop "$node"
    stderr_of[node]=
    sed -i 's/^slow_request = .*/slow_request = 1s/' "$work/n$node.conf"
    restart "$node" && [[ $bitten == *": 0" ]]
}

is_clogged() {
    ! yes '' | head -c 4096 | dd of="$work/stderr" bs=4096 oflag=nonblock status=none 2>/dev/null
}

is_ready_or_ended() {
    is_ready "$1" || has_ended "$1"
}
