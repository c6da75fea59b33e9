#!/bin/sh
# So large that nearly everything stays.
exec "$(dirname "$0")/check_storage.sh" "$@" 'cache(trie)'
