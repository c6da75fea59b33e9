#!/bin/bash
# Runs fuzz targets. See --help.
set -u -o pipefail

usage() {
    cat <<'TEXT'
usage: tests/fuzz/run.sh [--build FOLDER] [--work FOLDER] [--time SECONDS] [--jobs N] [--keep] [NAME...]

Runs each fuzz target, or those named, with libFuzzer: it runs the inputs in tests/fuzz/corpus/NAME,
tests/fuzz/grown/NAME and WORK/NAME, and then makes new ones from them, in WORK/NAME. A line for each target
says how long it had a processor, how many inputs it has executed, how much of the code they reach, and what
was found. What a target has failed with is a file in WORK/findings; run fuzz_NAME FILE to see it again.

  --build   a folder where this has run: configure CC=clang --with-fuzzer --with-sanitizer=address,undefined
            [build-fuzz]
  --work    [BUILD/fuzz]
  --time    of a processor for each target, so a busy machine needs longer and does the same work [60]
  --jobs    so many targets at a time [one for each processor]
  --keep    afterwards, write the inputs that reach more code than the corpus to tests/fuzz/grown/NAME
TEXT
}

srcdir=$(cd "$(dirname "$0")/../.." && pwd) || exit 1
# shellcheck source=scripts/lib/options.sh
. "$srcdir/scripts/lib/options.sh"
build=$srcdir/build-fuzz
work=
keep=
time=60
jobs=$(nproc)
take_options 'build= work= time= jobs= keep ...' "$@"
work=${work:-$build/fuzz}
names=("${words[@]#fuzz_}")

if [ "${#names[@]}" = 0 ]; then
    for target in "$build"/tests/fuzz/fuzz_*; do
        [ ! -x "$target" ] || [ -d "$target" ] || names+=("${target##*/fuzz_}")
    done
fi
if [ "${#names[@]}" = 0 ]; then
    echo "no fuzz targets in $build/tests/fuzz; --help says how to build them" >&2
    exit 1
fi
mkdir -p "$work/findings" || exit 1
# Without this, each large allocation maps pages anew, which was a third of the time of some targets.
export ASAN_OPTIONS=clear_shadow_mmap_threshold=16777216${ASAN_OPTIONS:+:$ASAN_OPTIONS}

# longest NAME: the longest input, in bytes
longest() {
    case $1 in
    salvage | wal) echo 65 ;;
    query | gateway) echo 2000 ;;
    grpc | etcd_messages) echo 1000 ;;
    certificate | snapshot) echo 1500 ;;
    body | conf | etcd_file | target) echo 12000 ;;
    http) echo 25000 ;; # more than the longest head that is allowed
    *) echo 4096 ;;
    esac
}

# unpack NAME: a line of tests/fuzz/grown/NAME is one input, in base64.
unpack() {
    local line count=0
    [ -f "$srcdir/tests/fuzz/grown/$1" ] || return 0
    while read -r line; do
        count=$((count + 1))
        base64 -d <<<"$line" >"$work/$1/grown-$count" || return
    done <"$srcdir/tests/fuzz/grown/$1"
}

# pack NAME: an input stays if it reaches an edge that no other does. How often it passes one does not count,
# because that would keep several times as many.
pack() {
    local few=$work/$1.few corpus=$srcdir/tests/fuzz/corpus/$1 file
    rm -rf "$few" && cp -r "$corpus" "$few" || return
    "$build/tests/fuzz/fuzz_$1" -set_cover_merge=1 -use_counters=0 -artifact_prefix="$work/findings/$1-" \
        "$few" "$work/$1" >"$few.log" 2>&1 </dev/null || return
    for file in "$few"/*; do
        [ -e "$corpus/${file##*/}" ] || { base64 -w 0 "$file" && echo; }
    done | LC_ALL=C sort >"$srcdir/tests/fuzz/grown/$1"
}

# limit PID LOG: ends the target when it has had its time, and leaves that time in $seconds. The limit of
# libFuzzer counts by the clock, and is only the deadline of this wait.
# The time begins when the inputs that exist have all been run.
limit() {
    local stat ticks used began=
    ticks=$(getconf CLK_TCK)
    while sleep 0.5 && read -r -a stat 2>/dev/null <"/proc/$1/stat"; do
        used=$((stat[13] + stat[14])) # utime and stime, see proc(5)
        [ -n "$began" ] || ! grep -aqs INITED "$2" || began=$used
        [ -n "$began" ] || continue
        seconds=$(((used - began) / ticks))
        [ "$seconds" -lt "$time" ] || break
    done
    kill -USR1 "$1" 2>/dev/null # libFuzzer prints its figures and exits with 0
}

# run NAME: leaves the line about it in WORK/NAME.result, which begins with the number of findings
run() {
    local log=$work/$1.log rc=0 found args=() pid seconds=0
    local dict=$srcdir/tests/fuzz/dict/${1/connection/http} # both speak HTTP
    mkdir -p "$work/$1"
    rm -f "$log"
    unpack "$1" || rc=1
    # What was found before is an input as any other, and fails again unless it was fixed.
    find "$work/findings" -name "$1-*" -exec mv -t "$work/$1" {} +
    [ -z "${TEST_SEED:-}" ] || args+=("-seed=$TEST_SEED")
    [ "$1" != etcd_file ] || args+=(-close_fd_mask=2) # It prints why it refuses each input.
    [ ! -f "$dict" ] || args+=("-dict=$dict")
    "$build/tests/fuzz/fuzz_$1" -entropic_scale_per_exec_time=1 -timeout=60 -report_slow_units=60 \
        -max_total_time=$((600 + 50 * time)) \
        -rss_limit_mb=1024 \
        -max_len="$(longest "$1")" -print_final_stats=1 -artifact_prefix="$work/findings/$1-" "${args[@]}" \
        "$work/$1" "$srcdir/tests/fuzz/corpus/$1" >"$log" 2>&1 </dev/null &
    pid=$!
    trap 'kill "$pid"; exit 130' TERM
    limit "$pid" "$log"
    wait "$pid" || rc=$?
    # libFuzzer may leave the search for leaks to its exit, and skips that after the signal.
    ! grep -aq 'disabled leak detection' "$log" || "$build/tests/fuzz/fuzz_$1" -runs=0 \
        -artifact_prefix="$work/findings/$1-" "$work/$1" >"$log.leaks" 2>&1 </dev/null || rc=1
    [ "$rc" != 0 ] || [ -z "$keep" ] || pack "$1" || rc=1
    found=$(find "$work/findings" -name "$1-*" | wc -l)
    [ "$rc" = 0 ] || [ "$found" != 0 ] || found=1 # it did not even begin
    awk -v name="$1" -v found="$found" -v seconds="$seconds" -v files="$(find "$work/$1" -type f | wc -l)" '
        / cov: / { for (i = 1; i < NF; i++) if ($i == "cov:") reached = $(i + 1) }
        /^stat::number_of_executed_units:/ { executed = $2 }
        END { printf "%d %-12s %5d s, %10d executions, coverage %5d, corpus %4d files, %d findings\n",
                     found, name, seconds, executed, reached, files, found }' "$log" >"$work/$1.result"
}

rm -f "$work"/*.result
trap 'kill $(jobs -p) 2>/dev/null' EXIT
trap 'exit 130' INT TERM
for name in "${names[@]}"; do
    while [ "$(jobs -pr | wc -l)" -ge "$jobs" ]; do wait -n; done
    run "$name" &
done
wait
failed=0
for name in "${names[@]}"; do
    read -r found line <"$work/$name.result" || found=1 line="$name has left no result"
    echo "$line"
    [ "$found" = 0 ] || failed=1
done
exit "$failed"
