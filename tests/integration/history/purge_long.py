"""dkvctl purge with each storage, a member that is down, crashes, small disks and an archive."""
# needs: plugin:lmdb namespace:mount
# stages: full:gcc full:asan
import purge

purge.main(vars(purge), "long", "rocksdb", "redis")
