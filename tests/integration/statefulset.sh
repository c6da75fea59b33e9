#!/bin/bash
# Plays the StatefulSet of contrib/kubernetes with containers, through the procedures of docs/kubernetes.md.
# Names, user, volumes, probes and environment come from the manifest. containers.sh runs this.
#
# usage: statefulset.sh IMAGE
# shellcheck disable=SC2317
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/integration/lib.sh
. "$here/lib.sh"
image=${1:?usage: statefulset.sh IMAGE}
for tool in curl jq yq docker; do
    command -v "$tool" >/dev/null || skip_all "missing: $tool is not installed"
done
[ "$(id -u)" = 0 ] || skip_all "volumes with the owners of fsGroup need root"
make_work
network=dkvk8s$$
address=()
next_host=10

remove_all() {
    [ "$BASHPID" = "$lib_shell" ] || return 0
    docker ps -aq --filter "label=dkv.test=$network" | xargs -r docker rm -f -v >/dev/null 2>&1
    docker network rm "$network" >/dev/null 2>&1
    lib_cleanup
}
trap remove_all EXIT

yq -s . "$lib_srcdir/contrib/kubernetes/dkv.yaml" >"$work/manifest.json" || give_up "the manifest is YAML"

# manifest FILTER [JQ-OPTION...]: with $set, $pod and $container, and all objects as the input.
manifest() {
    # shellcheck disable=SC2016
    jq -r "${@:2}" '(.[] | select(.kind == "StatefulSet")) as $set | $set.spec.template.spec as $pod |
        $pod.containers[0] as $container | '"$1" "$work/manifest.json"
}

# shellcheck disable=SC2016
{
    is "the pods start in parallel" Parallel "$(manifest '$set.spec.podManagementPolicy')"
    is "the peers' Service is headless, and has pods that are not ready" "None true" "$(manifest '.[] |
        select(.kind == "Service" and .metadata.name == $set.spec.serviceName) |
        "\(.spec.clusterIP) \(.spec.publishNotReadyAddresses)"')"
    is "every selector matches the pods" true "$(manifest 'all(.[];
        (.spec.selector | .matchLabels // .) == $set.spec.template.metadata.labels)')"
    is "every port of a Service is one of the container" 0 \
        "$(manifest '[.[].spec.ports[]?.port] - [$container.ports[].containerPort] | length')"
    read -r set_name service replicas group grace < <(manifest '[$set.metadata.name, $set.spec.serviceName,
        $set.spec.replicas, $pod.securityContext.fsGroup, $pod.terminationGracePeriodSeconds] | @tsv')
}

# probe_url PROBE: with HOST in place of the pod's address.
probe_url() {
    # shellcheck disable=SC2016
    manifest '$container[$probe].httpGet as $get | ($get.scheme | ascii_downcase) + "://HOST:" +
        ($container.ports[] | select(.name == $get.port) | .containerPort | tostring) + $get.path' --arg probe "$1"
}
startup=$(probe_url startupProbe) liveness=$(probe_url livenessProbe) readiness=$(probe_url readinessProbe)

# The kubelet does not verify certificates either.
passes() { curl -s -f -k -m 5 -o /dev/null "${1/HOST/${address[$2]}}"; }

# run_options POD: the arguments of docker run that stand for the pod's specification, one in each line.
run_options() {
    # shellcheck disable=SC2016
    manifest '
        "--user=\($pod.securityContext.runAsUser):\($pod.securityContext.runAsGroup)",
        "--group-add=\($pod.securityContext.fsGroup)",
        ($container.securityContext | (select(.readOnlyRootFilesystem) | "--read-only"),
            (select(.allowPrivilegeEscalation == false) | "--security-opt=no-new-privileges"),
            "--cap-drop=\(.capabilities.drop[])"),
        (reduce $container.env[] as $variable ({}; . as $known | .[$variable.name] =
            if $variable.valueFrom.fieldRef.fieldPath == "metadata.name" then $name
            else $variable.value | gsub("\\$\\((?<name>\\w+)\\)"; $known[.name]) end) |
            to_entries[] | "--env=\(.key)=\(.value)"),
        ($container.volumeMounts[] | .name as $volume |
            (first($pod.volumes[] | select(.name == $volume) | .secret.secretName) // "\($volume)-\($name)") as $dir |
            "--volume=\($work)/\($dir):\(.mountPath)\(if .readOnly then ":ro" else "" end)")' \
        --arg name "$1" --arg work "$work"
}

# make_secret NAME FILE...: laid out as the kubelet does it, with links into a hidden directory.
make_secret() {
    local dir=$work/$1 mode file
    # shellcheck disable=SC2016
    mode=$(manifest '$pod.volumes[].secret | select(.secretName == $name) | .defaultMode' --arg name "$1")
    install -d -m 3777 -g "$group" "$dir" && install -d -m 2755 -g "$group" "$dir/..1" &&
        install -m "$(printf %o "$mode")" -g "$group" "${@:2}" "$dir/..1" && ln -s ..1 "$dir/..data" || return
    for file in "${@:2}"; do ln -s "..data/${file##*/}" "$dir/${file##*/}"; done
}

# pod_start ORDINAL: each pod gets an address that none has had.
pod_start() {
    local pod=$set_name-$1 options
    [ -d "$work/data-$pod" ] || install -d -m 2775 -g "$group" "$work/data-$pod" "$work/data-$pod/lost+found"
    mapfile -t options < <(run_options "$pod")
    address[$1]=${subnet%.*}.$((next_host++))
    docker run -d --name "$network-$1" --label "dkv.test=$network" --hostname "$pod" --restart always \
        --network "$network" --network-alias "$pod.$service" --ip "${address[$1]}" --dns 127.0.0.1 \
        "${options[@]}" "${added_environment[@]}" "$image" >>"$work/docker.log" 2>&1
}

pod_delete() {
    docker stop -t "$grace" "$network-$1" >/dev/null
    docker logs "$network-$1" >>"$work/$set_name-$1.log" 2>&1
    exit_code=$(docker inspect -f '{{.State.ExitCode}}' "$network-$1")
    docker rm -v "$network-$1" >/dev/null
}

await_ready() {
    local i
    for i in "$@"; do
        wait_for 60 passes "$startup" "$i" && wait_for 60 passes "$readiness" "$i" && continue
        docker logs "$network-$i" >>"$work/$set_name-$i.log" 2>&1
        give_up "$set_name-$i becomes ready"
    done
}

kubectl_exec() { docker exec "$network-$1" "${@:2}"; }

# api ORDINAL PATH [CURL-OPTION...]: as a client of the Service, which verifies the name dkv.
api() {
    curl -s -f -m 10 --cacert "$work/prod/ca/ca.pem" --resolve "dkv:8500:${address[$1]}" \
        -H "Authorization: Bearer $token" "${@:3}" "https://dkv:8500$2"
}

has_voters() {
    [ "$(api 0 /cluster/members | jq -r '[.members[] | select(.role != "learner" and .role != "joining" and
        .state == "ok")] as $voters | "\($voters | length) of \(.members | length)"')" = "$1 of $1" ]
}

writes() { api "$1" "/kv/$2" -X PUT --data-binary "value of $2"; }
reads() { [ "$(api "$1" "/kv/$2")" = "value of $2" ]; }

# Docker assigns a chosen address only in a subnet that was named, so it chooses the subnet first.
make_network() {
    docker network create --internal "$network" &&
        subnet=$(docker network inspect -f '{{(index .IPAM.Config 0).Subnet}}' "$network") &&
        docker network rm "$network" && docker network create --internal --subnet "$subnet" "$network"
}
make_network >"$work/network.log" 2>&1 || give_up "a network is created"

# --- first start ---

awk '/^<!-- run: secrets -->/ { getline; inside = 1; next } /^```/ { inside = 0 } inside' \
    "$lib_srcdir/docs/kubernetes.md" | docker run --rm -i --network none --user 0 --volume "$work:/files" \
    --workdir /files --entrypoint sh "$image" -e >"$work/secrets.log" 2>&1 || give_up "the page's commands make secrets"
mkdir "$work/tls" "$work/token"
while read -r secret file content; do
    base64 -d <<<"$content" >"$work/${secret#dkv-}/$file"
done < <(yq -r '"\(.metadata.name) \(.data | to_entries[] | "\(.key) \(.value)")"' "$work/prod/secrets.yaml")
check "the key of the CA is not in the Secret" test ! -e "$work/tls/ca.key"
make_secret dkv-tls "$work"/tls/* || give_up "the Secret dkv-tls is laid out"
make_secret dkv-token "$work/token/root" || give_up "the Secret dkv-token is laid out"
token=$(cat "$work/token/root")

added_environment=()
pod_start 0
check "a pod without a quorum is alive" wait_for 60 passes "$liveness" 0
is "and is not ready" 503 "$(status_of -k "${readiness/HOST/${address[0]}}")"
for ((i = 1; i < replicas; i++)); do pod_start "$i"; done
await_ready 0 1 2
check "a write through one pod" wait_for 60 writes 0 first
check "is read through another" wait_for 60 reads 2 first
is "a request without a token is refused" 401 "$(status_of -k "https://${address[0]}:8500/kv/first")"
# range ORDINAL [CURL-OPTION...]: reads the key `first` through etcd's API.
range() {
    curl -s -m 10 --cacert "$work/prod/ca/ca.pem" --resolve "dkv:2379:${address[$1]}" --data '{"key":"Zmlyc3Q="}' \
        "${@:2}" https://dkv:2379/v3/kv/range
}
is "etcd's API has the key" 'value of first' "$(range 2 -H "Authorization: $token" | jq -r '.kvs[].value | @base64d')"
is "and needs a token too" 'etcdserver: user name is empty' "$(range 2 | jq -r .message)"
is_healthy() { kubectl_exec "$1" dkvctl status >"$work/status.log" 2>&1; }
check "dkvctl status in a pod finds the cluster healthy" wait_for 60 is_healthy 0
has_metrics() { curl -s -f -m 10 "http://${address[1]}:9500/metrics" | grep -c '^dkv_raft_has_leader 1' >/dev/null; }
check "metrics need no token" wait_for 60 has_metrics

# --- rolling restart ---

added_environment=(--env=DKV_CLUSTER_BOOTSTRAP=no)
for i in 2 1 0; do
    pod_delete "$i"
    is "$set_name-$i stops within its grace period" 0 "$exit_code"
    check "the others take writes meanwhile" wait_for 60 writes $(((i + 1) % 3)) "without-$i"
    pod_start "$i"
    await_ready "$i"
    check "at its new address it has that write" wait_for 60 reads "$i" "without-$i"
done

# --- scale from 3 to 5 and back ---

pod_start 3
pod_start 4
await_ready 3 4
check "two new replicas become voters" wait_for 60 has_voters 5
check "and have the data" wait_for 60 reads 4 first
removes() { kubectl_exec 0 dkvctl members remove "$set_name-$1" --yes >>"$work/remove.log" 2>&1 || has_voters "$1"; }
for i in 4 3; do
    pod_delete "$i"
    check "$set_name-$i is removed" wait_for 60 removes "$i"
    rm -rf "$work/data-$set_name-$i"
    check "$i voters are left" wait_for 60 has_voters "$i"
done
pod_start 3
await_ready 3
check "a removed name can return with a new volume" wait_for 60 has_voters 4
pod_delete 3
wait_for 60 removes 3 || give_up "$set_name-3 is removed again"

# --- a lost volume ---

docker rm -f -v "$network-1" >/dev/null
rm -rf "$work/data-$set_name-1"
check "two pods take writes" wait_for 60 writes 0 during-loss
pod_start 1
await_ready 1
check "the pod with an empty volume votes again" wait_for 60 has_voters 3
for key in first without-0 during-loss; do check "and has $key" wait_for 60 reads 1 "$key"; done
pod_delete 2
check "it makes a quorum with one other pod" wait_for 60 writes 1 last
finish
