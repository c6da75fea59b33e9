# shellcheck shell=bash disable=SC2154
# A kube-apiserver on three nodes. Under a workload each node is restarted, then the leader is
# killed, and then all at once. While a node is down, kubectl uses the other two.

workload_pid=
watch_pid=
expected_events=
all_roles=

objects_work() {
    kube -n test create deployment "$1" --image localhost/shop &&
        kube -n test scale deployment "$1" --replicas 3 &&
        [ "$(kube -n test get deployment "$1" -o 'jsonpath={.spec.replicas}')" = 3 ] &&
        kube -n test delete deployment "$1" &&
        fails_with NotFound kube -n test get deployment "$1"
}

# The watch of widgets has to show each of these changes.
custom_resources_work() {
    expected_events+="ADDED $1 1,MODIFIED $1 2,DELETED $1 2,"
    widget "$1" 1 | kube -n test create -o json -f - >"$work/stale.json" &&
        kube -n test patch widget "$1" --type merge -p '{"size":2}' &&
        fails_with Conflict kube replace -f "$work/stale.json" &&
        kube -n test delete widget "$1"
}

# The cache of ClusterRoles is turned off, so that their pages come from dkv.
pages_work() {
    is "$1: pages from the cache" "$(seq -f configmap/page-%g 100 159)" \
        "$(kube -n test get configmaps --chunk-size 7 -o name)"
    is "$1: pages from the store" "$all_roles" "$(kube get clusterroles --chunk-size 7 -o name)"
}

# use_kubectl NAME: for the objects, and in the names of the results.
use_kubectl() {
    check "$1: an object is created, scaled and deleted" quietly objects_work "$1"
    check "$1: a custom resource is changed, and a stale update conflicts" \
        quietly custom_resources_work "$1"
    pages_work "$1"
    check "$1: an event is created" quietly kube -n test create -f <(event "$1")
}

watch_widgets() {
    : >"$work/widgets"
    "${kubectl[@]}" -n test get widgets --watch --output-watch-events \
        -o 'jsonpath={.type} {.object.metadata.name} {.object.size},' >"$work/widgets" \
        2>"$work/watch.log" </dev/null &
    watch_pid=$!
    lib_tests_pids+=("$watch_pid")
    expected_events='ADDED first 1,'
    wait_for 60 watch_is_complete || give_up "kubectl watches"
}

watch_is_complete() {
    [ "$(<"$work/widgets")" = "$expected_events" ]
}

workload_start() {
    quietly kube create namespace "$1" || give_up "the namespace $1 is created"
    : >"$work/workload.out"
    "$bin/workload" -kubeconfig "$work/kubeconfig" -namespace "$1" >"$work/workload.out" \
        2>"$work/workload.log" </dev/null &
    workload_pid=$!
    lib_tests_pids+=("$workload_pid")
    workload_advances
}

workload_advances() {
    local rounds
    rounds=$(wc -l <"$work/workload.out")
    wait_for 60 has_rounds $((rounds + 50)) || give_up "the workload advances"
}

has_rounds() {
    kill -0 "$workload_pid" 2>/dev/null || give_up "the workload runs"
    [ "$(wc -l <"$work/workload.out")" -ge "$1" ]
}

# workload_stop NAME: prints its counts, and checks those that no fault excuses.
workload_stop() {
    kill -TERM "$workload_pid"
    wait "$workload_pid" || give_up "$1: the workload ends"
    note "$1: $(tail -n 1 "$work/workload.out")"
    head -n 10 "$work/workload.log" | cut -c 1-200 | sed 's/^/# /'
    is "$1: no answer is wrong" 0 "$(workload_count wrong)"
    is "$1: the watch has each acknowledged write" 0 "$(workload_count missed_events)"
}

workload_count() {
    tail -n 1 "$work/workload.out" | jq ".$1"
}

# Each resource with a cache, and how often that has listed.
cache_lists() {
    kube get --raw /metrics | grep '^apiserver_watch_cache_initializations_total'
}

# caches_are_kept NAME: compares with $work/caches.
caches_are_kept() {
    local resource again
    # A consistent list waits for its cache, which has then noticed the end of its watch.
    for resource in pods secrets services widgets; do quietly kube get "$resource" -A; done
    cache_lists >"$work/caches.now"
    again=$(grep -cvxFf "$work/caches" "$work/caches.now")
    note "$1: $again of $(wc -l <"$work/caches.now") caches have listed again"
    is "$1: no cache lists again" "$(<"$work/caches")" "$(<"$work/caches.now")"
}

node_returns() {
    node_start "$1"
    wait_for 60 node_serves "$1" || give_up "n$1 is ready again"
    workload_advances
}

rolling_restart() {
    local i name="rolling restart"
    cache_lists >"$work/caches" || give_up "kube-apiserver counts the lists of its caches"
    workload_start restart
    for i in 1 2 3; do
        check "n$i stops" node_stop "$i"
        workload_advances
        use_kubectl "without-n$i"
        node_returns "$i"
    done
    workload_stop "$name"
    is "$name: no request fails" 0 "$(workload_count failed)"
    is "$name: no watch ends" 0 "$(workload_count ended_watches)"
    caches_are_kept "$name"
}

progress_notices() {
    kube get --raw /metrics | awk '/^etcd_bookmark_(counts|total).*"limitranges"/ { n = $2 } END { print n + 0 }'
}

has_progress_notices() {
    poll_slowly
    [ "$(progress_notices)" -ge "$1" ]
}

# Writes that are in flight fail, because etcd's client never repeats one.
kill_leader() {
    local victim name="leader killed"
    cache_lists >"$work/caches"
    workload_start kill
    victim=$(wait_for 60 find_leader) || give_up "there is a leader"
    node_kill "$victim"
    workload_advances
    use_kubectl without-leader
    node_returns "$victim"
    workload_stop "$name"
    caches_are_kept "$name"
}

# A cache whose watch gets 410 lists again, and the workload ends if its own does.
kill_all() {
    local i name="all nodes killed"
    cache_lists >"$work/caches"
    workload_start outage
    kill -KILL "${pids[@]:1:3}"
    for i in 1 2 3; do node_kill "$i"; done
    for i in 1 2 3; do node_start "$i"; done
    for i in 1 2 3; do wait_for 60 node_serves "$i" || give_up "n$i is ready again"; done
    workload_advances
    use_kubectl after-outage
    workload_stop "$name"
    is "$name: no watch ends" 0 "$(workload_count ended_watches)"
    caches_are_kept "$name"
}

events_are_gone() {
    local events
    poll_slowly
    events=$(kube -n test get events -o name) && [ -z "$events" ]
}

# is_expired PATH
is_expired() {
    poll_slowly
    fails_with Expired kube get --raw "$1"
}

# The addresses of its sockets, both local and remote, other than 127.0.0.1.
foreign_addresses() {
    ss -Htuanp | awk -v process="pid=$apiserver_pid," 'index($0, process) {
        sockets++
        if ($5 !~ /^127\.0\.0\.1:/ || ($2 != "LISTEN" && $6 !~ /^127\.0\.0\.1:/)) print $5, $6 }
        END { if (!sockets) print "no sockets" }'
}

test_apiserver() {
    local token roles=/apis/rbac.authorization.k8s.io/v1/clusterroles
    secure_cluster_start
    apiserver_start --event-ttl 15s --etcd-compaction-interval 10s \
        --watch-cache-sizes 'clusterroles.rbac.authorization.k8s.io#0'
    quietly create_objects test || give_up "objects are created"
    all_roles=$(kube get clusterroles --chunk-size 0 -o name | grep .) || give_up "there are roles"
    token=$(kube get --raw "$roles?limit=1" | jq -r .metadata.continue)
    watch_widgets
    use_kubectl all-nodes

    rolling_restart
    kill_leader
    kill_all
    check "idle watches get progress notices" wait_for 60 has_progress_notices $(($(progress_notices) + 1))

    wait_for 60 watch_is_complete
    is "one watch of kubectl has shown each change once" "$expected_events" "$(<"$work/widgets")"
    kill "$watch_pid"
    check "a Secret of 1 MiB is intact" secret_is_intact test
    check "the events expire" wait_for 60 events_are_gone
    check "compaction lets a continue token expire" \
        wait_for 60 is_expired "$roles?limit=1&continue=$token"
    is "kube-apiserver uses only loopback" "" "$(foreign_addresses)"
    check "kube-apiserver stops" apiserver_stop
    check "the nodes stop" cluster_stop
}
