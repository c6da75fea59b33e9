"""The storage rocksdb on a full disk, with mass deletes, and in exchange for each other storage."""
# needs: namespace:mount
import rocksdb

rocksdb.main("long")
