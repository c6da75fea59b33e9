#!/bin/bash
# The benchmark against etcd runs to its end on a small store.
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../integration/harness/lib.sh"
need_tool go etcdctl

# A busy machine may not reach the fixed rates of puts, so their rows are left out.
table=$("$lib_srcdir/tests/bench/peers.sh" --only values --quick --keys 2000 --seconds 0.1 --settle 1 \
    --rows 'peak|get|list|past|files|replace|delete')
is "every row is measured" 0 "$?"
check "the table has the last row" grep -q '^| delete: 800 large keys' <<<"$table"
finish
