# shellcheck shell=bash disable=SC2154,SC2016,SC2317
# For the tests of Debian's packages on several machines, which are containers with systemd and sshd. They have the
# packages, and no source.

site=dkvsite$$

remove_all() {
    [ "$BASHPID" = "$lib_shell" ] || return 0
    {
        docker rm -f -v "$site"-{1..5}
        docker network rm "$site"
        docker rmi "$site"
    } >/dev/null 2>&1
    lib_cleanup
}

# on MACHINE SCRIPT: runs it as a user who may use sudo.
on() { docker exec -u alice -w /home/alice "$site-$1" bash -e -o pipefail -c "$2"; }
quietly() { { echo "host$1\$ $2" && on "$@"; } >>"$work/commands.log" 2>&1; }

fail() {
    local i
    for i in 1 2 3 4; do on "$i" 'sudo journalctl -u dkvd -o cat' >"$work/host$i.log" 2>/dev/null; done
    give_up "$@"
}

# must NAME COMMAND...: a check on which the rest depends.
must() { if "${@:2}"; then ok "$1"; else fail "$1"; fi; }

# Variables last from one command to the next, as in a terminal.
type_on() { quietly "$1" "touch variables; . ./variables; $2; export -p >variables"; }

# --- the machines ---

# make_site BASE-IMAGE PACKAGES [OLD-PACKAGES]: each machine will have these directories as /packages and /old.
make_site() {
    local base=$1 packages
    packages=$(realpath "$2")
    mounts=(--volume "$packages:/packages:ro")
    [ -z "${3:-}" ] || mounts+=(--volume "$(realpath "$3"):/old:ro")
    make_work
    trap remove_all EXIT
    # Their network reaches no mirror, so the image has the package's dependencies.
    docker build --force-rm -t "$site" - >"$work/image.log" 2>&1 <<EOF || give_up "the machines' image builds"
FROM $base
RUN apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends \
    systemd sudo openssh-server etcd-client curl openssl
RUN apt-get satisfy -y -q --no-install-recommends '$(dpkg-deb -f "$packages"/dkv_*.deb Depends)' && \
    rm -rf /usr/sbin/policy-rc.d /etc/dpkg/dpkg.cfg.d/* /var/lib/apt/lists/* && \
    useradd -m alice && echo 'alice ALL=NOPASSWD: ALL' >/etc/sudoers.d/alice && \
    su - alice -c 'ssh-keygen -q -t ed25519 -N "" -f ~/.ssh/id_ed25519 </dev/null && cd .ssh && \
        cp id_ed25519.pub authorized_keys && echo "* \$(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts' && \
    install -D -m 600 -t /root/.ssh /home/alice/.ssh/authorized_keys
EOF
    docker network create --internal "$site" >/dev/null || give_up "a network is made"
}

# systemd needs SYS_ADMIN for the container's own cgroups and for the unit's mounts. dkv refuses data on overlayfs.
boot() {
    docker run -d --name "$site-$1" --hostname "host$1" --network "$site" --network-alias "host$1" --dns 127.0.0.1 \
        --cgroupns private --cap-add SYS_ADMIN --security-opt apparmor=unconfined --tmpfs /run --tmpfs /run/lock \
        --volume /var/lib/dkv "${mounts[@]}" -e container=docker "$site" sh -ec '
            findmnt -R -l -n -o TARGET /sys/fs/cgroup | xargs -n 1 mount -o remount,bind,rw
            exec /lib/systemd/systemd' >>"$work/commands.log" 2>&1
}

# machine_with MACHINE DIRECTORY/PACKAGE
machine_with() {
    boot "$1" && wait_for 120 quietly "$1" 'sudo systemctl is-active multi-user.target' &&
        quietly "$1" "sudo sh -c 'apt install -y $2_*.deb'"
}

# new_machine MACHINE DIRECTORY
new_machine() { machine_with "$1" "$2/dkv" && wait_for 60 quietly "$1" 'dkvctl status'; }

# The container outlives dkvd, so only systemd knows how that has ended.
check_unit() {
    is "dkvd on host$1 has neither failed nor restarted by itself" 'ExecMainStatus=0 NRestarts=0 Result=success' \
        "$(on "$1" 'sudo systemctl show -p ExecMainStatus -p NRestarts -p Result dkvd' | sort | xargs)"
}

# --- the load ---
#
# It comes from host1, which has the directory prod and the variables of a client.

# start_writer PROGRAM: each key has its name as its value.
start_writer() {
    on 1 ". ./variables; export DKVCTL_CONFIG=prod/admin.conf; touch $1.acked $1.failed
        for ((n = 0; ; n++)); do
            [ ! -e stop ] || break
            key=load/$1/\$n
            if $1 put \$key \$key >/dev/null; then echo \$key >>$1.acked; else echo \$key >>$1.failed; fi
            sleep 0.1
        done" >"$work/$1.log" 2>&1 &
    lib_tests_pids+=($!)
}

writes_go_on() {
    quietly 1 'for file in {etcdctl,dkvctl}.acked; do
        [ "$(timeout 120 tail -n 0 -F $file | head -n 10 | wc -l)" = 10 ]
    done'
}

start_load() {
    start_writer etcdctl
    start_writer dkvctl
    must "clients write through both APIs" writes_go_on
}

# A serializable read shows the node's own copy.
has_all_writes() {
    quietly 1 ". ./variables
        ETCDCTL_ENDPOINTS=https://host$1:2379 etcdctl get --consistency s --prefix load/ | uniq -d | sort >found
        sort ./*.acked | comm -23 - found | diff /dev/null -"
}

# end_load MACHINE...
end_load() {
    local i
    on 1 'touch stop'
    wait "${lib_tests_pids[@]}"
    lib_tests_pids=()
    note "$(on 1 'cat ./*.acked | wc -l') writes were acknowledged, and $(on 1 'cat ./*.failed | wc -l') were not"
    for i; do must "n$i has every acknowledged write" wait_for 60 has_all_writes "$i"; done
}

# --- other versions ---

process_of() { on "$1" 'sudo systemctl show -P InvocationID dkvd'; }

# change_to MACHINE DIRECTORY HEADING: runs the command of that section of the manual's page on upgrades.
change_to() {
    local version
    version=$(on "$1" "dpkg-deb -f $2/dkv_*.deb Version")
    must "host$1 changes to $version, and its node restarts" quietly "$1" "cd $2; sudo $(apt_command_of "$3") -y
        dpkg-query -W dkv | grep -x 'dkv.$version'
        [ \$(sudo systemctl show -P InvocationID dkvd) != $(process_of "$1") ]"
    must "the cluster is healthy" wait_for 120 quietly "$1" 'sudo dkvctl status | grep "Cluster prod: HEALTHY"'
    must "writes go on" writes_go_on
}
