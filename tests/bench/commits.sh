#!/bin/bash
# Plain writes and reads of this tree's HEAD against other commits, in one run. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/commits.sh [OPTION...] COMMIT...

Builds HEAD and each COMMIT with the default flags, and measures three nodes of each in turn: writes
and linearizable reads over 64 connections to the leader. Each round starts new clusters, and begins
with another commit. Prints the median rates, and the median and the quartiles of the ratio
HEAD / COMMIT within a round; likewise for the resident memory of the largest node, idle and after the load.

  --rounds N        15
  --seconds S       for each measurement (2)
  --warmup S        before the writes (0.5); 15 s fill the history window
  --storage PLUGIN  lmdb
  --wrk             the client is wrk instead of the load generator
  --builds DIR      keeps the builds there for the next run; with --rounds 0 it only builds

It needs git, and a build of this tree for the load generator (make check TESTS=).
TEXT
}

rounds=15
seconds=2
warmup=0.5
storage=lmdb
builds=
wrk=
take_options 'rounds= seconds= warmup= storage= builds= wrk ...' "$@"
[ "${#words[@]}" -gt 0 ] || { usage >&2 && exit 64; }
check_options whole rounds
check_options duration seconds
check_options seconds warmup
commits=()
for name in "${words[@]}" HEAD; do
    commits+=("$(git -C "$lib_srcdir" rev-parse --quiet --verify --short "$name^{commit}")") ||
        refuse "there is no commit $name"
done
commits=("${commits[-1]}" "${commits[@]:0:${#words[@]}}")
need_tool git jq ${wrk:+wrk}
make_work
root=$work
mkdir -p "${builds:=$root/builds}" && builds=$(cd "$builds" && pwd) || exit 1
unset DKV_PLUGIN_PATH

# build COMMIT: installs it below $builds.
build() {
    local prefix=$builds/$1
    [ ! -x "$prefix/sbin/dkvd" ] || return 0
    echo "building $1" >&2
    mkdir -p "$prefix/src" && git -C "$lib_srcdir" archive "$1" | tar -x -C "$prefix/src" &&
        (cd "$prefix/src" && ./autogen.sh && ./configure --prefix="$prefix" --disable-dependency-tracking &&
            make -j"$(nproc)" && make install) >"$root/build.log" 2>&1
}

# rate OPTION...: requests each second.
rate() {
    "$LOAD" --json -d "$seconds" --warmup 0.5 --keys 10000 --leader "$@" "${http[@]}" |
        jq -e 'if .failed > 0 then error("requests failed") else .per_second end'
}

# wrk_rate METHOD WARMUP: requests each second, for random ones of 10,000 keys with 64 bytes.
wrk_rate() {
    local url
    url=http://${http[$(leader)]} || return 1
    cat >"$root/wrk.lua" <<'LUA'
local requests, count = {}, 0
function init(args)
    for i = 1, 10000 do
        requests[i] = wrk.format(args[1], "/kv/wrk" .. i, nil, args[1] == "PUT" and string.rep("v", 64) or nil)
    end
end
function request()
    count = count + 1
    return requests[count <= #requests and count or math.random(#requests)]
end
LUA
    wrk -t 1 -c 64 -d "$(jq -n "$2 | ceil")" -s "$root/wrk.lua" "$url" "$1" >/dev/null &&
        wrk -t 1 -c 64 -d "$(jq -n "$seconds | ceil")" -s "$root/wrk.lua" "$url" "$1" |
        awk '/^Requests\/sec/ { rate = $2 } /Non-2xx|Socket errors/ { failed = 1 } END { print rate; exit failed || !rate }'
}

writes() {
    if [ -n "$wrk" ]; then wrk_rate PUT "$warmup"; else rate --warmup "$warmup" --prefill; fi
}

reads() {
    if [ -n "$wrk" ]; then wrk_rate GET 1; else rate -p 0; fi
}

measure() {
    local commit=$1 i
    DKVD=$builds/$commit/sbin/dkvd
    work=$root/cluster
    mkdir -m 700 "$work"
    cluster_new 3 "$storage" '# segment_size has its default'
    cluster_start
    wait_for 60 all_ready || give_up "$commit: three nodes are ready"
    memory_kib VmRSS "${pids[@]}" >>"$root/$commit.idle"
    writes >>"$root/$commit.writes" || give_up "$commit: writes are measured"
    reads >>"$root/$commit.reads" || give_up "$commit: reads are measured"
    memory_kib VmRSS "${pids[@]}" >>"$root/$commit.loaded"
    for i in 1 2 3; do node_kill "$i"; done
    rm -rf "$work"
    work=$root
}

# quartiles FILE: the median, and the first and third quartile.
quartiles() {
    sort -g "$1" | awk -v median="$(median "$1")" '{ v[NR] = $1 }
        END { q = int((NR + 3) / 4); printf "%.3f (%.3f to %.3f)", median, v[q], v[NR + 1 - q] }'
}

for commit in "${commits[@]}"; do
    build "$commit" || give_up "$commit is built"
done
[ "$rounds" -gt 0 ] || exit 0

for ((round = 0; round < rounds; round++)); do
    echo "round $((round + 1)) of $rounds" >&2
    for ((k = 0; k < ${#commits[@]}; k++)); do
        measure "${commits[(round + k) % ${#commits[@]}]}"
    done
done

for commit in "${commits[@]:1}"; do
    for what in writes reads idle loaded; do
        unit=/s
        [[ $what = writes || $what = reads ]] || unit=' KiB'
        paste "$root/${commits[0]}.$what" "$root/$commit.$what" | awk '{ print $1 / $2 }' >"$root/ratios"
        printf '%s, %-6s  HEAD %6.0f%-4s  %s %6.0f%-4s  ratio %s\n' "$storage" "$what" \
            "$(median "$root/${commits[0]}.$what")" "$unit" "$commit" "$(median "$root/$commit.$what")" "$unit" \
            "$(quartiles "$root/ratios")"
    done
done
