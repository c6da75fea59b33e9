#!/bin/bash
# Runs a command as root in namespaces and cgroups of its own, where a kubelet cannot change the machine.
# It fails if a setting of the machine differs afterwards. What the command writes to /var/lib goes to DIR.
#
# usage: isolate.sh DIR COMMAND...
set -eu -o pipefail

# Prints the type, the mount point and the options of each cgroup hierarchy.
hierarchies() {
    findmnt -rn -t cgroup,cgroup2 -o FSTYPE,TARGET,FS-OPTIONS
}

# Prints the directory of this process in each hierarchy.
own_cgroups() {
    local type target options controllers path
    hierarchies | while read -r type target options; do
        while IFS=: read -r _ controllers path; do
            if [[ $type$controllers = cgroup2 || ,$options, = *,$controllers,* ]]; then echo "$target${path%/}"; fi
        done </proc/self/cgroup
    done
}

# It leaves out what the kernel changes by itself, and the links, which come and go with containers.
machine_settings() {
    find /proc/sys /sys/module/*/parameters -type f -perm -600 ! -name ns_last_pid ! -name stat_refresh \
        ! -name perf_event_max_sample_rate ! -name tcp_fastopen_key ! -path '*/neigh/*' \
        \( ! -path '*/conf/*' -o -path '*/conf/all/*' \) -exec grep -s '' {} + || :
    ls -d /var/lib/{kubelet,cni} /var/log/{pods,containers} /etc/{cni,kubernetes} /usr/libexec/kubernetes \
        /sys/fs/cgroup/{,*/}kubepods 2>/dev/null || :
}

remove_cgroups() {
    local cgroup try
    for cgroup in "${cgroups[@]}"; do
        # A cgroup is busy until its killed processes are gone.
        for ((try = 0; try < 600; try++)); do
            [ -d "$cgroup" ] || continue 2
            find "$cgroup" -depth -type d -delete 2>/dev/null || sleep 0.2
        done
        echo "# $cgroup cannot be removed"
        return 1
    done
}

join_cgroups() {
    local cgroup file
    for cgroup in "${cgroups[@]}"; do
        mkdir "$cgroup"
        for file in cpuset.cpus cpuset.mems; do
            [ ! -e "$cgroup/../$file" ] || cat "$cgroup/../$file" >"$cgroup/$file"
        done
        echo "$BASHPID" >"$cgroup/cgroup.procs"
    done
}

# The new mounts show only the cgroups below the command's own.
mount_sys() {
    local before type target options
    before=$(hierarchies)
    umount --lazy /sys
    mount -t sysfs sysfs /sys
    mount -o remount,bind,ro /sys
    mount -t tmpfs tmpfs /sys/fs/cgroup
    while read -r type target options; do
        mkdir -p "$target"
        mount -t "$type" -o "$options" "$type" "$target"
    done <<<"$before"
}

# cover FILE TEXT
cover() {
    echo "$2" >"/run/${1##*/}"
    mount --bind "/run/${1##*/}" "$1"
}

# Only the settings of the network belong to a namespace. The kubelet demands values of some others.
protect_sysctls() {
    local setting
    mount --bind /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    mount -o remount,bind,ro /proc/sys
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        cover "/proc/sys/${setting%=*}" "${setting#*=}"
    done
}

inside() {
    mkdir -p "$1"/{lib/kube,log}
    mount -t tmpfs tmpfs /run
    mount --bind "$1/log" /var/log
    mount --bind "$1/lib" /var/lib
    # kubeadm writes to /etc/kubernetes.
    cp -a /etc /run/etc
    rm -rf /run/etc/kubernetes
    mount --bind /run/etc /etc
    hostname node
    mount_sys
    protect_sysctls
    # With systemd-resolved it is a link into /run.
    [ -e /etc/resolv.conf ] || install -D /dev/null "$(realpath -m /etc/resolv.conf)"
    cover /etc/resolv.conf 'nameserver 127.0.0.1'
    # The mounts have been private since unshare, so this shares nothing with the machine.
    mount --make-rshared /
    ip link set lo up
    KUBE_ISOLATED=1 exec catatonit -- "${@:2}"
}

if [ "$1" = --inside ] && [ $$ = 1 ]; then inside "${@:2}"; fi
if [ "$(id -u)" != 0 ] || [ "$(stat -f -c %T /sys/fs/cgroup)" != tmpfs ]; then
    echo "1..0 # SKIP the test cluster needs root and cgroup v1"
    exit 0
fi
settings=$(machine_settings)
mapfile -t cgroups < <(own_cgroups | sed "s|\$|/dkv-test.$$|")
(
    join_cgroups
    exec unshare --net --mount --pid --uts --ipc --cgroup --kill-child --mount-proc "$0" --inside "$@"
) &
trap 'kill -KILL $! 2>/dev/null || :' INT TERM HUP
[ -z "${KUBE_PID_FILE:-}" ] || echo $! >"$KUBE_PID_FILE"
status=0
wait $! || status=$?
remove_cgroups || status=1
diff <(echo "$settings") <(machine_settings) | sed 's/^/# the machine has changed: /' || status=1
exit "$status"
