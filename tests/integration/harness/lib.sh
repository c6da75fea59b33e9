# shellcheck shell=bash disable=SC2034
# Helpers for tests with real daemons on loopback. Sourced by the scripts beside it.
#
# cluster_new N makes a work folder, picks free ports and writes the configuration of nodes 1..N;
# node_start, node_stop, node_kill work on one of them. Everything is stopped and removed when the
# script ends, however it ends; KEEP_WORK=1 keeps the folder. Nothing sleeps in the hope that
# something has happened: wait_for polls a condition until a deadline.

lib_srcdir=${DKV_SRCDIR:-$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)}
# The build by hand, that of scripts/test, one in the source, one from here, that of scripts/demo.
lib_find_build() {
    local dir
    for dir in "$lib_srcdir/build" "$lib_srcdir"/build-test/{gcc,main} "$lib_srcdir" "$PWD" "$lib_srcdir/build-demo"; do
        [ ! -x "$dir/dkvd" ] || break
        dir=$lib_srcdir/build
    done
    echo "$dir"
}
lib_builddir=${DKV_BUILDDIR:-$(lib_find_build)}
DKVD=${DKVD:-$lib_builddir/dkvd}
DKVCTL=${DKVCTL:-$lib_builddir/dkvctl}
# Debian's modules are installed for this interpreter, whichever is first in the PATH.
PYTHON=${PYTHON:-/usr/bin/python3}
# The developer's own variables and file may name a real cluster.
unset "${!DKVCTL_@}" "${!ETCDCTL_@}"
export DKVCTL_CONFIG=/dev/null
LOAD=${LOAD:-$lib_builddir/tests/bench/load/load}
# make alone leaves each plugin in its folder; make check gathers them in one folder.
lib_find_plugins() {
    local dir=$lib_builddir/tests/plugindir
    [ -z "${DKV_PLUGIN_PATH:-}" ] || return 0
    if [ ! -e "$dir/.stamp" ] && [ -f "$lib_builddir/Makefile" ]; then
        make -s -C "$lib_builddir" tests/plugindir/.stamp >&2 </dev/null ||
            echo "# cannot gather the plugins: make -C $lib_builddir tests/plugindir/.stamp fails" >&2
    fi
    [ ! -d "$dir" ] || export DKV_PLUGIN_PATH=$dir
}
lib_find_plugins
lib_tests=0
lib_failed=0
lib_tests_pids=()
# Never empty, because tests remove files below it, also before it is made.
work=/nonexistent/dkv-test
nodes=0
pids=()
# shellcheck source=tests/integration/harness/daemons_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/daemons_lib.sh"

ok() {
    lib_tests=$((lib_tests + 1))
    echo "ok $lib_tests - $*"
}

not_ok() {
    lib_tests=$((lib_tests + 1))
    lib_failed=$((lib_failed + 1))
    echo "not ok $lib_tests - $*"
}

# check NAME COMMAND...
check() {
    local name=$1
    shift
    if "$@"; then ok "$name"; else not_ok "$name"; fi
}

# check_in_full NAME COMMAND...: for an upper bound on time, which a busy machine can exceed.
check_in_full() {
    [ -z "${TEST_FULL:-}" ] || check "$@"
}

note() {
    echo "# $*"
}

skip_all() {
    echo "1..0 # SKIP $*"
    exit 0
}

# Says what failed, shows the ends of the logs, and ends the script.
give_up() {
    local log
    not_ok "$*"
    for log in "$work"/*.log; do
        [ ! -s "$log" ] || tail -n 15 "$log" | sed "s|^|# $(basename "$log"): |"
    done
    finish
}

finish() {
    lib_end_strictly
    echo "1..$lib_tests"
    exit "$((lib_failed > 0))"
}

lib_shell=$BASHPID
lib_work=
lib_cleanup() {
    local pid folder killed=() rc=0
    # A subshell that ends is not the end of the test.
    [ "$BASHPID" = "$lib_shell" ] || return 0
    # Benchmarks and tests/python.sh do not call finish.
    lib_end_strictly >&2 || rc=1
    for pid in "${pids[@]}" "${lib_tests_pids[@]}" $(jobs -p); do
        lib_is_child "$pid" || continue
        kill -9 "$pid"
        killed+=("$pid")
    done 2>/dev/null
    [ "${#killed[@]}" = 0 ] || wait "${killed[@]}" 2>/dev/null
    # A script with several clusters points $work at a subfolder.
    for folder in "$work" "$lib_work"; do
        [[ ${KEEP_WORK:-0} = 1 || ! -d $folder ]] || rm -rf "$folder"
    done
    [ "$rc" = 0 ] || exit 1
}
trap lib_cleanup EXIT
trap 'trap "" INT TERM; lib_has_ended=1; exit 130' INT TERM

# A machine that is busy with other things may take long for anything. Waiting for it costs nothing where
# a test passes, so no deadline is shorter than this.
lib_patience=120

# nap SECONDS: as sleep, without a process: where many tests poll, starting those takes the machine's time.
exec {lib_silence}<> <(:)
nap() {
    read -r -t "$1" -u "$lib_silence" || :
}

# wait_for SECONDS COMMAND...: polls until the command succeeds; false when the time, and that of
# lib_patience, is over.
wait_for() {
    local end=$((SECONDS + ($1 > lib_patience ? $1 : lib_patience))) wait_polls=0
    shift
    until "$@"; do
        [ "$SECONDS" -lt "$end" ] || return 1
        # Most conditions start processes, so a long wait polls less often.
        if ((wait_polls++ < 4)); then nap 0.05; else nap 0.2; fi
    done
}

# random_bytes COUNT: the same on every run.
random_bytes() {
    LC_ALL=C awk -v count="$1" 'BEGIN { srand(1); while (count-- > 0) printf "%c", int(rand() * 256) }'
}

port_is_free() {
    ! { true <>"/dev/tcp/127.0.0.1/$1"; } 2>/dev/null
}

# Tests run beside each other, and a port whose node is down for a moment looks free. So each test locks a
# hundred ports for itself, below the range that the kernel hands out. The locked file says which is next.
lib_take_ports() {
    local dir block tries
    dir=${TMPDIR:-/tmp}/dkv-test-ports-$(id -u)
    mkdir -p "$dir"
    for ((tries = 1; tries <= 400; tries++)); do
        block=$((100 + (RANDOM + tries) % 200))
        exec {lib_ports_lock}>>"$dir/$block" || return 1
        if flock -n "$lib_ports_lock"; then
            lib_ports=$dir/$block
            echo "${block}00" >"$lib_ports"
            return 0
        fi
        exec {lib_ports_lock}>&-
    done
    return 1
}
lib_ports=

# free_ports N: the first of N free ports in a row.
free_ports() {
    local base i
    for _ in $(seq 200); do
        read -r base <"$lib_ports"
        [ $((base % 100 + $1)) -le 100 ] || base=$((base / 100 * 100))
        echo $((base + $1 < base / 100 * 100 + 100 ? base + $1 : base / 100 * 100)) >"$lib_ports"
        for ((i = 0; i < $1; i++)); do
            port_is_free $((base + i)) || continue 2
        done
        echo "$base"
        return 0
    done
    return 1
}
lib_take_ports || echo "# no ports for this test alone" >&2

# Not below /tmp, which is memory on many systems: a data directory there is refused.
make_work() {
    work=$(mktemp -d "${TEST_TMP:-/var/tmp}/dkv-test.XXXXXX") || exit 1
    lib_work=$work
    lib_collect_reports
    # A data directory may be opened up by nobody but its owner.
    chmod 700 "$work"
    case $(stat -f -c %T "$work") in
    tmpfs | ramfs | overlayfs | nfs | 9p | v9fs) export DKV_NODE_ALLOW_ANY_FILESYSTEM=yes ;;
    esac
}

# A stall of a busy machine must not cause an election. Tests of timing and benchmarks empty this variable, and get
# the daemon's default.
election_timeout=3s

# cluster_new NODES STORAGE [LINE...]: further lines go into each configuration.
cluster_new() {
    local i base peers='' storage=$2
    nodes=$1
    shift 2
    [ -d "$work" ] || make_work
    base=$(free_ports $((nodes * 2))) || give_up "no free ports"
    for ((i = 1; i <= nodes; i++)); do
        http[i]=127.0.0.1:$((base + i - 1))
        peer[i]=127.0.0.1:$((base + nodes + i - 1))
        peers="$peers${peers:+, }n$i=${peer[i]}"
        lib_release "$i"
    done
    for ((i = 1; i <= nodes; i++)); do
        [ -d "$work/n$i" ] || mkdir -m 700 "$work/n$i"
        {
            printf '[node]\nname = n%d\ndata_dir = %s\n' "$i" "$work/n$i"
            if [ "$nodes" -gt 1 ]; then
                printf '[cluster]\npeers = %s\n' "$peers"
            fi
            [[ -z $election_timeout || $* == *election_timeout* ]] ||
                printf '[raft]\nelection_timeout = %s\n' "$election_timeout"
            # Segments would grow further, and the tests would wait for the disk.
            [[ $* == *segment_size* ]] || printf '[wal]\nsegment_size = 8MiB\n'
            printf '[http]\nlisten = %s\n[storage]\nplugin = %s\n[log]\nformat = text\n' \
                "${http[i]}" "$storage"
            [ $# = 0 ] || printf '%s\n' "$@"
        } >"$work/n$i.conf"
    done
}
http=()
peer=()

node_start() {
    lib_release "$1"
    "$DKVD" --config "$work/n$1.conf" >>"$work/n$1.log" 2>&1 </dev/null &
    pids[$1]=$!
}

# node_stop I: as an init system would; returns the exit code. Any but 0 also fails the test.
node_stop() {
    local pid=${pids[$1]} rc=0
    kill -TERM "$pid" 2>/dev/null
    wait "$pid" || rc=$?
    pids[$1]=
    [ -z "$pid" ] || lib_check_exit "$work/n$1.log" "$rc" 0
    return "$rc"
}

node_kill() {
    local rc=0
    [ -n "${pids[$1]}" ] || return 0
    ! lib_is_child "${pids[$1]}" || kill -9 "${pids[$1]}" 2>/dev/null
    wait "${pids[$1]}" 2>/dev/null || rc=$?
    lib_check_exit "$work/n$1.log" "$rc" 137
    pids[$1]=
}

# logged NODE EVENT: its log has it. A thread of its own writes the log, so a line may come later than what it
# speaks of can be seen.
logged() {
    grep -q "event=$2" "$work/n$1.log"
}

# logs_begin_after INDEX: the oldest segment of each node that runs begins after it. One of them alone would
# not do: who leads when the node comes back is open.
logs_begin_after() {
    local i first
    for i in 1 2 3; do
        [ -n "${pids[i]}" ] || continue
        for first in "$work/n$i/wal/"*.seg; do break; done # names are in the order of the log
        first=${first##*-}
        [ "$first" != '*.seg' ] && [ $((16#${first%.seg})) -gt "$1" ] || return 1
    done
}

cluster_start() {
    local i
    for ((i = 1; i <= nodes; i++)); do node_start "$i"; done
}

get() {
    curl -s -m 30 "http://$1$2"
}

# lib_send NODE METHOD PATH BODY [HEADER]: sends it on a new connection, which is left in $lib_fd; false if nobody
# listens. BODY may be @FILE. The answer to HTTP/1.0 comes in one piece, and then the connection ends.
lib_send() {
    local data=$4 length LC_ALL=C
    { exec {lib_fd}<>"/dev/tcp/${http[$1]%:*}/${http[$1]##*:}"; } 2>/dev/null || return 1
    length=${#data}
    [ "${data:0:1}" != @ ] || length=$(stat -c %s "${data:1}")
    trap '' PIPE # who is there may close at once
    {
        printf '%s\r\n' "$2 $3 HTTP/1.0" "Host: n$1" "Content-Length: $length" "${@:5}" ''
        if [ "${data:0:1}" = @ ]; then cat "${data:1}"; else printf %s "$data"; fi
    } 2>/dev/null 1>&"$lib_fd"
    trap - PIPE
}
lib_fd=

# look NODE PATH: the status in $look_status, the text of the answer in $look_body; false if nobody answers.
# Tests ask again and again until something is so, and starting curl and jq for that took a third of the
# machine.
look() {
    local line
    look_status='' look_body=''
    lib_send "$1" GET "$2" '' || return 1
    read -r -t 30 -u "$lib_fd" _ look_status _
    while read -r -t 30 -u "$lib_fd" line && [ "$line" != $'\r' ]; do :; done
    IFS= read -r -d '' -t 30 -u "$lib_fd" look_body
    exec {lib_fd}>&-
    [ -n "$look_status" ]
}
look_status=''
look_body=''

# find_in_look FIELD: leaves in $found its value in the JSON that look has found, which is ours and has no
# blanks; null and what is not there are empty.
find_in_look() {
    found=''
    [[ $look_body =~ \"$1\":\"?([^\",}]*) ]] || return 1
    [ "${BASH_REMATCH[1]}" = null ] || found=${BASH_REMATCH[1]}
}
found=''

status_of() {
    curl -s -m 30 -o /dev/null -w '%{http_code}' "$@"
}

# ask NODE METHOD PATH [CURL-OPTION...]: the status is left in $code, head and body of the answer in
# $work/head and $work/body.
ask() {
    local node=$1 method=$2 path=$3
    shift 3
    if [ "$ask_plainly" = 1 ] && [[ $# = 0 || ($# = 2 && $1 = --data-binary) ]]; then
        lib_exchange "$node" "$method" "$path" "${2-}"
        return
    elif [[ $ask_plainly = 1 && $# = 2 && $1 = -H && $2 = Authorization:* ]]; then
        lib_exchange "$node" "$method" "$path" '' "$2"
        return
    fi
    [ "$method" != HEAD ] || set -- -I "$@"
    : >"$work/head"
    : >"$work/body"
    code=$(curl -s -g -m 100 --path-as-is -X "$method" -D "$work/head" -o "$work/body" \
        -w '%{http_code}' "$@" "http://${http[$node]}$path")
}
# Tests of the cluster, which are not about HTTP, set this to 1: starting curl takes longer than most requests.
ask_plainly=0

# lib_exchange NODE METHOD PATH BODY [HEADER]: as ask, in the shell.
lib_exchange() {
    local line
    : >"$work/head"
    : >"$work/body"
    code=000
    lib_send "$@" || return 1
    if read -r -t 100 -u "$lib_fd" line; then
        code=${line#* }
        code=${code%% *}
        while read -r -t 30 -u "$lib_fd" line && [ "$line" != $'\r' ]; do echo "$line"; done >"$work/head"
        cat <&"$lib_fd" >"$work/body" 2>/dev/null
    fi
    exec {lib_fd}>&-
    [ "$code" != 000 ]
}
code=

# ask_settled NODE METHOD PATH [CURL-OPTION...]: as ask, and again while the cluster has no leader, which
# can happen at any time on a busy machine. For requests that may be done twice.
ask_settled() {
    wait_for 60 lib_ask_once "$@"
}

# put_settled NODE KEY VALUE, is_stored NODE KEY VALUE: a write and a read, likewise.
put_settled() {
    ask_settled "$1" PUT "/kv/$2" --data-binary "$3" && [[ $code = 20[14] ]]
}

is_stored() {
    ask_settled "$1" GET "/kv/$2" && [ "$code $(cat "$work/body")" = "200 $3" ]
}

lib_ask_once() {
    ask "$@"
    [ "$code" != 503 ] && [ "$code" != 504 ]
}

# header NAME: its value in the last answer.
header() {
    local line value=''
    while IFS= read -r line; do
        [[ ${line,,} != "${1,,}:"* ]] || value=${line#*:}
    done <"$work/head"
    value=${value%$'\r'}
    echo "${value#"${value%%[! ]*}"}"
}

# answers CODE: the last answer has this status; shows it if it has not.
answers() {
    [ "$code" = "$1" ] && return 0
    note "status $code, not $1: $(head -c 300 "$work/body" | tr -d '\0' | head -n 1)"
    return 1
}

# refused STATUS WORD OUTCOME [TEXT]: the last answer is a problem with this code, and its detail
# holds the text.
refused() {
    local got detail type
    answers "$1" || return 1
    got=$(jq -r '"\(.status) \(.code) \(.outcome) \(.title != null and .type == "about:blank" and
        (.detail | length > 0))", .detail' "$work/body" 2>/dev/null)
    detail=${got#*$'\n'}
    got=${got%%$'\n'*}
    type=$(header content-type)
    if [ "$type" != application/problem+json ] || [ "$got" != "$1 $2 $3 true" ]; then
        note "$type: $(head -c 400 "$work/body")"
        return 1
    fi
    [[ $detail != *"${4:-}"* ]] || return 0
    note "the detail has no \"$4\": $(cat "$work/body")"
    return 1
}

# raw NODE SECONDS TEXT-IN-PRINTF: sends it as it is; what comes back is in $work/raw. False if the
# node did not close the connection in time, and in that of lib_patience.
raw() {
    local fd rc=0
    exec {fd}<>"/dev/tcp/${http[$1]%:*}/${http[$1]##*:}" || return 2
    # shellcheck disable=SC2059
    printf "$3" >&"$fd"
    timeout $(($2 > lib_patience ? $2 : lib_patience)) cat <&"$fd" >"$work/raw" || rc=1
    exec {fd}>&-
    return "$rc"
}

# is NAME WANTED GOT
is() {
    if [ "$2" = "$3" ]; then
        ok "$1"
    else
        not_ok "$1"
        note "wanted: $2"
        note "got:    $3"
    fi
}

is_ready() {
    look "$1" /readyz && [ "$look_status" = 200 ]
}

all_ready() {
    local i
    for ((i = 1; i <= nodes; i++)); do is_ready "$i" || return 1; done
}

# field JSON-FIELD NODE: from the node's own view.
field() {
    look "$2" /node && find_in_look "$1" && echo "$found"
}

# The number of the node that says that it leads; a cluster that looks for a leader is given time.
leader() {
    wait_for 60 lib_find_leader
}

lib_find_leader() {
    local i
    for ((i = 1; i <= nodes; i++)); do
        [ -n "${pids[i]}" ] || continue
        if look "$i" /node && find_in_look role && [ "$found" = leader ]; then
            echo "$i"
            return 0
        fi
    done
    return 1
}

has_leader() {
    leader >/dev/null
}

# applied_index and digest, which belong together.
state_of() {
    local index
    look "$1" /node && find_in_look applied_index || return 1
    index=$found
    find_in_look digest && echo "$index $found"
}

# All nodes at the same index with the same digest; it is left in $same_state.
states_equal() {
    local i one other
    one=$(state_of 1)
    [ -n "${one#* }" ] || return 1
    for ((i = 2; i <= nodes; i++)); do
        other=$(state_of "$i")
        [ "$one" = "$other" ] || return 1
    done
    # shellcheck disable=SC2034
    same_state=$one
}

need_tool() {
    local tool
    for tool in "$@"; do
        command -v "$tool" >/dev/null || skip_all "missing: $tool is not installed"
    done
    [ -x "$DKVD" ] || give_up "no dkvd at $DKVD: build it, or set DKVD or DKV_BUILDDIR"
}

# need_built PROGRAM...: `make` alone does not build the load generator and the benchmarks.
need_built() {
    local program
    for program in "$@"; do
        [ -x "$program" ] || make -s -C "$lib_builddir" "${program#"$lib_builddir"/}" >&2 </dev/null ||
            give_up "$program is built"
    done
}

# need_module MODULE...: of Python. They are not imported, because that takes long.
need_module() {
    local module find='import importlib.util, sys; sys.exit(not importlib.util.find_spec(sys.argv[1]))'
    for module in "$@"; do
        "$PYTHON" -c "$find" "$module" 2>/dev/null ||
            skip_all "missing: the module $module of $PYTHON is not installed"
    done
}
