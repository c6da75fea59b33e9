EXTRA_DIST += tests/bench/etcd/lib.sh tests/bench/etcd/h2load.py \
    tests/bench/etcd/go.mod tests/bench/etcd/go.sum tests/bench/etcd/data.go tests/bench/etcd/kv.go \
    tests/bench/etcd/list.go tests/bench/etcd/loop.go tests/bench/etcd/main.go \
    tests/bench/etcd/mix.go tests/bench/etcd/watches.go
EXTRA_DIST += tests/bench/etcd/documents.go tests/bench/etcd/resume.go
EXTRA_DIST += tests/bench/operations.sh tests/bench/etcd/steady.go tests/bench/etcd/steady_ledger.go \
    tests/bench/etcd/steady_usage.go
EXTRA_DIST += tests/bench/peers_wide.sh tests/bench/etcd/wide.go tests/bench/etcd/wide_cluster.go \
    tests/bench/etcd/wide_keys.go tests/bench/etcd/wide_leases.go tests/bench/etcd/wide_locks.go \
    tests/bench/etcd/wide_other.go tests/bench/etcd/wide_reads.go tests/bench/etcd/wide_rows.go \
    tests/bench/etcd/wide_watches.go tests/bench/etcd/wide_writes.go
EXTRA_DIST += tests/bench/peers_applications.sh tests/bench/etcd/wide_applications.go
EXTRA_DIST += tests/bench/peers_values.sh tests/bench/etcd/operate.sh tests/bench/etcd/values.go \
    tests/bench/etcd/values_cost.go tests/bench/etcd/values_store.go
