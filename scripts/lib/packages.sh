# shellcheck shell=sh
# Installs the Debian packages that a script needs, only those that are missing. Sourced, never run.
#
# need_packages PACKAGE... : an entry a|b takes the first of the two that this release has.
# Asks before it uses sudo, unless CI=true or ASSUME_YES=1. Root without a terminal is not asked.

packages_missing() {
    for packages__entry in "$@"; do
        packages__found=
        packages__first=
        for packages__name in $(echo "$packages__entry" | tr '|' ' '); do
            if dpkg-query -W -f '${Status}' "$packages__name" 2>/dev/null | grep -q ' installed$'; then
                packages__found=1
                break
            elif [ -z "$packages__first" ] && apt-cache show "$packages__name" >/dev/null 2>&1; then
                packages__first=$packages__name
            fi
        done
        [ -n "$packages__found" ] || echo "${packages__first:-${packages__entry%%|*}}"
    done
}

# packages_of PROGRAM=PACKAGE... : the packages of programs that are not there, by whatever way.
packages_of() {
    for packages__entry in "$@"; do
        PATH=$PATH:/usr/sbin command -v "${packages__entry%%=*}" >/dev/null || echo "${packages__entry#*=}"
    done
}

# packages_apt_install PACKAGE... : the tests start their own servers, so the packages must start none.
# SYSTEMD_OFFLINE prevents that under systemd, and RUNLEVEL under other init systems.
packages_apt_install() {
    $packages__sudo env DEBIAN_FRONTEND=noninteractive SYSTEMD_OFFLINE=1 RUNLEVEL=1 \
        apt-get install -y -q --no-install-recommends "$@"
}

# packages_install PACKAGE... : also creates no PostgreSQL cluster, and lets no new server start at the next boot.
packages_install() {
    packages__rc=0
    packages__no_cluster=/etc/postgresql-common/createcluster.d/dkv-test.conf
    case " $* " in
    *' postgresql '*)
        echo 'create_main_cluster = false' | $packages__sudo install -D -m 644 /dev/stdin "$packages__no_cluster"
        packages_apt_install "$@" || packages__rc=1
        $packages__sudo rm -f "$packages__no_cluster"
        ;;
    *) packages_apt_install "$@" || packages__rc=1 ;;
    esac
    for packages__name in "$@"; do
        case $packages__name in
        etcd-server) $packages__sudo systemctl disable etcd || : ;;
        rabbitmq-server) $packages__sudo systemctl disable rabbitmq-server epmd.service epmd.socket || : ;;
        nginx*) $packages__sudo systemctl disable nginx || : ;;
        haproxy | patroni | prometheus | redis-server) $packages__sudo systemctl disable "$packages__name" || : ;;
        esac
    done
    return "$packages__rc"
}

need_packages() {
    if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
        echo "no apt on this system: these Debian packages, or what your distribution calls them, must be there: $*"
        return 0
    fi
    # Without package lists apt knows no package at all, and none could be chosen.
    packages__missing=$(packages_missing "$@" | sort -u | tr '\n' ' ')
    [ -n "${packages__missing% }" ] || return 0
    packages__sudo=
    if [ "$(id -u)" != 0 ]; then
        if ! command -v sudo >/dev/null; then
            echo "missing packages; as root: apt-get install $packages__missing" >&2
            return 1
        fi
        packages__sudo=sudo
    fi
    echo "missing packages: $packages__missing"
    if [ "${CI:-}" != true ] && [ "${ASSUME_YES:-0}" != 1 ]; then
        if [ -t 0 ]; then
            printf 'install them with %s apt-get? [Y/n] ' "$packages__sudo"
            read -r packages__answer
            case $packages__answer in
            '' | [yY]*) ;;
            *) return 1 ;;
            esac
        elif [ -n "$packages__sudo" ]; then
            echo "nobody to ask: say -y, or run: sudo apt-get install $packages__missing" >&2
            return 1
        fi
    fi
    packages__log=$(mktemp) || return 1
    # shellcheck disable=SC2086
    if ! packages_install $packages__missing >"$packages__log" 2>&1 </dev/null; then
        $packages__sudo apt-get update -q >>"$packages__log" 2>&1 </dev/null || true
        packages__missing=$(packages_missing "$@" | sort -u | tr '\n' ' ')
        # shellcheck disable=SC2086
        if ! packages_install $packages__missing >>"$packages__log" 2>&1 </dev/null; then
            tail -n 20 "$packages__log" >&2
            rm -f "$packages__log"
            return 1
        fi
    fi
    rm -f "$packages__log"
}

# Fetches the package lists if there are none, as in a fresh container. Not worth a question.
need_package_lists() {
    command -v apt-cache >/dev/null || return 0
    [ -z "$(apt-cache dumpavail 2>/dev/null | head -c 1)" ] || return 0
    if [ "$(id -u)" = 0 ]; then
        apt-get update -q >/dev/null 2>&1 </dev/null
    else
        sudo -n apt-get update -q >/dev/null 2>&1 </dev/null
    fi
}

BUILD_PACKAGES="build-essential autoconf automake pkg-config|pkgconf libcrypt-dev libevent-dev libjansson-dev liblmdb-dev libxxhash-dev libzstd-dev libexpat1-dev libhiredis-dev libssl-dev libcurl4-openssl-dev libnghttp2-dev libprotobuf-c-dev protobuf-c-compiler zlib1g-dev"
# shellcheck disable=SC2034
DEMO_PACKAGES="$BUILD_PACKAGES curl"

# What tests/integration/clients uses.
client_packages() {
    packages_of javac=default-jdk-headless go=golang-go node=nodejs haproxy=haproxy 'nginx=nginx-light|nginx' \
        ab=apache2-utils
    echo python3-requests
}

# What tests/integration/containers.sh uses, where there is an engine at all.
container_packages() {
    ! command -v docker >/dev/null || timeout 20 docker compose version >/dev/null 2>&1 ||
        packages_of docker-compose=docker-compose
}

# packages_for STAGE: what this stage of scripts/test needs.
packages_for() {
    echo "$BUILD_PACKAGES libcmocka-dev curl jq openssl procps xz-utils redis-server redis-tools"
    case $1 in
    gcc | lint | asan | tsan | distcheck)
        echo git abigail-tools musl-tools lmdb-utils python3 flake8 'clang-format-14|clang-format' shellcheck mandoc \
            ca-certificates systemd iproute2 e2fsprogs xfsprogs btrfs-progs python3-jsonschema strace
        ;;
    clients) client_packages ;;
    etcd) echo etcd-client python3-etcd3 patroni python3-etcd postgresql ;;
    page) echo chromium chromium-driver iproute2 python3-selenium ;;
    kubernetes) echo ca-certificates etcd-client iproute2 && packages_of go=golang-go ;;
    monitoring) packages_of prometheus=prometheus promtool='promtool|prometheus' ;;
    containers) echo debootstrap ca-certificates yq debhelper systemd && container_packages ;;
    distros) echo debhelper systemd lintian rpm ;;
    tidy) echo 'clang-tidy-14|clang-tidy' ;;
    noetcd) echo python3 ;;
    upgrade) echo git python3 ;;
    etcd37) echo ca-certificates etcd-client iproute2 rabbitmq-server python3-dnspython && packages_of go=golang-go ;;
    archive) echo ca-certificates && packages_of go=golang-go ;;
    nemeses) echo iproute2 e2fsprogs ;;
    trixie) echo ca-certificates ;;
    esac
    case $1 in
    gcc | lint | asan | tidy | long | nemeses | distcheck | containers | distros) echo librocksdb-dev ;;
    esac
    case $1 in
    lint) echo eslint node-typescript tidy node-css-tree && packages_of gofmt=golang-go ;;
    esac
    case $1 in
    main | gcc | asan | tsan | etcd37 | nemeses | mutants) echo etcd-server etcd-client python3-etcd3 python3-grpcio python3-hpack ;;
    esac
    case $1 in
    main | gcc | asan | tsan | archive) echo python3-swift ;;
    esac
    case $1 in
    gcc | lint | asan | tsan | fuzz | distcheck) echo clang lld 'libclang-rt-14-dev|libclang-rt-dev' ;;
    esac
}
