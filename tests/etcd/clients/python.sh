#!/bin/bash
# The library python3-etcd3 against three nodes. It uses the gRPC library in C, not the one in Go.
set -u
here=$(dirname "$0")
# shellcheck source=tests/etcd/clients/lib.sh
. "$here/lib.sh"
need_tool curl
need_module etcd3
start_three_nodes 3s

timeout 900 "$PYTHON" -B "$here/python_client.py" "${etcd[@]}" >"$work/results" 2>"$work/python.log"
rc=$?
while read -r verdict name; do "$verdict" "$name"; done < <(grep -E '^(ok|not_ok) ' "$work/results")
[ "$rc" = 0 ] || give_up "the client ends with $rc"
finish
