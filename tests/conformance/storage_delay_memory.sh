#!/bin/sh
# Every answer comes in the next turn of the loop: late, but not for long.
exec "$(dirname "$0")/check_storage.sh" "$@" 'delay(memory)' delay=0ms
