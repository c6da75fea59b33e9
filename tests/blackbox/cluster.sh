# shellcheck shell=bash disable=SC2034,SC2154
# A cluster whose nodes have a network namespace each, behind a switch that can do harm. Sourced by run.
#
# Node N has the address 198.18.0.N; the clients, and this shell, have 198.18.0.100. Where the machine allows it,
# each node has a file system of its own, whose power can be cut: see disks.sh.

faults=$work/faults # what the disk of node N does: $faults/N, see tests/integration/harness/bad_disk.c
has_bad_disk=0 # 1: the disks can be spoilt
has_grpc=0     # 1: the nodes serve etcd's API, and some clients use it

# run_in NODE COMMAND...: in its network, in place of this shell or behind &.
run_in() {
    local node=$1
    shift
    exec nsenter --net="/run/netns/n$node" "$@"
}

# station NAME NUMBER ADDRESS: an interface "lan" in the namespace, and the switch's end of its cable.
station() {
    ip link add "lan$2" type veth peer name "port$2" netns switch || return 1
    if [ -n "$1" ]; then
        ip netns add "$1" || return 1
        ip link set "lan$2" netns "$1" || return 1
        set -- "/run/netns/$1" "$2" "$3"
    else
        set -- /proc/self/ns/net "$2" "$3"
    fi
    # shellcheck disable=SC2016
    nsenter --net="$1" bash -eu -c '
        [ ! -w /proc/sys/net/ipv6/conf/all/disable_ipv6 ] || echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6
        ip link set lo up
        ip link set "lan$1" address "02:00:00:00:00:0$1"
        ip address add "$2/24" dev "lan$1"
        "$3" checksums "lan$1"
        ip link set "lan$1" up' station "$2" "$3" "$programs/fault" 2>>"$work/network.log" &&
        nsenter --net=/run/netns/switch ip link set "port$2" arp off up
}

network_up() {
    local i ports='port0'
    ip netns add switch || return 1
    station '' 0 198.18.0.100 || return 1
    for ((i = 1; i <= nodes; i++)); do
        station "n$i" "$i" "198.18.0.$i" || return 1
        ports="$ports port$i"
    done
    mkfifo "$work/to_switch" "$work/from_switch"
    # shellcheck disable=SC2086
    nsenter --net=/run/netns/switch "$programs/switch" $ports <"$work/to_switch" >"$work/from_switch" 2>"$work/switch.log" &
    lib_tests_pids+=($!)
    exec {to_switch}>"$work/to_switch" {from_switch}<"$work/from_switch"
    read -r -t 60 -u "$from_switch" answer && [ "$answer" = ready ]
}

# tell_switch COMMAND...: what it answers is left in $answer.
tell_switch() {
    echo "$*" >&"$to_switch"
    answer='what?'
    read -r -t 60 -u "$from_switch" answer
    [ "$answer" != 'what?' ] || give_up "the switch does not take: $*"
}

# between_nodes FAULT NUMBER: in each direction
between_nodes() {
    local i j
    for ((i = 1; i <= nodes; i++)); do
        for ((j = 1; j <= nodes; j++)); do
            [ "$i" = "$j" ] || tell_switch set "$i" "$j" "$1" "$2"
        done
    done
}

# cut FROM TO: lists of nodes; nothing gets from one of the first to one of the others.
cut_off() {
    local i j
    for i in $1; do
        for j in $2; do
            [ "$i" = "$j" ] || tell_switch set "$i" "$j" loss 100
        done
    done
}

others() { # others NODE...
    local i
    for ((i = 1; i <= nodes; i++)); do [[ " $* " == *" $i "* ]] || echo "$i"; done | tr '\n' ' '
}

# Faults must meet flushes, compactions and reads of files. Without compression a value can be found in its file.
rocksdb_section=('[storage "rocksdb"]' 'write_buffer = 64K' 'cache_size = 64K' 'open_files = 20' 'compression = none')

# cluster_up NODES STORAGE...: node N has the Nth of these storages.
cluster_up() {
    local i
    nodes=$1
    shift
    disks_up
    # Faults last a few seconds, and must cause elections.
    election_timeout='' cluster_new "$nodes" memory '[peer]' 'insecure = yes' '[wal]' 'segment_size = 1MiB' '[cluster]' 'value_max = 64KiB' '[snapshot]' \
        'log_size = 1MiB' 'keep_size = 0' 'catch_up_size = 1MiB' '[log]' 'slow_request = 1s' \
        '[history]' 'max_size = 256KiB' 'disk_size = 256MiB' '[access]' 'mode = off'
    for ((i = 1; i <= nodes; i++)); do
        sed -i "s|^plugin = memory|plugin = ${*:(i - 1) % $# + 1:1}|; s|^data_dir = .*|data_dir = $work/disk$i/data|" "$work/n$i.conf"
        ! grep -q '^plugin = rocksdb$' "$work/n$i.conf" || printf '%s\n' "${rocksdb_section[@]}" >>"$work/n$i.conf"
    done
    for ((i = 1; i <= nodes; i++)); do
        sed -i "s/${http[i]}/198.18.0.$i:8500/; s/${peer[i]}/198.18.0.$i:8300/" "$work"/n?.conf
        http[i]=198.18.0.$i:8500
        etcd[i]=198.18.0.$i:2379
        [ "$has_grpc" = 0 ] || printf '[etcd]\nlisten = %s\n' "${etcd[i]}" >>"$work/n$i.conf"
    done
    network_up || give_up "no network of our own: $(tail -n 3 "$work"/network.log "$work"/switch.log 2>&1)"
    for ((i = 1; i <= nodes; i++)); do node_start "$i"; done
}

# In place of that of lib.sh.
node_start() {
    local preload=()
    lib_release "$1"
    [ "$has_bad_disk" = 0 ] || preload=(env LD_PRELOAD="$work/bad_disk.so" BAD_DISK="$faults/$1")
    run_in "$1" "${start_with[@]}" "${preload[@]}" "$DKVD" --config "$work/n$1.conf" \
        >>"${stderr_of[$1]:-$work/n$1.log}" 2>&1 </dev/null &
    pids[$1]=$!
}
stderr_of=()
start_with=() # a command that starts it

# reap NODE: waits for its exit, and returns the code, which the caller must judge.
reap() {
    local pid=${pids[$1]}
    pids[$1]=
    wait "$pid" 2>/dev/null
}

# Unlike that of lib.sh, it accepts the exit codes that a nemesis has put into $expected_exits.
node_kill() {
    [ -n "${pids[$1]}" ] || return 0
    ! lib_is_child "${pids[$1]}" || kill -9 "${pids[$1]}" 2>/dev/null
    reap "$1"
    lib_check_exit "$work/n$1.log" $? 137 "${expected_exits[@]}"
}
expected_exits=()

told() { # told NODE EVENT: how often its log has it
    grep -c "event=$2" "$work/n$1.log"
}

told_more() { # told_more NODE EVENT COUNT
    [ "$(told "$1" "$2")" -gt "$3" ]
}

has_ended() {
    ! kill -0 "${pids[$1]}" 2>/dev/null
}

# While a lease or a receipt lives, each second brings a TICK entry, so the nodes may never be seen at one index.
# A TICK leaves the digest as it is. So it suffices that each node has applied all that any had, with one digest.
states_converge() {
    local i index highest=0
    for ((i = 1; i <= nodes; i++)); do
        index=$(wait_for 60 field applied_index "$i") || return 1
        highest=$((index > highest ? index : highest))
    done
    # Receipts expire for another five minutes, faster than a busy machine asks all nodes.
    ! wait_for 420 digests_agree_from "$highest" || return 0
    for ((i = 1; i <= nodes; i++)); do note "n$i: $(state_of "$i")"; done
    return 1
}

digests_agree_from() { # digests_agree_from INDEX
    local i index digest first=
    for ((i = 1; i <= nodes; i++)); do
        read -r index digest < <(state_of "$i") && [ -n "$digest" ] && [ "$index" -ge "$1" ] &&
            [ "$digest" = "${first:=$digest}" ] || return 1
    done
}
