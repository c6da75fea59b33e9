#!/bin/bash
# Builds etcd's Go client, and etcd unless ETCD names it, and runs degraded/distance.py. See --help.
set -u -o pipefail
# shellcheck source=tests/bench/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/bench/figures.sh
. "$bench_dir/figures.sh"
# shellcheck source=tests/bench/etcd/lib.sh
. "$bench_dir/etcd/lib.sh"

# The benchmark's namespace has no network from which Go could get its modules.
grpc_tools
[ -n "$grpc_client" ] || refuse "${footnotes[0]}"
ETCD=$ETCD GRPC_CLIENT=$grpc_client "$bench_dir/../python.sh" "$bench_dir/degraded/distance.py" "$@"
