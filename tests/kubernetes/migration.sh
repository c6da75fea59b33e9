# shellcheck shell=bash disable=SC2034,SC2154
# Moves a kube-apiserver from a real etcd to dkv, by the steps of docs/etcd.md.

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
    newest=$(jq -s 'map(.metadata.resourceVersion | tonumber) | max' "$work/before")
    version=$(kube replace -f "$work/edited.json" -o 'jsonpath={.metadata.resourceVersion}')
    note "the newest resourceVersion in etcd was $newest; the first update got $version"
    check "an object that was read from etcd is updated in dkv, to a higher resourceVersion" \
        test "${version:-0}" -gt "$newest"
    check "the same update then conflicts" fails_with Conflict kube replace -f "$work/edited.json"
    check "a custom resource is updated" \
        quietly kube -n test patch widget first --type merge -p '{"size":2}'
    check "an event, which has a lease, is deleted" quietly kube -n test delete event moved
}

test_migration() {
    fill_etcd
    quietly "$DKVCTL" snapshot from-etcd --value-max 2MiB "http://$real_etcd" \
        "$work/etcd.backup" || give_up "dkvctl snapshot from-etcd makes a backup"
    sed 's/^/# /' "$work/output"
    kill "$real_etcd_pid"
    wait "$real_etcd_pid"
    secure_cluster_start
    quietly admin snapshot restore --yes "$work/etcd.backup" || give_up "dkv restores the backup"
    apiserver_start
    check "kubectl get shows the same objects, with the same resourceVersions" same_objects
    check "a Secret of 1 MiB is intact" secret_is_intact test
    updates_work
    check "kube-apiserver on dkv stops" apiserver_stop
    check "the nodes stop" cluster_stop
}
