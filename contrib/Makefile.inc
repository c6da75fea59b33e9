nobase_dist_doc_DATA += contrib/kubernetes/dkv.yaml contrib/monitoring/alerts.yml \
    contrib/monitoring/alerts_test.yml contrib/monitoring/dashboard.json contrib/monitoring/prometheus.yml
EXTRA_DIST += contrib/rpm/dkv.spec \
    debian/changelog debian/control debian/copyright debian/dkv-dev.install debian/dkv.install debian/rules \
    debian/source/format
