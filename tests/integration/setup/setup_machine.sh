#!/bin/bash
# dkvd --setup where the machine matters: addresses, names, a full disk, kills, owners and systemctl.
# It runs in namespaces with their own mounts and only loopback.
#
# It repeats commands under strace, with a kill at each of their renames.
# stages: full:gcc full:asan tsan
# shellcheck disable=SC2317
set -u
if [ -z "${IN_NAMESPACE:-}" ] && [ "$(id -u)" = 0 ] && unshare --mount --net true 2>/dev/null; then
    IN_NAMESPACE=1 exec unshare --mount --net "$0"
fi
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
[ -n "${IN_NAMESPACE:-}" ] || skip_all "namespaces need root"
need_tool ip strace
make_work
cd "$work" || exit 1

printf '%s\n' '127.0.0.2 two.test' '127.0.0.3 three.test' >hosts
{ ip link set lo up && mount --bind hosts /etc/hosts && mount -t tmpfs none /run; } || give_up "the namespaces are set up"

quietly() { "$@" >out.log 2>&1; }
# fails TEXT COMMAND...
fails() { ! quietly "${@:2}" && grep -qF -e "$1" out.log; }
init=("$DKVCTL" init --etcd-port 0 --storage memory --dir)

# --- hosts ---

quietly "${init[@]}" prod n1=192.0.2.1 n2=two.test n3=three.test || give_up "init needs no network"
check "the bundle of another machine is refused" fails 'node n1 is at 192.0.2.1' "$DKVD" --setup prod/n1.bundle --root n1
check "and nothing is left" test ! -e n1
check "behind NAT it is taken" quietly "$DKVD" --setup prod/n1.bundle --root n1 --any-host
check "and later without the flag" quietly "$DKVD" --setup prod/n1.bundle --root n1
check "that node listens on all addresses" grep -qx 'listen = 8500' n1/etc/dkv/dkv.conf
nodes=3
# A bundle waits for all nodes to bootstrap, and n1 cannot be reached.
for i in 2 3; do
    quietly "$DKVD" --setup "prod/n$i.bundle" --root "n$i"
    DKV_CLUSTER_BOOTSTRAP=yes "$DKVD" --config "n$i/etc/dkv/dkv.conf" >"n$i.log" 2>&1 &
    pids[i]=$!
done
check "two names of this machine form a quorum" wait_for 60 quietly "$DKVCTL" --config n2/etc/dkv/dkvctl.conf put a b
node_stop 2
node_stop 3
rm -r n2/etc
check "data without an installed bundle is refused" fails --keep-data "$DKVD" --setup prod/n2.bundle --root n2
check "unless it is to be kept" quietly "$DKVD" --setup prod/n2.bundle --root n2 --keep-data

# --- a full disk ---

{ mkdir small && mount -t tmpfs -o nr_blocks=11 none small; } || give_up "a small disk is mounted"
quietly "$DKVD" --setup prod/n2.bundle --root small || give_up "it holds one bundle"
cp -a small before
quietly "$DKVCTL" bundle renew --dir prod
check "a full disk is named" fails 'No space left' "$DKVD" --setup prod/n2.bundle --root small
check "and changes nothing" diff -r before small
check "init fails there too" fails 'No space left' "${init[@]}" small/new n1=::1
mount -o remount,nr_blocks=100 small
check "and goes on once there is room" quietly "${init[@]}" small/new n1=::1
umount small

# --- kills ---

# survives_kills PREPARE VERIFY COMMAND...: kills the command at each rename in turn, and repeats it.
survives_kills() {
    local at
    for ((at = 1; at < 100; at++)); do
        "$1"
        # LeakSanitizer does not work under ptrace.
        ASAN_OPTIONS=detect_leaks=0 quietly strace -o /dev/null -e "inject=/^rename:signal=KILL:when=$at" "${@:3}" &&
            return $((at == 1))
        quietly "${@:3}" && ! grep -q Kept out.log && "$2" || return 1
    done 2>/dev/null
    return 1
}
no_directory() { rm -rf new killed; }
bundle_installs() { quietly "$DKVD" --setup new/n1.bundle --root killed; }
check "init can be repeated after a kill" survives_kills no_directory bundle_installs "${init[@]}" new n1=localhost

mkdir -p single/etc/dkv single/var/lib
printf '%s\n' '[node]' 'name = n1' 'data_dir = /var/lib/dkv' '[storage]' 'plugin = memory' >single/etc/dkv/dkv.conf
"$DKVD" --config single/etc/dkv/dkv.conf --set "node.data_dir=$work/single/var/lib/dkv" >n1.log 2>&1 &
pids[1]=$!
wait_for 60 quietly "$DKVCTL" --endpoints 127.0.0.1:8500 health || give_up "a single node is ready"
node_stop 1
single_node() { rm -rf killed && cp -a single killed; }
could_start() { quietly "$DKVD" --check-config --config killed/etc/dkv/dkv.conf; }
check "so can a takeover" survives_kills single_node could_start "$DKVD" --setup prod/n2.bundle --root killed

# --- without --root, and with a systemctl that only records its calls ---

etc=$("$DKVD" --help | sed -n 's|.*(default: \(.*\)/dkv/dkv.conf)|\1|p')
if [ "$etc" != /usr/local/etc ] || [[ $work:$DKVD = */var/lib/* ]]; then
    ok "the service # SKIP its directories cannot be hidden"
    finish
fi
mkdir -p bin /run/systemd/system
printf '%s\n' '#!/bin/sh' "echo \$1 >>'$work/calls'" >bin/systemctl
chmod +x bin/systemctl
printf '%s\n' 'root:x:0:0::/:/bin/sh' 'dkv:x:901:902::/:/bin/false' >passwd
{ mount --bind passwd /etc/passwd && mount --bind single/etc "$etc" && mount --bind single/var/lib /var/lib; } ||
    give_up "the machine's directories are hidden"
PATH=$work/bin:$PATH
umask 077
check "the service is set up" quietly "$DKVD" --setup prod/n2.bundle
check "twice" quietly "$DKVD" --setup prod/n2.bundle
is "only the takeover stops it" 'stop enable restart enable reload-or-restart' "$(xargs <calls)"
is "owners and modes" '0:0:644 0:0:600 0:0:755 0:902:640 0:902:640 901:902:700' \
    "$(stat -c %u:%g:%a "$etc"/dkv/{dkv.conf,dkvctl.conf,tls,tls/node.pem,token} /var/lib/dkv | xargs)"
finish
