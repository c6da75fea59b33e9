# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# Nemeses that slow disks and lines, and demand progress while that lasts. See nemeses.sh.

# With TEST_FULL, an election and a write and a read through each node may take this many seconds.
progress_max=45

draw_between() { # draw_between LOW HIGH
    echo $(($1 + $(draw) % ($2 - $1 + 1)))
}

draw_sync_times() { # draw_sync_times LOW HIGH: in ms
    local i ms
    for ((i = 1; i <= nodes; i++)); do
        ms=$(draw_between "$1" "$2")
        spoil_disk "$i" slow "$ms"
        add_bite "n$i syncs in $ms ms"
    done
}

draw_lines() {
    local i j ms kbit
    for ((i = 1; i <= nodes; i++)); do
        ms=$(draw_between 75 250) kbit=$(draw_between 1000 4000)
        for j in $(others "$i"); do
            tell_switch set "$i" "$j" delay "$ms"
            tell_switch set "$i" "$j" rate "$kbit"
        done
        add_bite "n$i sends $kbit kbit/s with a delay of $ms ms"
    done
}

serves() {
    succeeds "$1" PUT /kv/progress x && succeeds "$1" GET /kv/progress
}

makes_progress() { # makes_progress NODE...
    local i began=$SECONDS
    for i in "$@"; do
        wait_for 60 serves "$i" && continue
        add_bite "n$i does not serve"
        return 1
    done
    add_bite "$# nodes served within $((SECONDS - began)) s"
    [ -z "${TEST_FULL:-}" ] || [ $((SECONDS - began)) -le "$progress_max" ]
}

# shellcheck disable=SC2046
outlasts_its_leader() {
    local node
    hold_fault
    makes_progress $(seq "$nodes") && node=$(leader) || return 1
    node_kill "$node"
    makes_progress $(others "$node") && hold_fault 0 && node_start "$node"
}

nemesis_slow_disks() { # all syncs take 0.3 to 1.2 s: the nodes must serve meanwhile, also after the leader is killed
    needs_bad_disk || return 2
    draw_sync_times 300 1200
    outlasts_its_leader && was_hit 1
}

nemesis_slow_lines() { # the same with round trips of 150 to 500 ms, at 1 to 4 Mbit/s
    draw_lines
    outlasts_its_leader
}

nemesis_slow_everything() { # the same with such lines, 2% loss, and syncs of 100 to 500 ms
    needs_bad_disk || return 2
    draw_sync_times 100 500
    draw_lines
    between_nodes loss 2
    outlasts_its_leader && was_hit 1
}

nemesis_firewall() { # a firewall forgets the connections between the nodes: they must make new ones, and serve
    between_nodes forget 1
    # shellcheck disable=SC2046
    makes_progress $(seq "$nodes") && count_frames lost
}
