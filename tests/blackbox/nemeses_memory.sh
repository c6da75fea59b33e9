# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# Nemeses that leave a node too little memory. See nemeses.sh.

nemesis_no_memory() { # allocations of the leader fail now and then: it goes on, or ends and says why
    local node rc=0 before
    needs_bad_disk || return 2
    why="bad_memory.c needs glibc"
    "${CC:-cc}" -shared -fPIC -Wl,-z,defs -o "$work/bad_memory.so" "$(dirname "$0")/bad_memory.c" || return 2
    node=$(follower)
    before=$(grep -ac 'out of memory' "$work/n$node.log")
    node_stop "$node" || return 1
    start_with=(prlimit --core=0 env LD_PRELOAD="$work/bad_memory.so" BAD_MEMORY="$work/no_memory")
    has_bad_disk=0 node_start "$node"
    start_with=()
    make_leader "$node" || return 1
    : >"$work/no_memory"
    wait_for 60 test -s "$work/no_memory" || return 1
    nap "$hold"
    bitten="$(stat -c %s "$work/no_memory") allocations failed"
    rm "$work/no_memory"
    kill -TERM "${pids[node]}" 2>/dev/null
    reap "$node" || rc=$?
    add_bite "n$node ended with $rc"
    [ "$rc" = 0 ] || [ "$rc" = 74 ] || [ "$(grep -ac 'out of memory' "$work/n$node.log")" -gt "$before" ] || return 1
    restart "$node"
}

memory_mib() { # memory_mib NODE FIELD
    awk -v field="$2:" '$1 == field { print int($2 / 1024) }' "/proc/${pids[$1]}/status"
}

# flood NODE: 960 more clients write values of 64 KiB as fast as they can, which is 60 MiB at any time. They are
# on the machine of the node, because the switch would hold them back.
flood() {
    (run_in "$1" "$LOAD" -c 960 --value-size 65536 --keys 10 --warmup 0 -d "$hold" "${http[$1]}") >>"$work/flood.log" 2>&1
}

# lead_with NODE COMMAND...: it is started anew by this command, and leads.
lead_with() {
    local start_with=("${@:2}")
    node_stop "$1" && node_start "$1" && make_leader "$1"
}

# Requests pile up only if the disks are slower than the clients. Each attempt gets a new process, because the
# history window keeps the writes of earlier ones.
sheds_flood() {
    lead_with "$1" env DKV_HTTP_MAX_BYTES_IN_FLIGHT=6MiB || return 1
    slow_all_disks
    flood "$1"
    rm "$faults"/?
    grep -q '^error 429' "$work/flood.log"
}

# The limit is http.max_bytes_in_flight, 16 KiB for each request that waits, and 64 MiB for everything else.
nemesis_overload() { # the leader gets ten times as many bytes as it may hold; its memory must stay within its limit
    local node peak
    needs_bad_disk || return 2
    node=$(follower)
    : >"$work/flood.log"
    wait_for 60 sheds_flood "$node" || return 1
    peak=$(memory_mib "$node" VmHWM)
    bitten="n$node refused $(sed -n 's/^error 429: //p' "$work/flood.log") writes, and had $peak MiB at most"
    node_stop "$node" && restart "$node" && [ "$peak" -le $((6 + 15 + 64)) ]
}

# The new group lies within the one of this process, so that its limits still hold. Version 2 does not allow that
# in a group that has processes, and there it lies beside it.
make_cgroup() {
    local parent
    if parent=$(grep -oP '^\d+:memory:\K.*' /proc/self/cgroup); then
        parent=/sys/fs/cgroup/memory$parent
        cgroup_limit=memory.limit_in_bytes cgroup_swap=memory.swappiness cgroup_events=memory.oom_control
    else
        parent=/sys/fs/cgroup$(dirname "$(sed -n 's/^0:://p' /proc/self/cgroup)")
        cgroup_limit=memory.max cgroup_swap=memory.swap.max cgroup_events=memory.events
    fi
    cgroup=$parent/${work##*/}
    mkdir "$cgroup" && [ -w "$cgroup/$cgroup_limit" ] && (echo 0 >"$cgroup/cgroup.procs") || return 1
    [ ! -e "$cgroup/$cgroup_swap" ] || echo 0 >"$cgroup/$cgroup_swap"
}
cgroup=

remove_cgroup() {
    [ ! -d "$cgroup" ] || wait_for 60 rmdir "$cgroup" 2>/dev/null
}

# squeeze NODE: true if it has ended. Version 1 refuses a limit below what is in use, and then the last one holds.
squeeze() {
    ! has_ended "$1" || return 0
    echo "$(($(memory_mib "$1" RssAnon) + 8))M" 2>/dev/null >"$cgroup/$cgroup_limit"
    flood "$1"
    return 1
}

nemesis_oom_kill() { # the leader has a memory cgroup that is too small for its load, and the kernel kills it
    local node kills before
    needs_bad_disk || return 2
    why="no memory cgroup can be made here"
    make_cgroup 2>/dev/null || return 2
    node=$(follower)
    before=$(count_damage)
    # shellcheck disable=SC2016
    lead_with "$node" sh -c 'echo 0 >"$0" && exec "$@"' "$cgroup/cgroup.procs" && wait_for 60 squeeze "$node" 2>/dev/null
    node_kill "$node"
    kills=$(sed -n 's/^oom_kill //p' "$cgroup/$cgroup_events")
    bitten="n$node had a limit of $(($(<"$cgroup/$cgroup_limit") >> 20)) MiB, kills by the kernel: $kills"
    remove_cgroup && restart "$node" && [ "$kills" -gt 0 ] && has_no_new_damage "$before"
}
