#!/bin/sh
# So small that entries are evicted all the time.
exec "$(dirname "$0")/check_storage.sh" "$@" 'cache(memory)' size=64K
