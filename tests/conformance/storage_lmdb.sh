#!/bin/sh
# stages: main gcc full:asan tsan
# order: first
exec "$(dirname "$0")/check_storage.sh" "$@" lmdb
