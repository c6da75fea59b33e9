#!/bin/sh
exec "$(dirname "$0")/check_storage.sh" "$@" memory
