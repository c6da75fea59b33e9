#!/bin/sh
# On a real server.
#
# Stacked storages are left to --full, where sanitizers see the cache and `delay` over one storage each.
# stages: full:gcc
. "${DKV_SRCDIR:?}/tests/conformance/redis_server.sh"

trap redis_stop EXIT
trap 'exit 1' HUP INT TERM
# shellcheck disable=SC2119
redis_start
"$(dirname "$0")/check_storage.sh" "$@" 'cache(redis)' size=1M redis.timeout=60s redis.server="$redis_socket"
