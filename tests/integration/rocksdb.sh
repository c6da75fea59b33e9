#!/bin/bash
# Real nodes on the storage rocksdb. rocksdb_long.sh has the scenarios that take longer.
set -u
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"
run_python "$(dirname "$0")/rocksdb.py" "${@:-test_quick}"
