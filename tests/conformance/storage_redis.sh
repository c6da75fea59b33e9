#!/bin/sh
# The suite on a real server.
. "${DKV_SRCDIR:?}/tests/conformance/redis_server.sh"

trap redis_stop EXIT
trap 'exit 1' HUP INT TERM
# shellcheck disable=SC2119
redis_start
"$(dirname "$0")/check_storage.sh" "$@" redis timeout=60s server="$redis_socket"
