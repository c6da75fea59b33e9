#!/bin/bash
# Plain writes and reads of this tree's HEAD against other commits, in one run. See --help.
# shellcheck disable=SC2317
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/commits.sh [--rounds N] [--seconds S] [--warmup S] [--storage PLUGIN] [--builds DIR] COMMIT...

Builds HEAD and each COMMIT with the default flags, and measures three nodes of each in turn: writes
and linearizable reads over 64 connections to the leader. Each round starts new clusters, and begins
with another commit. Prints the median rates, and the median and the quartiles of the ratio
HEAD / COMMIT within a round; likewise for the resident memory of the largest node, idle and after the load.

  --rounds N        15
  --seconds S       for each measurement (2)
  --warmup S        before the writes (0.5); 15 s fill the history window
  --storage PLUGIN  lmdb
  --builds DIR      keeps the builds there for the next run; with --rounds 0 it only builds

It needs git, and a build of this tree for the load generator (make check TESTS=).
TEXT
}

rounds=15
seconds=2
warmup=0.5
storage=lmdb
builds=
take_options 'rounds= seconds= warmup= storage= builds= ...' "$@"
[ "${#words[@]}" -gt 0 ] || { usage >&2 && exit 64; }
need_tool git jq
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

measure() {
    local commit=$1 i
    DKVD=$builds/$commit/sbin/dkvd
    work=$root/cluster
    mkdir -m 700 "$work"
    cluster_new 3 "$storage" '[wal]' 'segment_size = 64MiB'
    cluster_start
    wait_for 60 all_ready || give_up "$commit: three nodes are ready"
    memory_kib VmRSS "${pids[@]}" >>"$root/$commit.idle"
    rate --warmup "$warmup" --prefill >>"$root/$commit.writes" || give_up "$commit: writes are measured"
    rate -p 0 >>"$root/$commit.reads" || give_up "$commit: reads are measured"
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

commits=()
for name in HEAD "${words[@]}"; do
    commits+=("$(git -C "$lib_srcdir" rev-parse --verify --short "$name^{commit}")") || exit 64
    build "${commits[-1]}" || give_up "$name is built"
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
