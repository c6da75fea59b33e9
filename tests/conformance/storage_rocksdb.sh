#!/bin/sh
# With so little memory, most reads go to the files and RocksDB flushes by itself.
#
# ThreadSanitizer does not see the atomics of a library that was built without it.
# stages: gcc full:asan
# order: first

# Opening the store 2,000 times takes a third of the whole time.
export COSTLY_CASES=40
exec "$(dirname "$0")/check_storage.sh" "$@" rocksdb cache_size=64K write_buffer=256K open_files=20
