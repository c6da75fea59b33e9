EXTRA_DIST +=
EXTRA_DIST += tests/etcd/lib.sh
