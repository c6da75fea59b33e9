#!/bin/bash
# Kubernetes on dkv, as TAP. Builds kube-apiserver, kubectl and the Go tests into WORKDIR; the first
# build downloads the modules of go.mod and takes long.
#
# usage: run.sh WORKDIR [PART...]
#   storage     Kubernetes' own storage tests; KUBE_TESTS=REGEX selects some, as go test -run does
#   apiserver   kube-apiserver on three nodes, which are restarted and killed
#   migration   from a real etcd under a kube-apiserver to dkv, and back; it needs an etcdutl
set -u
here=$(cd "$(dirname "$0")" && pwd)
usage() {
    sed -n 's/^# \(usage: \|  \)/\1/p' "$0" >&2
    exit 64
}
[[ $# -ge 1 && $1 != -* ]] || usage
mkdir -p "$1" && bin=$(cd "$1" && pwd) || exit 1
shift
[ $# -gt 0 ] || set -- storage apiserver migration
for part in "$@"; do
    [[ $part =~ ^(storage|apiserver|migration)$ ]] || usage
done

# shellcheck source=tests/etcd/lib.sh
. "$here/../etcd/lib.sh"
# shellcheck source=tests/etcd/way_back.sh
. "$here/../etcd/way_back.sh"
# shellcheck source=tests/kubernetes/lib.sh
. "$here/lib.sh"
# shellcheck source=tests/kubernetes/storage.sh
. "$here/storage.sh"
# shellcheck source=tests/kubernetes/apiserver.sh
. "$here/apiserver.sh"
# shellcheck source=tests/kubernetes/migration.sh
. "$here/migration.sh"

need_go() {
    local wanted found
    wanted=$(sed -n 's/^go //p' "$here/go.mod")
    command -v go >/dev/null || skip_all "missing: Go $wanted or later is not installed"
    # Inside the module, Go would refuse to answer or download another toolchain.
    found=$(cd / && GOTOOLCHAIN=local go version | sed -n 's/.* go\([0-9][0-9.]*\).*/\1/p')
    printf '%s\n' "$wanted" "$found" | sort -C -V ||
        skip_all "missing: Go $wanted or later; $(command -v go) is ${found:-of an unknown version}"
}

need_go
need_tool curl jq openssl ss
[[ $* != *migration* ]] || need_tool "$ETCD" "$ETCDCTL" "$ETCDUTL"
make_work
note "building Kubernetes $(awk '$1 == "k8s.io/kubernetes" { print $2 }' "$here/go.mod") in $bin"
"$here/build.sh" "$bin" kube-apiserver kubectl workload storage.test >"$work/build.log" 2>&1 ||
    give_up "the Go programs are built"
for part in "$@"; do
    note "$part"
    "test_$part"
done
finish
