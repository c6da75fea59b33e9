#!/bin/sh
# So small that entries are evicted all the time, and every answer of the inner store comes late.
#
# Stacked storages are left to --full.
# stages: full:gcc full:asan tsan
exec "$(dirname "$0")/check_storage.sh" "$@" 'cache(delay(memory))' size=64K delay.delay=0ms
