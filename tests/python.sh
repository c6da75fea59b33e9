#!/bin/bash
# Runs a test or benchmark that is written in Python on tests/integration/harness/nodes.py. It provides the work
# directory, the ports and the programs.
#
# usage: python.sh FILE [ARGUMENT...]
#
# The test is skipped unless the machine has all that its lines `# needs: WORD...` name:
#   curl                   a program
#   ETCDCTL=etcdctl        the program that this variable names, with its default
#   module:grpc            a module of Python
#   plugin:lmdb            a plugin of this build
#   namespace:mount        a mount namespace, in which the test may mount small disks
#   namespace:net          a network namespace with only loopback
#   namespace:net-if-root  the same, but the test runs without it for a user who may not make one
set -u
needs=$(sed -n 's/^# needs: //p' "${1:?usage: python.sh FILE [ARGUMENT...]}" | xargs) || exit 1

# Namespaces come first, because lib.sh locks ports and sets traps.
if [ -z "${INSIDE_NAMESPACES:-}" ] && [[ $needs = *namespace:* ]]; then
    flags=()
    [[ $needs != *namespace:mount* ]] || flags+=(--mount)
    [[ $needs != *namespace:net* ]] || flags+=(--net)
    [ "$(id -u)" = 0 ] || [[ $needs = *namespace:net-if-root* ]] || flags+=(--map-root-user)
    if unshare "${flags[@]}" true 2>/dev/null; then
        INSIDE_NAMESPACES=1 exec unshare "${flags[@]}" bash "$0" "$@"
    fi
fi

# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/integration/harness/lib.sh"

# need WORD
need() {
    local variable=${1%%=*}
    case $1 in
    module:*) need_module "${1#*:}" ;;
    plugin:*) [ -e "${DKV_PLUGIN_PATH:-}/${1#*:}.so" ] || skip_all "missing: the plugin ${1#*:} is not built" ;;
    namespace:net-if-root) [ -z "${INSIDE_NAMESPACES:-}" ] || need namespace:net ;;
    namespace:mount | namespace:net)
        need_tool unshare
        [ -n "${INSIDE_NAMESPACES:-}" ] || skip_all "this user may not make namespaces"
        if [ "$1" = namespace:mount ]; then
            export DKV_NODE_ALLOW_ANY_FILESYSTEM=yes
        else
            need_tool ip
            ip link set lo up || give_up "loopback is up"
        fi
        ;;
    *:*) give_up "$1 is a need that tests/python.sh knows" ;;
    *=*)
        export "$variable=${!variable:-${1#*=}}"
        need_tool "${!variable}"
        ;;
    *) need_tool "$1" ;;
    esac
}

# Debian installs servers where only root looks for programs.
PATH=$PATH:/usr/sbin
need_tool "$PYTHON"
for word in $needs; do need "$word"; done
make_work
ports=$(free_ports 60) || give_up "no free ports"
# tests/etcd comes first, because its module client.py has the name of a program in tests/integration/clients.
modules=$lib_srcdir/tests/etcd:$(printf '%s:' "$lib_srcdir"/tests/integration/*/)$lib_srcdir/tests/page
TEST_WORK=$work TEST_PORTS=$ports TEST_DKVD=$DKVD TEST_DKVCTL=$DKVCTL TEST_SRCDIR=$lib_srcdir \
    TEST_BUILDDIR=$lib_builddir PYTHONPATH=$modules "$PYTHON" -B "$@"
