#!/bin/bash
# The longest step of the Raft thread under requests at the limits. --help lists the options.
set -u
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/../integration/nodes.sh"
need_tool "${CC:-cc}"
need_module grpc
need_module etcd3
run_python "$(dirname "$0")/steps/main.py" "$@"
