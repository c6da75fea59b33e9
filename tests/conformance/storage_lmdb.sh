#!/bin/sh
# order: first
exec "$(dirname "$0")/check_storage.sh" "$@" lmdb
