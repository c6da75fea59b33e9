#!/usr/bin/env bash
# Rebuilt clusters, restores without room, and backup volumes that come and go.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/nodes.sh"

need_tool redis-server redis-cli

# Small disks are mounted in a namespace of its own.
if [ -z "${INSIDE_NAMESPACES:-}" ]; then
    flags=-rm
    [ "$(id -u)" != 0 ] || flags=-m
    unshare "$flags" true 2>/dev/null || skip_all "this user may not make namespaces"
    INSIDE_NAMESPACES=1 exec unshare "$flags" bash "$0" "$@"
fi

export DKV_NODE_ALLOW_ANY_FILESYSTEM=yes
run_python "$lib_srcdir/tests/integration/worst_day.py" "$@"
