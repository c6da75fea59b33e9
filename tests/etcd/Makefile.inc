EXTRA_DIST += tests/etcd/check_results.py
EXTRA_DIST += tests/etcd/election_messages.py tests/integration/etcd_cluster.py
if ETCD_MODULE
dist_check_SCRIPTS += tests/integration/etcd_services.py
dist_check_SCRIPTS += tests/etcd/results.sh
dist_check_SCRIPTS += tests/etcd/differential.sh tests/etcd/methods.sh tests/etcd/cluster.sh \
    tests/etcd/access.sh tests/etcd/limits.sh tests/etcd/flow.sh
if PLUGIN_STORAGE_REDIS
if PLUGIN_STORAGE_CACHE
dist_check_SCRIPTS += tests/integration/write_limits.py
endif
endif
endif
EXTRA_DIST += tests/etcd/lib.sh tests/etcd/client.py tests/etcd/messages.py tests/etcd/nodes.py \
    tests/etcd/raw.py tests/etcd/tap.py tests/etcd/differential.py tests/etcd/generator.py \
    tests/etcd/check_access.py tests/etcd/check_cluster.py tests/etcd/check_gateway.py \
    tests/etcd/check_keys.py tests/etcd/check_limits.py tests/etcd/check_flow.py \
    tests/etcd/check_watches.py
