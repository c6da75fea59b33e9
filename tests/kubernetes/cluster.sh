#!/bin/bash
# A real Kubernetes of one node, in namespaces of its own. With KUBE_IPV6=1 it has IPv6 only.
#
# usage: cluster.sh WORKDIR COMMAND
#   build                 builds the programs, the base of the images and the last releases into WORKDIR
#   run FILE [WORD...]    runs the scenarios of a Python file on a new cluster
#   up                    starts a cluster, and keeps it until it is interrupted
#   enter FILE [WORD...]  runs the scenarios on that cluster
#   enter PROGRAM...      runs kubectl, helm or any other program there
#
# uses: catatonit containerd ctr git go ip iptables nsenter runc socat unshare /usr/lib/cni/bridge
set -eu -o pipefail
here=$(cd "$(dirname "$0")" && pwd)
usage() {
    sed -n 's/^# \(usage: \|  \)/\1/p' "$0" >&2
    exit 64
}
[[ $# -ge 2 && $1 != -* ]] || usage
KUBE_BIN=$(realpath -m "$1")
export KUBE_BIN
pid_file=$KUBE_BIN/cluster${KUBE_IPV6:+-ipv6}.pid

# It has the libraries that the Dockerfile installs, from the release of Debian that the build is made on.
build_base() {
    local libraries
    # shellcheck source=scripts/lib/debian_tree.sh
    . "$here/../../scripts/lib/debian_tree.sh"
    mapfile -t libraries < <(grep -v '^#' "$here/../../Dockerfile" | tr ' ' '\n' |
        grep -xE '(lib|zlib)[a-z0-9.-]*[0-9]' | sort -u)
    debian_tree "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$KUBE_BIN/base" \
        gzip hostname libc-bin libcrypt1 openssl tar util-linux "${libraries[@]}"
    printf '%s\n' root:x:0:0::/root:/bin/sh dkv:x:10001:10001::/var/lib/dkv:/bin/false >"$KUBE_BIN/base/etc/passwd"
    printf '%s\n' root:x:0: dkv:x:10001: >"$KUBE_BIN/base/etc/group"
    install -d -m 700 -o 10001 -g 10001 "$KUBE_BIN/base/var/lib/dkv"
    tar -c -f "$KUBE_BIN/base.tar" -C "$KUBE_BIN/base" --exclude=./usr/share/{doc,locale,man} .
}

# build_release VERSION COMMIT
# The source stays, because the tests need the release's Dockerfile and chart.
build_release() (
    release=$KUBE_BIN/release-$1
    [ ! -d "$release/root" ] || exit 0
    mkdir -p "$release"
    git -C "$here/../.." archive "$2" | tar -x -C "$release"
    cd "$release"
    ./autogen.sh
    ./configure --prefix=/usr --sysconfdir=/etc --localstatedir=/var --with-systemdsystemunitdir=no \
        --disable-dependency-tracking CFLAGS=-O0
    make -j"$(nproc)" install DESTDIR="$release/partial"
    mv partial root
)

enter() {
    local init
    if ! init=$(pgrep -x -P "$(cat "$pid_file")" catatonit) || [ ! -e "/proc/$init/root/var/lib/kube/ready" ]; then
        echo "no cluster is up in $KUBE_BIN" >&2
        exit 1
    fi
    [[ $1 != *.py ]] || set -- "$here/../python.sh" "$@"
    exec nsenter --target "$init" --net --mount --pid --uts --ipc env -C "$PWD" KUBE_ISOLATED=1 \
        HOME=/var/lib/kube KUBECONFIG=/var/lib/kube/kubeconfig PATH="$KUBE_BIN:$PATH" "$@"
}

case $2 in
build)
    umask 022
    "$here/build.sh" "$KUBE_BIN" helm kube{adm,ctl,let} kube-{apiserver,controller-manager,scheduler,proxy} coredns writer
    build_base
    build_release 0.4.0 c1e78dac
    build_release 0.5.0 630d3f56
    build_release 0.10.0 210ce87d
    ;;
run) exec "$here/../python.sh" "${@:3}" ;;
up) KUBE_PID_FILE=$pid_file exec "$here/../python.sh" "$here/kube_node.py" ;;
enter) [ $# -gt 2 ] || usage && enter "${@:3}" ;;
*) usage ;;
esac
