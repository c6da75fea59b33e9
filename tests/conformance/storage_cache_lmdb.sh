#!/bin/sh
# So small that entries are evicted all the time.
#
# Stacked storages are left to --full, where sanitizers see the cache and `delay` over one storage each.
# stages: full:gcc
# order: first
exec "$(dirname "$0")/check_storage.sh" "$@" 'cache(lmdb)' size=64K
