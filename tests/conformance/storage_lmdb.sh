#!/bin/sh
# order: first

# Opening the store 2,000 times takes a quarter of the whole time.
export COSTLY_CASES=40
exec "$(dirname "$0")/check_storage.sh" "$@" lmdb
