"""The storage rocksdb on a full disk, with mass deletes, and in exchange for each other storage."""
# needs: namespace:mount
# ThreadSanitizer does not see the atomics of a library that was built without it.
# stages: full:gcc full:asan
import rocksdb

rocksdb.main("long")
