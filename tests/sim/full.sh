#!/bin/sh
# The full run of the simulator: 2,000 hours with at least 10,000 changes of the voters, and no violation.
# Run it in a build directory, after `make tests/sim/dkv-sim`.  tests/sim/README.md says what the profiles are.
#
# usage: full.sh [FIRST_SEED [PERCENT]]    PERCENT of the hours and of the changes; JOBS=N runs at a time
set -eu
sim=${DKV_BUILDDIR:-.}/tests/sim/dkv-sim
first=${1:-1}
percent=${2:-100}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

row() {
    printf '%-8s %6s %7s %8s %8s %9s %10s %10s %6s %7s %10s\n' "$@"
}

# add_up NAME FILE...: the fields of a row, from the last lines of dkv-sim.  A run that failed adds no hours.
add_up() {
    name=$1
    shift
    awk -v name="$name" '/^[0-9]+ runs, / {
            gsub(/[,:]/, "")
            for (i = 2; i <= NF; i++) sum[$i] += $(i - 1)
        }
        END { printf "%s %d %.1f %d %d %d %d %d %.0f %.0fx %d\n", name, sum["runs"], sum["simulated"] / 3600,
            sum["changes"], sum["faults"], sum["elections"], sum["writes"], sum["reads"], sum["s"],
            (sum["s"] > 0 ? sum["simulated"] / sum["s"] : 0), sum["failed"] }' "$@"
}

# run PROFILE HOURS MINUTES: so many hours, in runs of so many minutes.  Each has a seed of its own.
run() {
    runs=$((($2 * 60 * percent / $3 + 99) / 100))
    "$sim" --profile "$1" --minutes "$3" --jobs "${JOBS:-$(nproc)}" \
        --seeds "$first..$((first + runs - 1))" >"$work/$1" || [ $? = 1 ]
    first=$((first + runs))
    # shellcheck disable=SC2046
    row $(add_up "$1" "$work/$1")
    sed -n "s/^FAILED: /FAILED with --minutes $3: /p" "$work/$1"
}

row profile runs hours changes faults elections writes reads cpu_s speed violations
run swarm 120 10
run members 70 5
run heavy 5 10
run light 25 10
run long 1780 60
run history 10 2
run service 10 3
run slow 100 6
# shellcheck disable=SC2046
set -- $(add_up all "$work"/*)
row "$@"
[ "${11}" = 0 ] && [ "${3%.*}" -ge $((20 * percent)) ] && [ "$4" -ge $((100 * percent)) ]
