#!/bin/bash
# Upgrades the Debian package of the last release with the manual's command, without a terminal and with dpkg's stock
# options. Whatever has happened to dkv.conf, apt asks nothing and leaves it as it is. containers.sh runs this.
#
# usage: debian_upgrade.sh BASE-IMAGE DIRECTORY-WITH-PACKAGES DIRECTORY-WITH-OLD-PACKAGES
# shellcheck disable=SC2317,SC2016
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/integration/harness/lib.sh
. "$here/../harness/lib.sh"
# shellcheck source=tests/integration/install/containers_lib.sh
. "$here/containers_lib.sh"
[ $# = 3 ] || give_up "usage: debian_upgrade.sh BASE-IMAGE DIRECTORY-WITH-PACKAGES DIRECTORY-WITH-OLD-PACKAGES"
base=$1 packages=$(cd "$2" && pwd) old_packages=$(cd "$3" && pwd)
machine=dkvupgrade$$
make_work

remove_all() {
    [ "$BASHPID" = "$lib_shell" ] || return 0
    docker rm -f -v "$machine" >/dev/null 2>&1
    lib_cleanup
}
trap remove_all EXIT

inside() { docker exec -e DEBIAN_FRONTEND=noninteractive -w /new "$machine" bash -e -o pipefail -c "$1"; }
quietly() { { echo "# $1" && inside "$1"; } >>"$work/machine.log" 2>&1; }

# A base image may have options that answer dpkg's questions. apt is faster without the lists.
docker run -d --init --name "$machine" --volume /var/lib/dkv --volume "$packages:/new:ro" \
    --volume "$old_packages:/old:ro" "$base" sleep infinity >/dev/null || give_up "a container starts"
quietly 'rm -f /etc/dpkg/dpkg.cfg.d/*
    apt-get update
    apt-get satisfy -y --no-install-recommends "$(dpkg-deb -f dkv_*.deb Depends)"
    rm -r /var/lib/apt/lists/*' || give_up "the dependencies are installed"

conf=/etc/dkv/dkv.conf
upgrade=$(apt_command_of Upgrade) downgrade=$(apt_command_of Downgrade)
set_up='dkvctl init --dir /root/prod n1=127.0.0.11 n2=127.0.0.12 n3=127.0.0.13; dkvd --setup /root/prod/n1.bundle'
version=$(dpkg-deb -f "$packages"/dkv_*.deb Version) old_version=$(dpkg-deb -f "$old_packages"/dkv_*.deb Version)

# Prints the owner, mode and checksum of each file.
files() { inside 'find /etc/dkv ! -type d -printf "%p %u:%g %m %l\n" -xtype f -exec md5sum {} + | sort'; }

# begin_with SCRIPT: runs it on a machine without dkv, and remembers the files.
begin_with() {
    quietly "dpkg --purge dkv; rm -rf /etc/dkv /root/prod /var/lib/dkv/*; $1" || give_up "the machine is prepared: $1"
    before=$(files)
}

# keeps_files NAME VERSION SCRIPT: the script succeeds, ends with that version, and changes no file.
keeps_files() {
    check "$1" quietly "$3"
    is "the package is $2, and /etc/dkv is unchanged" "ii $2 $before" \
        "$(inside 'dpkg-query -W -f "\${db:Status-Abbrev}\${Version}" dkv') $(files)"
}

install_old='dpkg -i /old/dkv_*.deb'
while IFS='|' read -r name change; do
    begin_with "$install_old; $change"
    keeps_files "$old_version is upgraded with $name" "$version" "$upgrade -y"
done <<CASES
an untouched dkv.conf|:
an edited one|echo '# edited' >>$conf; chmod 640 $conf
a deleted one|rm $conf
a link to a missing file|ln -sf /mnt/dkv.conf $conf
one from a bundle|$set_up
CASES
keeps_files "that node goes back" "$old_version" "cd /old; $downgrade -y"
keeps_files "and is upgraded again" "$version" "$upgrade -y"
keeps_files "it is removed and installed again" "$version" 'apt remove -y dkv; apt install -y ./dkv_*.deb'
check "a purge removes dkv.conf" quietly "apt purge -y dkv >/tmp/said; test ! -e $conf"
is "and names the secrets that stay" '/etc/dkv/installed.bundle /etc/dkv/tls/node.pem /etc/dkv/token' \
    "$(inside 'sed "1,/These files stay/d" /tmp/said' | grep -o -E '/.*/(installed.bundle|node.pem|token)\b' | xargs)"
check "the next installation has the sample" quietly "apt install -y ./dkv_*.deb; cmp /usr/share/dkv/dkv.conf $conf"
is "no conffile is left that dpkg could ask about" '' "$(inside 'dpkg-query -W -f "\${Conffiles}" "dkv*"')"

begin_with "$install_old; $set_up; dpkg --remove dkv"
keeps_files "the new package is installed after the old one was removed" "$version" 'apt install -y ./dkv_*.deb'

begin_with "$install_old; $set_up"
keeps_files "an upgrade of a truncated package is rolled back" "$old_version" \
    'head -c -100000 dkv_*.deb >/tmp/truncated.deb; ! dpkg -i /tmp/truncated.deb'
keeps_files "and the whole package is installed afterwards" "$version" "$upgrade -y"

begin_with "mkdir /etc/dkv; echo '# written first' >$conf"
keeps_files "the first installation finds a dkv.conf" "$version" 'apt install -y ./dkv_*.deb'

begin_with "dpkg -i dkv_*.deb; $set_up"
keeps_files "a node that began with $version goes back" "$old_version" "cd /old; $downgrade -y"

[ "$lib_failed" = 0 ] || tail -n 60 "$work/machine.log" | sed 's/^/# /'
finish
