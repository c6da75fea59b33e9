#!/bin/sh
# With so little memory, most reads go to the files and RocksDB flushes by itself.
#
# ThreadSanitizer does not see the atomics of a library that was built without it.
# stages: gcc full:asan
# order: first
exec "$(dirname "$0")/check_storage.sh" "$@" rocksdb cache_size=64K write_buffer=256K open_files=20
