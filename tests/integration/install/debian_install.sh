#!/bin/bash
# Installs the Debian packages in a fresh container that runs systemd, and takes an operator's first steps: import,
# status, backup, the loss of all data, and a restore into three new nodes. containers.sh runs this.
#
# usage: debian_install.sh BASE-IMAGE DIRECTORY-WITH-PACKAGES [DIRECTORY-WITH-OLD-PACKAGES]
# shellcheck disable=SC2317
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/integration/harness/lib.sh
. "$here/../harness/lib.sh"
# shellcheck source=tests/integration/install/containers_lib.sh
. "$here/containers_lib.sh"
[ $# -ge 2 ] || give_up "usage: debian_install.sh BASE-IMAGE DIRECTORY-WITH-PACKAGES [DIRECTORY-WITH-OLD-PACKAGES]"
base=$1 packages=$(cd "$2" && pwd) old_packages=${3:-}
machine=dkvdeb$$
make_work

remove_all() {
    [ "$BASHPID" = "$lib_shell" ] || return 0
    docker rm -f -v "$machine" >/dev/null 2>&1
    lib_cleanup
}
trap remove_all EXIT

# inside SCRIPT: runs it as root on the machine, in the directory with the packages.
inside() { docker exec -i -e DEBIAN_FRONTEND=noninteractive -w /packages "$machine" bash -e -o pipefail -c "$1"; }
quietly() { inside "$1" >>"$work/machine.log" 2>&1 </dev/null; }

# Each stanza of the package index becomes a value. Name, version and architecture are its key.
apt-cache dumpavail | awk -v RS= -F '\n' 'BEGIN { print "key,value" } {
    key = ""
    for (i = 1; i <= NF; i++)
        if ($i ~ /^(Package|Version|Architecture): /) key = key "/" substr($i, index($i, " ") + 1)
    gsub(/"/, "\"\"")
    print key ",\"" $0 "\""
    print key >keys
}' keys="$work/keys" >"$work/index.csv"
total=$(sort -u "$work/keys" | wc -l)
[ "$total" -gt 0 ] || skip_all "missing: the package lists are empty, run apt-get update"

# systemd needs SYS_ADMIN for the container's own cgroups and for the unit's mounts. dkv refuses data on overlayfs.
docker run -d --name "$machine" --cgroupns private --cap-add SYS_ADMIN --security-opt apparmor=unconfined \
    --tmpfs /run --tmpfs /run/lock --volume /var/lib/dkv --volume /srv --volume "$packages:/packages:ro" \
    --volume "$work:/files" -e container=docker "$base" sh -ec '
        apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends systemd
        rm -f /usr/sbin/policy-rc.d /etc/dpkg/dpkg.cfg.d/*
        findmnt -R -l -n -o TARGET /sys/fs/cgroup | xargs -n 1 mount -o remount,bind,rw
        exec /lib/systemd/systemd --unit=basic.target' >/dev/null || give_up "a container starts"
has_booted() { [[ $(inside 'systemctl is-active basic.target' 2>&1) == active ]]; }
has_settled() { has_booted || [ "$(docker inspect -f '{{.State.Running}}' "$machine")" != true ] || { nap 1 && false; }; }
wait_for 600 has_settled
if ! has_booted; then
    docker logs "$machine" >"$work/boot.log" 2>&1
    give_up "systemd boots"
fi

quietly 'apt install -y ./dkv_*.deb' || give_up "the first command installs the package"
check "the second command writes a key" quietly 'dkvctl put hello world'
is "which can be read" world "$(inside 'dkvctl get hello')"
# shellcheck disable=SC2016
is "the service is enabled, and runs as dkv" "enabled dkv" \
    "$(inside 'systemctl is-enabled dkvd; stat -c %U /proc/$(systemctl show -P MainPID dkvd)' | xargs)"
# The machine has no curl.
# shellcheck disable=SC2016
is "etcd's API has it on port 8379" d29ybGQ= "$(inside 'exec 3<>/dev/tcp/127.0.0.1/8379
    body="{\"key\":\"aGVsbG8=\"}"
    printf "POST /v3/kv/range HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s" "${#body}" "$body" >&3
    sed "1,/^\r$/d" <&3' | jq -r '.kvs[].value')"
is "it listens only on loopback" 0100007F "$(inside 'cat /proc/net/tcp /proc/net/tcp6' |
    awk '$4 == "0A" { sub(/:.*/, "", $2); print $2 }' | sort -u | xargs)"
tells_its_role() { inside 'systemctl show -P StatusText dkvd' | grep -c leads >/dev/null; }
check "systemd knows its role" wait_for 60 tells_its_role
check "an empty node takes at most 40 MB" test "$(inside 'du -s -B1 /var/lib/dkv' | cut -f1)" -le 40000000
check "the certificate script works" quietly 'dkv-make-certs /tmp/certs n1'
# shellcheck disable=SC2016
is "every document that a program names is installed" '' "$(inside '
    for page in $(grep -a -o -h -E "docs/[a-z/-]+\.md" /usr/sbin/dkvd /usr/bin/dkvctl /usr/lib/*/dkv/plugins/*); do
        [ -f "/usr/share/doc/dkv/$page" ] || echo "$page"
    done')"

check "the package index is imported" quietly 'dkvctl del hello && dkvctl import /files/index.csv'
is "with all its $total keys" "$total" "$(inside 'dkvctl count')"
check "dkvctl status finds the node healthy" quietly 'dkvctl status'
quietly 'dkvctl export >/files/before && dkvctl snapshot save /files/backup' || give_up "an export and a backup are made"

check "an upgrade keeps the data" quietly 'apt install -y --reinstall ./dkv_*.deb && dkvctl export | cmp - /files/before'

refused=/etc/dkv/conf.d/open.conf
pid=$(inside 'systemctl show -P MainPID dkvd')
check "an upgrade fails if the configuration is refused, and names the remedy" quietly "
    printf '[http]\\nlisten = 8500\\n' >$refused
    ! apt install -y --reinstall ./dkv_*.deb >/tmp/said 2>&1 && grep 'mode = off' /tmp/said"
is "the old process goes on serving" "$pid $total" "$(inside 'systemctl show -P MainPID dkvd; dkvctl count' | xargs)"
check "the upgrade ends once the file is corrected" quietly "rm $refused; dpkg --configure -a; dkvctl count"
check "and has restarted the node" test "$(inside 'systemctl show -P MainPID dkvd')" != "$pid"

serves_from() { quietly "dkvctl export | cmp - /files/before && dkvctl status | grep -w $1"; }
installed() { inside 'dpkg -l' | awk '$1 == "ii" && $2 ~ /^dkv/ { print $2, $3 }' | xargs; }
quietly 'apt install -y ./dkv-rocksdb_*.deb
    printf "[storage]\nplugin = rocksdb\n" >/etc/dkv/conf.d/rocksdb.conf
    systemctl restart dkvd' || give_up "dkv-rocksdb is installed"
wait_for 120 serves_from rocksdb || give_up "the node changes to rocksdb"

# change_to DIRECTORY HEADING: runs the command of that section of the manual.
change_to() {
    local command version
    command=$(apt_command_of "$2") version=$(inside "dpkg-deb -f $1/dkv_*.deb Version")
    check "the manual's command runs: $command" quietly "cd $1 && $command -y"
    is "it changes both packages to $version, and adds none" "dkv $version dkv-rocksdb $version" "$(installed)"
    check "the node still serves its data from rocksdb" wait_for 120 serves_from rocksdb
}
if [ -n "$old_packages" ]; then
    cp -R "$old_packages" "$work/old"
    change_to /files/old Downgrade
    change_to /packages Upgrade
fi
quietly 'rm /etc/dkv/conf.d/rocksdb.conf && systemctl restart dkvd' || give_up "the node restarts"
wait_for 120 serves_from lmdb || give_up "the node returns to lmdb"

process=$(inside 'systemctl show -P InvocationID dkvd')
check "the package dkvctl installs beside dkv" quietly 'apt install -y ./dkvctl_*.deb && dkvctl status'
check "it is removed" quietly 'apt remove -y dkvctl'
is "dkv has all its files" '' "$(inside 'dpkg --verify dkv; dpkg-divert --list "*dkvctl*"' 2>&1)"
is "and the node has run all the while" "$process" "$(inside 'systemctl show -P InvocationID dkvd')"

quietly 'apt install -y ./dkvctl_*.deb' || give_up "the package dkvctl is installed again"
check "a purge of dkv stops the service" quietly 'apt purge -y dkv >/files/purge.log && ! systemctl is-active dkvd'
check "it leaves the client" quietly 'dkvctl --version'
check "it says that the data stays" grep -q 'The data stays in /var/lib/dkv' "$work/purge.log"
check "and keeps the data" quietly 'apt install -y ./dkv_*.deb && dkvctl export | cmp - /files/before'

quietly 'systemctl stop dkvd && find /var/lib/dkv -mindepth 1 -delete' || give_up "all data is deleted"
# shellcheck disable=SC2016
quietly 'for i in 1 2 3; do
        install -d -o dkv -g dkv -m 700 /srv/new$i
        systemd-run --unit new$i --uid dkv --service-type notify dkvd --set node.name=new$i \
            --set node.data_dir=/srv/new$i --set http.listen=127.0.0.1:850$i --set peer.listen=127.0.0.1:830$i \
            --set etcd.listen=127.0.0.1:837$i \
            --set cluster.peers=new1=127.0.0.1:8301,new2=127.0.0.1:8302,new3=127.0.0.1:8303
    done' || give_up "three new nodes start"
wait_for 60 quietly 'dkvctl --endpoints 127.0.0.1:8501 status' || give_up "they form a cluster"
check "the backup is restored into them" quietly 'dkvctl --endpoints 127.0.0.1:8501 snapshot restore --yes /files/backup'
for i in 1 2 3; do
    check "new$i exports the same bytes" \
        wait_for 60 quietly "dkvctl --endpoints 127.0.0.1:850$i export | cmp - /files/before"
done
[ "$lib_failed" = 0 ] || tail -n 30 "$work/machine.log" | sed 's/^/# /'
finish
