# shellcheck shell=bash
# For the tests that run programs of etcd's users on three nodes. Sourced by the scripts beside it.
# shellcheck source=tests/integration/nodes.sh
. "$(dirname "$0")/../../integration/nodes.sh"

# Some of them listen on all addresses by default, so they get a network with only loopback.
need_tool unshare ip
if [ -z "${HAS_OWN_NETWORK:-}" ]; then
    flags=-rn
    [ "$(id -u)" != 0 ] || flags=-n
    unshare "$flags" true 2>/dev/null || skip_all "this user may not make namespaces"
    HAS_OWN_NETWORK=1 exec unshare "$flags" bash "$0" "$@"
fi
ip link set lo up || give_up "loopback is up"
