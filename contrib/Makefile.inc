nobase_dist_doc_DATA += contrib/kubernetes/dkv.yaml contrib/monitoring/alerts.yml \
    contrib/monitoring/alerts_test.yml contrib/monitoring/dashboard.json contrib/monitoring/prometheus.yml
nobase_dist_doc_DATA += contrib/compose/archive.yml contrib/kubernetes/archive.yaml \
    contrib/kubernetes/kustomization.yaml
EXTRA_DIST += contrib/rpm/dkv.spec \
    debian/changelog debian/control debian/copyright debian/dkv-dev.install debian/dkv.install debian/rules \
    debian/dkv-rocksdb.install debian/source/format
