# The stage etcd of scripts/test runs these.
EXTRA_DIST += tests/etcd/clients/lib.sh tests/etcd/clients/etcdctl.sh tests/etcd/clients/etcdctl_access.sh
EXTRA_DIST += tests/etcd/clients/patroni_lib.sh
EXTRA_DIST += tests/etcd/clients/patroni.sh tests/etcd/clients/python.sh tests/etcd/clients/python_client.py
# The stage etcd37 runs these.
EXTRA_DIST += tests/etcd/programs/patroni_migration.sh
EXTRA_DIST += tests/etcd/programs/background.py
EXTRA_DIST += tests/etcd/programs/clientv3.py tests/etcd/programs/clientv3/main.go
EXTRA_DIST += tests/etcd/programs/coredns.py tests/etcd/programs/coredns/main.go
EXTRA_DIST += tests/etcd/programs/coredns/go.mod tests/etcd/programs/coredns/go.sum
EXTRA_DIST += tests/etcd/programs/etcdctl37.py
EXTRA_DIST += tests/etcd/programs/rabbitmq.py
