#!/bin/bash
# dkv, etcd and Redis, measured in one run, alternately. See --help.
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/bench/figures.sh
. "$bench_dir/figures.sh"
# shellcheck source=tests/bench/etcd/lib.sh
. "$bench_dir/etcd/lib.sh"
# shellcheck source=tests/bench/peers_grpc.sh
. "$bench_dir/peers_grpc.sh"
# shellcheck source=tests/bench/peers_native.sh
. "$bench_dir/peers_native.sh"
# shellcheck source=tests/bench/peers_wide.sh
. "$bench_dir/peers_wide.sh"
# shellcheck source=tests/bench/etcd/operate.sh
. "$bench_dir/etcd/operate.sh"
# shellcheck source=tests/bench/peers_values.sh
. "$bench_dir/peers_values.sh"
# shellcheck source=tests/bench/peers_applications.sh
. "$bench_dir/peers_applications.sh"

usage() {
    cat <<'TEXT'
usage: tests/bench/peers.sh [OPTION...]

Prints a Markdown table with each figure, its ratio to the peer, and the target. Each measurement
starts new servers on loopback and on the same disk, and sends all requests to the leader. A wrong
answer or an error leaves the figure unmeasured. docs/benchmarks.md has the results.

  --only A,B...     these figures, of those below
  --rows REGEXP     of wide and values, only the rows whose names match, such as '^lease/|/get-'
  --baseline DIR    the prefix of a second installed dkv, which gets further columns in the figures
                    against etcd, except in wide
  --second-storage PLUGIN
                    dkv also runs on this storage, such as rocksdb, which gets such columns too
  --rounds N        3; the order of dkv and its peer changes with each
  --seconds S       of each measurement (2; in wide and last 0.4; for the reads of values 10)
  --warmup S        before each measurement (0.5; in wide and last 0.1; none for adds and touches)
  --keys N          10000; a fifth of them in the mix, and a tenth for values of 100 kB
                    (in values 100000)
  --kills N         for failover (20)
  --disk-seconds S  for disk (60), and for each fixed rate of values (120)
  --settle S        in values, the wait for deferred writes before and after each fixed rate (65)
  --quick           one round and 10 kills
  --strict          a missed target is a failure; otherwise only what could not be measured is
  --json FILE       gets the value of each round
  -y                installs missing packages without asking

Three nodes against etcd, through gRPC on one connection; "grpc" stands for these:
  write64, write5k, write100k, read64   clientv3 with 64 calls in flight, or 16 of 100 kB
  p99                                   writes of 5 kB in an open loop, at half of etcd's write5k
  lone                                  one write at a time
  mix                                   conditional updates of 5 kB and a fifth of gets, beside
                                        three watchers and a list in pages each second
  h2-write64, h2-read64                 h2load, which repeats one request
Without etcd; "native" stands for these:
  redis                                 reads of one node against redis-benchmark
  fdatasync                             one write to one node against a sync of the disk
  failover                              the time from killing the leader to the next write
An application's store on three nodes; only when named, and "applications" stands for these:
  adds                                  to one key through REST, against puts, etcd's
                                        compare-and-swap loop and Redis; each sum must be exact
  appends                               to one prefix, against puts and Redis, and beside 100
                                        times --keys events against beside 1000
  jobs                                  of the recipes' queue, beside 10 times --keys and 100 waiting
  touches                               of as many sessions as --keys, against puts
  last                                  the last 20 keys, against the first 20 and etcd
  tokens, users                         the cost of one more beside 1,500 and beside 150; one round
  queues                                the cost of 3,000 waiters for one of etcd's locks, and of 300
Only when named:
  h2-write5k, h2-write100k              h2load with larger values
  disk                                  bytes written for each byte of 5 kB values
  rest                                  the REST API against etcd's JSON gateway; idle memory
  wide                                  a table of its own, with the methods and options of etcd's
                                        API and clients on all nodes; the rows of a group, such as
                                        lease/, share a cluster
  values                                a store of real size, as follows

"--only values" fills three nodes with 390 MB of JSON like that of Kubernetes. A third of the values
are below 1 kB, and most others below 10 kB. Each is different, and they compress to a third. Clients
use all nodes, nothing is compacted, and in the end each node must have every write. A round takes
about ten minutes for each store. The rows share a cluster, in this order:
  peak               as many puts of random keys as there are keys, 64 in flight; these always run
  get                linearizable reads of random keys, 64 in flight
  list, past         all keys in pages of 500, one list on each node; past reads them as before peak;
                     above 300,000 keys, etcd has no figure
  files              the disk space of a data directory, and the memory beside the page cache
  put-1000, put-200  disk bytes, CPU time and p99 at so many puts a second, in an open loop
  replace            a wiped follower joins the idle cluster again, timed to 0.2 s; needs etcdctl
  delete             one delete of 40 % of the keys, of 3 to 10 kB each, and the next put
Disk bytes are counted at the block device, so nothing else may write to it. They and the CPU time
include the work during --settle, but not the CPU time that idle nodes take then. For a short trial:
  tests/bench/peers.sh --only values --quick --keys 2000 --seconds 1 --disk-seconds 2 --settle 3

etcd and clientv3 are built from the modules in tests/bench/etcd/go.mod. With an older Go, h2load
runs against the system's etcd. ETCD, ETCDCTL, REDIS_SERVER, REDIS_BENCHMARK, REDIS_CLI, DKVD, DKVCTL
and LOAD name other programs; TEST_TMP another disk than that of /var/tmp.
TEXT
}

only=grpc,native rounds='' seconds='' warmup='' rows='' keys='' kills='' disk_seconds='' settle=65
quick='' strict='' json='' yes=''
take_options "only= rows= baseline= second-storage= rounds= seconds= warmup= keys= kills= \
    disk-seconds= settle= quick strict json= yes" "$@"
[ -z "$quick" ] || rounds=${rounds:-1} kills=${kills:-10}
rounds=${rounds:-3} kills=${kills:-20}
wide_seconds=${seconds:-0.4} wide_warmup=${warmup:-0.1}
values_seconds=${seconds:-10} values_keys=${keys:-100000} values_window=${disk_seconds:-120}
seconds=${seconds:-2} warmup=${warmup:-0.5} keys=${keys:-10000} disk_seconds=${disk_seconds:-60}
check_options count keys kills settle
check_options seconds warmup
check_options duration disk-seconds
[ -z "$yes" ] || export ASSUME_YES=1
only=${only/grpc/write64,read64,write5k,write100k,p99,lone,mix,h2-write64,h2-read64}
only=${only/applications/adds,appends,jobs,touches,last,tokens,users,queues}
choose_figures "${only/native/redis,fdatasync,failover}"
[[ $only != *values* ]] || values_check_options
[[ -z $baseline || -x $baseline/sbin/dkvd ]] || refuse "--baseline: there is no $baseline/sbin/dkvd"
[[ -z $baseline$second_storage || $only != *wide* ]] ||
    refuse 'wide has no columns for --baseline or --second-storage'
[[ -z $baseline$second_storage || $only != *@(adds|appends|last)* ]] ||
    refuse 'adds, appends and last have no columns for --baseline or --second-storage'
[ -z "$baseline" ] || baseline=$(realpath "$baseline")

REDIS_SERVER=${REDIS_SERVER:-redis-server}
REDIS_BENCHMARK=${REDIS_BENCHMARK:-redis-benchmark}
REDIS_CLI=${REDIS_CLI:-redis-cli}
tools=(jq=jq curl=curl)
[ "$only" = values ] ||
    tools+=("$REDIS_SERVER=redis-server" "$REDIS_BENCHMARK=redis-tools" h2load=nghttp2-client python3=python3)
if [[ $only == *values* ]] && values_wants replace; then tools+=("$ETCDCTL=etcd-client"); fi
wanted=$(packages_of "${tools[@]}")
# shellcheck disable=SC2086
[ -z "$wanted" ] || need_packages $wanted || exit 1

build_dkv() {
    say "building dkv in $lib_builddir"
    if [ ! -f "$lib_srcdir/configure" ]; then
        # shellcheck disable=SC2086
        need_packages $BUILD_PACKAGES || exit 1
        (cd "$lib_srcdir" && ./autogen.sh >/dev/null 2>&1) || exit 1
    fi
    mkdir -p "$lib_builddir" || exit 1
    if ! (cd "$lib_builddir" && { [ -f config.status ] || "$lib_srcdir/configure" -q; } &&
        make -s -j"$(nproc)" bench) >"$lib_builddir/peers.log" 2>&1; then
        tail -n 20 "$lib_builddir/peers.log" >&2
        exit 1
    fi
    export DKV_PLUGIN_PATH=$lib_builddir/tests/plugindir
}

[[ -x $DKVD && ($only == @(wide|values) || -x $LOAD) ]] || build_dkv
[[ "${figures[*]} " =~ ^((redis|fdatasync|failover|appends|jobs|touches)\ )*$ ]] || grpc_tools
make_work
run_rounds
report
