# The stage etcd of scripts/test runs these.
EXTRA_DIST += tests/etcd/clients/lib.sh tests/etcd/clients/etcdctl.sh tests/etcd/clients/etcdctl_access.sh
EXTRA_DIST += tests/etcd/clients/patroni.sh tests/etcd/clients/python.sh tests/etcd/clients/python_client.py
