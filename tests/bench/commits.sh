#!/bin/bash
# What this tree's HEAD costs against other commits. This script builds them, and commits/main.py measures.
# shellcheck disable=SC2317
set -u -o pipefail
srcdir=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=scripts/lib/options.sh
. "$srcdir/scripts/lib/options.sh"
# shellcheck source=scripts/lib/packages.sh
. "$srcdir/scripts/lib/packages.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/commits.sh [OPTION...] COMMIT...

Builds HEAD and each COMMIT with the default flags, and measures them in turn on new nodes. For each
COMMIT it prints a table of rates, latency, bytes, memory, failover and capacity, and marks the rows
in which HEAD is WORSE beyond their noise. docs/internals/testing.md has the method.

  --rounds N        12, and as many again for rows in doubt; a mark needs at least 11
  --seconds S       for each rate and latency (0.7)
  --warmup S        before the puts (0.3); 15 s fill the history window
  --storage PLUGIN  lmdb
  --rows REGEXP     only the rows whose names match; those of TTLs run only if asked for
  --wrk             wrk sends the small puts and gets, instead of the load generator
  --builds DIR      keeps the builds there for the next run; with --rounds 0 it only builds

Run it as root on a quiet machine: it makes cgroups and network namespaces, and counts all writes to
the disk of TEST_TMP (/var/tmp). It exits with 1 if a row is NOT MEASURED, and otherwise with 0.
TEXT
}

rounds=12 seconds=0.7 warmup=0.3 storage=lmdb rows='' builds='' wrk=''
take_options 'rounds= seconds= warmup= storage= rows= builds= wrk ...' "$@"
[ "${#words[@]}" -gt 0 ] || { usage >&2 && exit 64; }
check_options whole rounds
check_options duration seconds
check_options seconds warmup
commits=()
for name in "${words[@]}" HEAD; do
    commits+=("$(git -C "$srcdir" rev-parse --quiet --verify --short "$name^{commit}")") ||
        refuse "there is no commit $name"
done
commits=("${commits[-1]}" "${commits[@]:0:${#words[@]}}")
git -C "$srcdir" diff --quiet HEAD || echo "uncommitted changes are not built" >&2
need_packages iproute2 python3-etcd3 python3-grpcio python3-hpack ${rows:+redis-server} ${wrk:+wrk} >&2 || exit 1

if [ -z "$builds" ]; then
    builds=$(mktemp -d "${TEST_TMP:-/var/tmp}/dkv-builds.XXXXXX") || exit 1
    trap 'rm -rf "${builds:?}"' EXIT
fi
mkdir -p "$builds" && builds=$(cd "$builds" && pwd) || exit 1

# in_source COMMIT COMMAND...: a failure ends the script.
in_source() {
    env -C "$builds/$1/src" "${@:2}" >"$builds/$1/build.log" 2>&1 && return 0
    tail -n 20 "$builds/$1/build.log" >&2
    echo "cannot build $1: ${*:2} has failed" >&2
    exit 1
}

prefixes=()
for commit in "${commits[@]}"; do
    prefix=$builds/$commit
    prefixes+=("$prefix")
    [ ! -e "$prefix/installed" ] || continue
    echo "building $commit" >&2
    mkdir -p "$prefix/src" && git -C "$srcdir" archive "$commit" | tar -x -C "$prefix/src" || exit 1
    in_source "$commit" ./autogen.sh
    in_source "$commit" ./configure --prefix="$prefix" --disable-dependency-tracking
    in_source "$commit" make -j"$(nproc)"
    in_source "$commit" make install
    touch "$prefix/installed"
done
in_source "${commits[0]}" make -j"$(nproc)" tests/bench/load/load tests/bench/degraded/slow_sync \
    tests/blackbox/switch tests/blackbox/fault
[ "$rounds" -gt 0 ] || exit 0

DKV_BUILDDIR=${prefixes[0]}/src DKV_PLUGIN_PATH=${prefixes[0]}/lib/dkv/plugins \
    "$srcdir/tests/python.sh" "$srcdir/tests/bench/commits/main.py" --rounds="$rounds" --seconds="$seconds" \
    --warmup="$warmup" --storage="$storage" --rows="$rows" ${wrk:+--wrk} "${prefixes[@]}"
