# The stages clients and etcd37 of scripts/test run these.
EXTRA_DIST += tests/ordinary/main.py tests/ordinary/deployment.py tests/ordinary/service.py \
    tests/ordinary/stock_clients.py tests/ordinary/http_libraries.py tests/ordinary/proxies.py \
    tests/ordinary/driver.py tests/ordinary/fetch.mjs tests/ordinary/nethttp/main.go \
    tests/ordinary/clientv3/main.go tests/ordinary/two_clusters.py
