EXTRA_DIST += tests/etcd/election_messages.py tests/integration/harness/etcd_cluster.py
EXTRA_DIST += tests/integration/samples/data_advance.tar.xz
if ETCD_MODULE
dist_check_SCRIPTS += tests/etcd/headers.py tests/etcd/queues.py
dist_check_SCRIPTS += tests/integration/monitoring/access_log.py
dist_check_SCRIPTS += tests/integration/etcd/etcd_services.py tests/integration/security/identities.py
dist_check_SCRIPTS += tests/integration/monitoring/etcd_metrics.py tests/integration/storage/compressed_values.py
dist_check_SCRIPTS += tests/etcd/results.py tests/etcd/memory_limit.py tests/etcd/example_plugins.py
dist_check_SCRIPTS += tests/etcd/fairness.py tests/etcd/memory_reuse.py tests/etcd/lagging.py
dist_check_SCRIPTS += tests/etcd/differential.py tests/etcd/methods.py tests/etcd/cluster.py \
    tests/etcd/access.py tests/etcd/limits.py tests/etcd/flow.py tests/etcd/frozen.py
if PLUGIN_STORAGE_REDIS
if PLUGIN_STORAGE_CACHE
dist_check_SCRIPTS += tests/integration/rest/write_limits.py
endif
endif
endif
EXTRA_DIST += tests/etcd/lib.sh tests/etcd/client.py tests/etcd/messages.py tests/etcd/raw.py \
    tests/etcd/grpc_cluster.py tests/etcd/generator.py tests/etcd/check_gateway.py tests/etcd/check_keys.py \
    tests/etcd/check_watches.py tests/etcd/memory_load.py tests/etcd/small_client.py \
    tests/etcd/leaks.py tests/etcd/limited.py tests/etcd/cgroup.py
