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
            elif [ "$packages__name" = "$packages__entry" ]; then
                # apt-cache takes most of a second, so it is asked only where there is a choice.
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
# What debian/control adds to BUILD_PACKAGES.
# shellcheck disable=SC2034
DEB_PACKAGES="debhelper librocksdb-dev pkgconf systemd-dev|systemd"
