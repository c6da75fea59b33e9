#!/bin/sh
# Every answer comes in the next turn of the loop: late, but not for long.
#
# Stacked storages are left to --full, where sanitizers see the cache and `delay` over one storage each.
# stages: full:gcc
exec "$(dirname "$0")/check_storage.sh" "$@" 'delay(memory)' delay=0ms
