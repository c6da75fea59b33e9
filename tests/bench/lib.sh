# For scripts that measure clusters: they source this file, which has the helpers of the integration tests too.
# shellcheck shell=bash

bench_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/integration/harness/lib.sh
. "$bench_dir/../integration/harness/lib.sh"
# shellcheck source=scripts/lib/options.sh
. "$bench_dir/../../scripts/lib/options.sh"

if [ -f "$lib_builddir/Makefile" ] && [[ ! -x $LOAD || ! -x $lib_builddir/tests/bench/storage_bench ]]; then
    make -s -C "$lib_builddir" -j"$(nproc)" bench >&2 </dev/null || give_up "the benchmarks are built"
fi

# Figures are measured with the default of the daemon.
# shellcheck disable=SC2034
election_timeout=

median() { # median FILE, which has a number in each line
    sort -g "$1" |
        awk '{ v[NR] = $1 } END { print NR % 2 ? v[(NR + 1) / 2] : (v[NR / 2] + v[NR / 2 + 1]) / 2 }'
}

# memory_kib FIELD PID...: the largest value of this field of /proc/PID/status.
memory_kib() {
    local pid
    for pid in "${@:2}"; do cat "/proc/$pid/status"; done |
        awk -v field="$1:" '$1 == field && $2 > max { max = $2 } END { print max }'
}
