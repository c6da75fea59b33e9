#!/bin/bash
# Builds Go programs of this module into DIR. All get the same flags, so that they share Go's cache.
#
# usage: build.sh DIR PROGRAM...
set -eu
mkdir -p "$1"
bin=$(cd "$1" && pwd)
shift
cd "$(dirname "$0")"

version=$(awk '$1 == "k8s.io/kubernetes" { print $2 }' go.mod)
IFS=. read -r major minor _ <<<"${version#v}"
stamp='-X k8s.io/component-base/version'
# Optimizing more than the standard library would take far longer than it saves the tests.
flags=('-gcflags=all=-N -l -dwarf=false' '-gcflags=std=-dwarf=false' -buildvcs=false
    "-ldflags=-s -w $stamp.gitVersion=$version $stamp.gitMajor=$major $stamp.gitMinor=$minor")
export CGO_ENABLED=0 GOGC=400 GOMEMLIMIT=3GiB

packages=()
for program in "$@"; do
    case $program in
    *.test) go test -c -vet=off "${flags[@]}" -o "$bin/$program" "./${program%.test}" ;;
    kube*) packages+=("k8s.io/kubernetes/cmd/$program") ;;
    # Helm does not compile with the libraries of a newer Kubernetes than its own.
    helm) GOBIN=$bin go install "${flags[@]}" helm.sh/helm/v4/cmd/helm@v4.3.3 ;;
    *) packages+=("./$program") ;;
    esac
done
[ ${#packages[@]} -eq 0 ] || go build "${flags[@]}" -o "$bin/" "${packages[@]}"
