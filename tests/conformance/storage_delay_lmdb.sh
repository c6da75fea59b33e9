#!/bin/sh
# Small commits, so that reads and snapshots meet them.
#
# Stacked storages are left to --full.
# stages: full:gcc full:asan tsan
# order: first
exec "$(dirname "$0")/check_storage.sh" "$@" 'delay(lmdb)' delay=0ms \
    lmdb.commit_ops=50 lmdb.commit_interval=5ms
