# shellcheck shell=bash disable=SC2034,SC2154
# Moves a kube-apiserver from a real etcd to dkv and back, by the steps of the manual.

# Every object of every kind, as one line of JSON each. kube-apiserver renews its own Lease, and
# ComponentStatus describes the store.
all_objects() {
    local kinds
    kinds=$(kube api-resources --verbs list -o name |
        grep -vxE 'componentstatuses|leases\.coordination\.k8s\.io' | paste -sd ,) &&
        kube get "$kinds" -A --show-managed-fields -o json >"$work/objects.json" \
            2>>"$work/setup.log" &&
        jq -cS '.items[]' "$work/objects.json" | sort
}

same_objects() {
    all_objects >"$work/after" && cmp -s "$work/before" "$work/after" && return 0
    diff "$work/before" "$work/after" | head -n 10 | cut -c 1-300 | sed 's/^/# /'
    return 1
}

fill_etcd() {
    real_etcd_start
    store_flags=(--etcd-servers "http://$real_etcd")
    apiserver_start
    quietly create_objects test || give_up "objects are created in etcd"
    quietly kube -n test create -f <(event moved) || give_up "an event is created in etcd"
    kube -n test get configmap page-100 -o json | jq '.data.text = "moved"' >"$work/edited.json"
    all_objects >"$work/before" || give_up "the objects in etcd are listed"
    note "$("$ETCD" --version | head -n 1): $(wc -l <"$work/before") objects of" \
        "$(jq -r .kind "$work/before" | sort -u | wc -l) kinds"
    check "kube-apiserver on etcd stops" apiserver_stop
}

# The update names the resourceVersion that the object had in etcd.
updates_work() {
    local newest version
    newest=$(version_in "$work/before" max)
    version=$(kube replace -f "$work/edited.json" -o 'jsonpath={.metadata.resourceVersion}')
    note "the newest resourceVersion in etcd was $newest; the first update got $version"
    check "an object that was read from etcd is updated in dkv, to a higher resourceVersion" \
        test "${version:-0}" -gt "$newest"
    check "the same update then conflicts" fails_with Conflict kube replace -f "$work/edited.json"
    check "a custom resource is updated" \
        quietly kube -n test patch widget first --type merge -p '{"size":2}'
    check "an event, which has a lease, is deleted" quietly kube -n test delete event moved
}

# etcd gives each object a new resourceVersion.
same_but_for_versions() {
    cmp -s <(jq -c 'del(.metadata.resourceVersion)' "$work/before" | sort) \
        <(jq -c 'del(.metadata.resourceVersion)' "$work/after" | sort)
}

# version_in FILE min|max
version_in() {
    jq -s "map(.metadata.resourceVersion | tonumber) | $2" "$1"
}

watch_is_expired() {
    kube get --raw "/api/v1/namespaces/test/configmaps?watch=1&timeoutSeconds=60&resourceVersion=$1" |
        grep -q '"code":410'
}

event_has_lease() {
    "$ETCDCTL" --endpoints "$real_etcd" get /registry/events/test/back -w json | grep -q '"lease":'
}

go_back() {
    local newest oldest
    quietly kube -n test create -f <(event back) || give_up "an event is created in dkv"
    kube -n test get configmap page-101 -o json | jq '.data.text = "back"' >"$work/edited.json"
    all_objects >"$work/before" || give_up "the objects in dkv are listed"
    check "kube-apiserver on dkv stops" apiserver_stop
    way_back admin
    check "the nodes stop" cluster_stop
    store_flags=(--etcd-servers "http://$real_etcd")
    apiserver_start
    all_objects >"$work/after" || give_up "the objects in etcd are listed"
    check "back on etcd, kubectl get shows the same objects" same_but_for_versions
    newest=$(version_in "$work/before" max) oldest=$(version_in "$work/after" min)
    note "the newest resourceVersion in dkv was $newest; the oldest in etcd is $oldest"
    check "no resourceVersion has fallen" test "$oldest" -gt "$newest"
    check "a Secret of 1 MiB is intact" secret_is_intact test
    check "an event has kept its lease" event_has_lease
    check "a watch from dkv's resourceVersion gets 410" watch_is_expired "$newest"
    check "an update with dkv's resourceVersion conflicts" \
        fails_with Conflict kube replace -f "$work/edited.json"
    check "a custom resource is updated" \
        quietly kube -n test patch widget first --type merge -p '{"size":3}'
    check "kube-apiserver on etcd stops" apiserver_stop
}

test_migration() {
    fill_etcd
    secure_cluster_start
    DKVCTL_YES=1 migration_step copy admin || give_up "etcd's snapshot is restored into dkv"
    kill "$real_etcd_pid"
    wait "$real_etcd_pid"
    apiserver_start
    check "kubectl get shows the same objects, with the same resourceVersions" same_objects
    check "a Secret of 1 MiB is intact" secret_is_intact test
    updates_work
    go_back
}
