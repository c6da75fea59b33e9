#!/bin/sh
# The suite on a real server.
# stages: main full:gcc full:asan tsan
. "${DKV_SRCDIR:?}/tests/conformance/redis_server.sh"

# These open the store 2,500 times, and fill it with many keys.
export COSTLY_CASES=40,42
trap redis_stop EXIT
trap 'exit 1' HUP INT TERM
# shellcheck disable=SC2119
redis_start
"$(dirname "$0")/check_storage.sh" "$@" redis timeout=60s server="$redis_socket"
