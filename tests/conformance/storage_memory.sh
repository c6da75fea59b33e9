#!/bin/sh
# stages: main gcc full:asan tsan
exec "$(dirname "$0")/check_storage.sh" "$@" memory
