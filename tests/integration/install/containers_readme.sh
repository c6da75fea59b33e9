#!/bin/bash
# Follows the README's "Set up a cluster" on fresh machines, which are containers with systemd and sshd. Then, under
# load, it adds a node, replaces a wiped one and renews all certificates, with the steps that dkvctl prints.
# Given older packages, it also goes back to those and upgrades them. One more machine has only the package dkvctl.
#
# usage: containers_readme.sh BASE-IMAGE DIRECTORY-WITH-PACKAGES [DIRECTORY-WITH-OLD-PACKAGES]
# shellcheck disable=SC2317,SC2016
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/integration/install/containers_lib.sh
. "$(dirname "$0")/containers_lib.sh"
[ $# -ge 2 ] || give_up "usage: containers_readme.sh BASE-IMAGE DIRECTORY-WITH-PACKAGES [DIRECTORY-WITH-OLD-PACKAGES]"
base=$1 packages=$(cd "$2" && pwd) old_packages=${3:-}
site=dkvreadme$$
make_work

remove_all() {
    [ "$BASHPID" = "$lib_shell" ] || return 0
    {
        docker rm -f -v "$site"-{1..5}
        docker network rm "$site"
        docker rmi "$site"
    } >/dev/null 2>&1
    lib_cleanup
}
trap remove_all EXIT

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

# --- the machines ---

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

# systemd needs SYS_ADMIN for the container's own cgroups and for the unit's mounts. dkv refuses data on overlayfs.
boot() {
    docker run -d --name "$site-$1" --hostname "host$1" --network "$site" --network-alias "host$1" --dns 127.0.0.1 \
        --cgroupns private --cap-add SYS_ADMIN --security-opt apparmor=unconfined --tmpfs /run --tmpfs /run/lock \
        --volume /var/lib/dkv --volume "$packages:/packages:ro" -e container=docker "$site" sh -ec '
            findmnt -R -l -n -o TARGET /sys/fs/cgroup | xargs -n 1 mount -o remount,bind,rw
            exec /lib/systemd/systemd' >>"$work/commands.log" 2>&1
}

# machine_with MACHINE PACKAGE
machine_with() {
    boot "$1" && wait_for 120 quietly "$1" 'sudo systemctl is-active multi-user.target' &&
        quietly "$1" "sudo sh -c 'apt install -y /packages/$2_*.deb'"
}

new_machine() { machine_with "$1" dkv && wait_for 60 quietly "$1" 'dkvctl status'; }

# The container outlives dkvd, so only systemd knows how that has ended.
check_unit() {
    is "dkvd on host$1 has neither failed nor restarted by itself" 'ExecMainStatus=0 NRestarts=0 Result=success' \
        "$(on "$1" 'sudo systemctl show -p ExecMainStatus -p NRestarts -p Result dkvd' | sort | xargs)"
}

for i in 1 2 3; do must "the package starts a single node on host$i" new_machine "$i"; done

# --- the README ---

# Prints "MACHINE COMMAND" for all that is typed. A line with n1's bundle stands for one command per node.
readme_commands() {
    local line i
    sed -n '/^## Set up a cluster/,/^## /{s/HOST/host/g;s/^    //p}' "$lib_srcdir/README.md" | while read -r line; do
        case $line in
        *n1.bundle*) for i in 1 2 3; do echo "1 ${line//1/$i}"; done ;;
        *) echo "1 $line" ;;
        esac
    done | sed 's/  *#.*//'
}

# Variables last from one command to the next, as in a terminal.
type_on() { quietly "$1" "touch variables; . ./variables; $2; export -p >variables"; }

mapfile -t commands < <(readme_commands)
check "the README takes ${#commands[@]} commands, at most ten" test "${#commands[@]}" -le 10
is "no line joins several" '' "$(printf '%s\n' "${commands[@]}" | grep '[;&|]')"
for command in "${commands[@]}"; do
    # The status is that of a moment, in which the last node may still be connecting.
    if [[ $command = *' status' ]]; then patience=(wait_for 60); else patience=(); fi
    must "host${command/ /: }" "${patience[@]}" type_on "${command%% *}" "${command#* }"
done

is "etcdctl has used TLS" https://host1:2379,https://host2:2379,https://host3:2379 \
    "$(on 1 '. ./variables; echo "$ETCDCTL_ENDPOINTS"')"
for i in 1 2 3; do
    is "root on host$i reads the key without a flag" world "$(on "$i" 'sudo dkvctl get hello')"
    is "host$i refuses REST without a token" 401 \
        "$(on 1 "curl -s -o /dev/null -w '%{http_code}' --cacert prod/ca/ca.pem \
            -X PUT -d x https://host$i:8500/kv/hello")"
    is "and etcd's API too" 'Error: etcdserver: user name is empty' "$(on 1 "etcdctl --dial-timeout 60s \
        --command-timeout 60s --cacert prod/ca/ca.pem --endpoints https://host$i:2379 put hello x" 2>&1 | tail -n 1)"
done
is "the refused writes have changed nothing" world "$(on 1 'sudo dkvctl get hello')"
is "other users of a node can read no secret" '' \
    "$(on 1 'grep -r -l -s -F -e "PRIVATE KEY" -f prod/root.token /etc/dkv /var/lib/dkv')"

# --- a host of an application ---

must "host5 has the package dkvctl" machine_with 5 dkvctl
is "which brings no service, user or configuration" '' \
    "$(on 5 'sudo systemctl list-unit-files | grep dkv; getent passwd dkv; ls -d /etc/dkv' 2>/dev/null)"
check "an apply without a configuration fails" \
    quietly 5 'echo DB_HOST=db1 >shop.env; ! dkvctl apply --yes --prefix prod/shop/ shop.env'
must "it gets a client's files" \
    quietly 1 'dkvctl bundle client --dir prod --all shop; tar -c prod/clients/shop | ssh host5 tar -x'
is "with which it applies settings, and runs a program" db1 "$(on 5 'export DKVCTL_CONFIG=prod/clients/shop/dkvctl.conf
    dkvctl apply --yes --prefix prod/shop/ shop.env >/dev/null 2>&1; dkvctl run prod/shop/ -- printenv DB_HOST')"
docker rm -f -v "$site-5" >/dev/null

# --- changes under load ---

# start_writer PROGRAM: each key has its name as its value.
start_writer() {
    on 1 ". ./variables; export DKVCTL_CONFIG=prod/admin.conf; touch $1.acked $1.failed
        for ((n = 0; ; n++)); do
            [ ! -e stop ] || break
            key=load/$1/\$n
            if $1 put \$key \$key >/dev/null; then echo \$key >>$1.acked; else echo \$key >>$1.failed; fi
        done" >"$work/$1.log" 2>&1 &
    lib_tests_pids+=($!)
}

writes_go_on() {
    quietly 1 'for file in {etcdctl,dkvctl}.acked; do
        [ "$(timeout 120 tail -n 0 -F $file | head -n 10 | wc -l)" = 10 ]
    done'
}

# bundle ARGUMENTS: runs `dkvctl bundle`, and then the commands that it prints.
bundle() {
    quietly 1 "dkvctl bundle --dir prod $1 | sed -n 's/members replace/& --yes/; s/^  //p' >steps; bash -ex steps"
}

sees_four_voters() {
    on "$1" 'sudo dkvctl status -o json' >"$work/status.log" 2>&1 &&
        [ "$(jq '[.members[] | select(.role == "voter" or .role == "leader")] | length' "$work/status.log")" = 4 ]
}

processes() { for i in 1 2 3 4; do on "$i" 'sudo systemctl show -P InvocationID dkvd'; done; }
issued() { on 1 'for name in n{1..4} etcdctl; do openssl x509 -noout -serial -in prod/ca/$name.pem; done'; }

serves_issued_certificate() {
    quietly 1 "for port in 8500 2379 8300; do
        { openssl s_client -connect host$1:\$port 2>/dev/null || :; } | openssl x509 | cmp - prod/ca/n$1.pem
    done"
}

# A serializable read shows the node's own copy.
has_all_writes() {
    quietly 1 ". ./variables
        ETCDCTL_ENDPOINTS=https://host$1:2379 etcdctl get --consistency s --prefix load/ | uniq -d | sort >found
        sort ./*.acked | comm -23 - found | diff /dev/null -"
}

start_writer etcdctl
start_writer dkvctl
must "clients write through both APIs" writes_go_on

# change_to DIRECTORY HEADING: one node after the other runs the command of that section of the manual.
change_to() {
    local i version process
    version=$(on 1 "dpkg-deb -f $1/dkv_*.deb Version")
    for i in 1 2 3; do
        process=$(on "$i" 'sudo systemctl show -P InvocationID dkvd')
        must "host$i changes to $version, and its node restarts" quietly "$i" "cd $1; sudo $(apt_command_of "$2") -y
            dpkg-query -W dkv | grep -x 'dkv.$version'
            [ \$(sudo systemctl show -P InvocationID dkvd) != $process ]"
        must "the cluster is healthy" wait_for 120 quietly "$i" 'sudo dkvctl status | grep "Cluster prod: HEALTHY"'
    done
    must "writes go on" writes_go_on
}

if [ -n "$old_packages" ]; then
    for i in 1 2 3; do docker cp "$old_packages" "$site-$i:/old" >/dev/null; done
    change_to /old Downgrade
    change_to /packages Upgrade
fi

must "a fourth machine has the package" new_machine 4
must "n4 is added" bundle 'add n4=host4'
must "and becomes the fourth voter" wait_for 120 sees_four_voters 4
must "writes go on" writes_go_on

check_unit 3
docker rm -f -v "$site-3" >/dev/null
must "writes go on without host3" writes_go_on
must "host3 comes back with empty disks" new_machine 3
must "n3 is replaced" bundle 'replace n3'
must "and votes again" wait_for 120 sees_four_voters 3
must "writes go on" writes_go_on

old_processes=$(processes) old_serials=$(issued) old_failures=$(on 1 'cat dkvctl.failed')
must "the certificates are renewed" bundle renew
is "all five are new" 5 "$(issued | grep -c -v -x -F "$old_serials")"
for i in 1 2 3 4; do check "n$i serves its new one on all ports" wait_for 60 serves_issued_certificate "$i"; done
must "writes go on" writes_go_on
is "no node has restarted" "$old_processes" "$(processes)"
is "and no write of dkvctl has failed" "$old_failures" "$(on 1 'cat dkvctl.failed')"

for i in 2 4; do check_unit "$i"; done
docker restart -t 0 "$site-2" >/dev/null
must "n2 starts by itself after a crash of its machine" wait_for 120 sees_four_voters 2

must "a purge and a new installation keep the dkv.conf that closes the data" \
    quietly 4 'sudo sh -ec "apt purge -y dkv; apt install -y /packages/dkv_*.deb"
        grep -x "name = n4" /etc/dkv/dkv.conf'
must "its bundle sets n4 up again" quietly 1 'ssh root@host4 dkvd --setup - <prod/n4.bundle'
must "with the data that it had" wait_for 120 sees_four_voters 4

on 1 'touch stop'
wait "${lib_tests_pids[@]}"
lib_tests_pids=()
note "$(on 1 'cat ./*.acked | wc -l') writes were acknowledged, and $(on 1 'cat ./*.failed | wc -l') were not"
for i in 1 2 3 4; do must "n$i has every acknowledged write" wait_for 60 has_all_writes "$i"; done
for i in 1 2 3 4; do
    must "n$i stops" quietly "$i" 'sudo systemctl stop dkvd'
    check_unit "$i"
done
finish
