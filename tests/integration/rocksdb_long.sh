#!/bin/bash
# The storage rocksdb on a full disk, with mass deletes, and in exchange for each other storage.
set -u
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

# A small disk is mounted in a namespace of its own.
if [ -z "${INSIDE_NAMESPACES:-}" ]; then
    flags=-rm
    [ "$(id -u)" != 0 ] || flags=-m
    unshare "$flags" true 2>/dev/null || skip_all "this user may not make namespaces"
    INSIDE_NAMESPACES=1 exec unshare "$flags" bash "$0" "$@"
fi

export DKV_NODE_ALLOW_ANY_FILESYSTEM=yes
run_python "$(dirname "$0")/rocksdb.py" "${@:-test_long}"
