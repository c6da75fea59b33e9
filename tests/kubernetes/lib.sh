# shellcheck shell=bash disable=SC2034,SC2154
# Three nodes with mutual TLS and tokens, a kube-apiserver, and kubectl. All stay on loopback.

apiserver_pid=
store_flags=()
kubectl=()

# secure_cluster_start: three empty nodes; $store_flags points a kube-apiserver at them.
secure_cluster_start() {
    local i certs=$work/certs
    rm -rf "$work"/n[123] "$work/token"
    if ! "$lib_srcdir/scripts/make-certs" --client admin --client kube-apiserver "$certs" n1 n2 n3 ||
        ! "$DKVD" --make-token "$work/token"; then
        give_up "certificates and a token are made"
    fi >"$work/setup.log" 2>&1
    # The pauses that this test reports are those of the default.
    election_timeout=
    etcd_cluster_new 3 lmdb '[access]' 'mode = token' "token_file = $work/token" \
        '[transport]' 'plugin = tls'
    for i in 1 2 3; do
        printf '%s\n' '[transport "tls"]' "cert = $certs/n$i.pem" "key = $certs/n$i.key" \
            "ca = $certs/ca.pem" 'client_certs = required' >>"$work/n$i.conf"
    done
    cluster_start
    for i in 1 2 3; do wait_for 60 node_serves "$i" || give_up "n$i is ready"; done
    admin token create --certificate kube-apiserver kubernetes \
        'allow read *' 'allow write *' 'allow list *' >>"$work/setup.log" 2>&1 ||
        give_up "the certificate of kube-apiserver gets its rights"
    store_flags=(--etcd-servers "https://${etcd[1]},https://${etcd[2]},https://${etcd[3]}"
        --etcd-cafile "$certs/ca.pem" --etcd-certfile "$certs/kube-apiserver.pem"
        --etcd-keyfile "$certs/kube-apiserver.key")
}

cluster_stop() {
    local i status=0
    for i in 1 2 3; do node_stop "$i" || status=1; done
    return "$status"
}

# admin ARGUMENT...: dkvctl with all rights.
admin() {
    DKVCTL_ENDPOINTS=${http[1]},${http[2]},${http[3]} "$DKVCTL" --cacert "$work/certs/ca.pem" \
        --cert "$work/certs/admin.pem" --key "$work/certs/admin.key" --token-file "$work/token" "$@"
}

# admin_get NODE PATH
admin_get() {
    curl -sf -m 30 --cacert "$work/certs/ca.pem" --cert "$work/certs/admin.pem" \
        --key "$work/certs/admin.key" -H "Authorization: Bearer $(<"$work/token")" \
        "https://${http[$1]}$2"
}

node_serves() {
    admin_get "$1" /readyz >/dev/null
}

# Prints the number of the leader; false if there is none.
find_leader() {
    local i
    for i in 1 2 3; do
        [[ $(admin_get "$i" /node) != *'"role":"leader"'* ]] || { echo "$i" && return 0; }
    done
    return 1
}

# write_kubeconfig PORT
write_kubeconfig() {
    cat >"$work/kubeconfig" <<TEXT
apiVersion: v1
kind: Config
clusters:
- name: test
  cluster: {server: "https://127.0.0.1:$1", certificate-authority: "$work/kube/ca.pem"}
users:
- name: test
  user: {client-certificate: "$work/kube/kubectl.pem", client-key: "$work/kube/kubectl.key"}
contexts:
- name: test
  context: {cluster: test, user: test}
current-context: test
TEXT
}

# apiserver_start FLAG...: starts it on the store of $store_flags, and waits until it is ready.
#
# By default it would listen on all addresses and advertise that of the default route. The endpoint
# reconciler refuses a loopback address. Webhooks and aggregated APIs, which it would call, exist
# only if objects name them. RBAC is on for the many objects that it creates.
apiserver_start() {
    local port certs=$work/kube
    [ -d "$certs" ] ||
        "$lib_srcdir/scripts/make-certs" --client kubectl "$certs" apiserver accounts >/dev/null ||
        give_up "the certificates of Kubernetes are made"
    port=$(free_ports 1) || give_up "no free ports"
    write_kubeconfig "$port"
    kubectl=("$bin/kubectl" --kubeconfig "$work/kubeconfig" --cache-dir "$work/kube/cache")
    "$bin/kube-apiserver" "${store_flags[@]}" \
        --bind-address 127.0.0.1 --secure-port "$port" --advertise-address 127.0.0.1 \
        --endpoint-reconciler-type none --service-cluster-ip-range 127.1.0.0/24 \
        --disable-admission-plugins MutatingAdmissionWebhook,ValidatingAdmissionWebhook \
        --cert-dir "$certs" --tls-cert-file "$certs/apiserver.pem" \
        --tls-private-key-file "$certs/apiserver.key" --client-ca-file "$certs/ca.pem" \
        --anonymous-auth=false --authorization-mode RBAC,AlwaysAllow \
        --service-account-issuer https://127.0.0.1 --service-account-key-file "$certs/accounts.pem" \
        --service-account-signing-key-file "$certs/accounts.key" \
        "$@" >>"$work/apiserver.log" 2>&1 </dev/null &
    apiserver_pid=$!
    lib_tests_pids+=("$apiserver_pid")
    wait_for 300 apiserver_serves || give_up "kube-apiserver is ready"
}

apiserver_serves() {
    kill -0 "$apiserver_pid" 2>/dev/null || give_up "kube-apiserver runs"
    poll_slowly
    kube get --raw /readyz >/dev/null 2>&1
}

apiserver_stop() {
    kill -TERM "$apiserver_pid"
    wait "$apiserver_pid"
}

# Starting kubectl is expensive, so conditions that do it are polled less often.
poll_slowly() {
    nap 0.5
}

kube() {
    "${kubectl[@]}" --request-timeout 2m "$@"
}

# quietly COMMAND...: shows its output only if it fails.
quietly() {
    "$@" >"$work/output" 2>&1 && return 0
    head -n 10 "$work/output" | sed 's/^/# /'
    return 1
}

# fails_with TEXT COMMAND...
fails_with() {
    local text=$1
    shift
    ! "$@" >"$work/output" 2>&1 && grep -qF -- "$text" "$work/output"
}

# create_objects NAMESPACE: objects of several kinds, 60 ConfigMaps among them, and a Secret as large
# as Kubernetes allows.
create_objects() {
    random_bytes 1048576 >"$work/secret"
    kube create namespace "$1" &&
        kube -n "$1" create -f "$here/objects.yaml" &&
        kube -n "$1" create secret generic large --from-file "data=$work/secret" &&
        jq -n '{apiVersion: "v1", kind: "List", items: [range(100; 160) | {apiVersion: "v1",
            kind: "ConfigMap", metadata: {name: "page-\(.)"}, data: {text: ("ü\(.)" * 1000)}}]}' |
        kube -n "$1" create -f - &&
        wait_for 60 widgets_are_served &&
        widget first 1 | kube -n "$1" create -f -
}

widgets_are_served() {
    poll_slowly
    kube get widgets.dkv.test >/dev/null 2>&1
}

# widget NAME SIZE: a custom resource.
widget() {
    printf '{"apiVersion":"dkv.test/v1","kind":"Widget","metadata":{"name":"%s"},"size":%d}\n' "$@"
}

# event NAME
event() {
    jq -n --arg name "$1" '{apiVersion: "v1", kind: "Event", metadata: {name: $name},
        involvedObject: {kind: "ConfigMap", namespace: "test", name: "page-100"}}'
}

# secret_is_intact NAMESPACE
secret_is_intact() {
    kube -n "$1" get secret large -o 'jsonpath={.data.data}' | base64 -d | cmp -s - "$work/secret"
}
