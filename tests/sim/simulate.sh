#!/bin/sh
# Whole clusters in virtual time: the plans of errors that were found, then plans out of seeds.  See
# tests/sim/README.md.  DKV_SIM_RUNS=N scales the numbers of seeds.
#
# order: first
set -u
srcdir=${DKV_SRCDIR:-.}
sim=${DKV_BUILDDIR:-.}/tests/sim/dkv-sim
jobs=$(nproc)
runs=${DKV_SIM_RUNS:-${SIM_RUNS:-200}}
minutes=10
# A sanitizer takes ten times as long.
if grep -q '^#define DKV_SANITIZED' "${DKV_BUILDDIR:-.}/config.h"; then
    runs=${DKV_SIM_RUNS:-8}
    minutes=2
fi
swarms=$((runs - runs / 8))
n=0

# check NAME COMMAND...: the last line of its output, or many if it fails
check() {
    name=$1
    lines=1
    shift
    n=$((n + 1))
    if output=$("$@" 2>&1); then
        echo "ok $n - $name"
    else
        lines=60
        echo "not ok $n - $name"
    fi
    printf '%s\n' "$output" | tail -n "$lines" | sed 's/^/# /'
}

fails() {
    said=$("$@" 2>&1) && return 1
    printf '%s\n' "$said" | grep '^FAILED: '
}

# Every event, but not how long it took.
trace() {
    "$sim" --trace --profile service --minutes 1 --seed 7 | sed 's/ cpu .*//'
}

# A check that has judged nothing proves nothing.  A few seeds may miss the rare cases.
judges_the_service() {
    said=$("$sim" --jobs "$jobs" --profile service --minutes 1 --seeds "1..$(((runs + 3) / 4))") ||
        { printf '%s\n' "$said" && return 1; }
    counts=$(printf '%s\n' "$said" | grep '^judged: ')
    echo "$counts"
    [ "$runs" -lt 40 ] || ! printf '%s\n' "$counts" | grep -Eq ' 0(,|$)'
}

is_the_same_twice() {
    [ "$(trace | cksum)" = "$(trace | cksum)" ]
}

for plan in "$srcdir"/tests/sim/regress/*.plan; do
    [ ! -f "$plan" ] || check "$(basename "$plan")" "$sim" --plan "$plan"
done
check "$swarms seeds keep what is promised" "$sim" --jobs "$jobs" --minutes "$minutes" --seeds "1..$swarms"
check "so does the service, for watches, locks, elections, transactions and rights" judges_the_service
check "so do runs that are mostly calm" "$sim" --jobs "$jobs" --profile long --minutes "$minutes" --seeds 1..4
check "after stops and freezes, no key with a TTL is served late or ends early" \
    "$sim" --jobs "$jobs" --profile ttls --minutes 1 --seeds "1..$((runs / 4 + 5))"
check "after two clusters have met, at most one acknowledges" \
    "$sim" --jobs "$jobs" --profile clusters --minutes 2 --seeds "1..$(((runs + 1) / 2))"
check "each revision that is extracted from the archive equals the model's" \
    "$sim" --jobs "$jobs" --profile archive --minutes 2 --seeds "1..$(((runs + 9) / 10))"
check "the files of the history answer as the model does" \
    "$sim" --jobs "$jobs" --profile history --minutes 1 --seeds "1..$(((runs + 9) / 10))"
check "a majority elects and commits while its disks and lines are slow" \
    "$sim" --jobs "$jobs" --profile slow --minutes 6 --seeds "1..$(((runs + 3) / 4))"
check "I-17: a seed gives the same run each time" is_the_same_twice
for bug in 1 2 3; do
    check "planted bug $bug is found" fails "$sim" --jobs "$jobs" --stop --minutes 2 --bug "$bug" --seeds 1..20
done
echo "1..$n"
