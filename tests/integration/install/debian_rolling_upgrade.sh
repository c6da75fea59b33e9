#!/bin/bash
# Three machines set up a cluster with the last release's package, and upgrade it under load as the manual says. On a
# fourth, whose node is open to the network, apt fails and the node goes on serving.
#
# usage: debian_rolling_upgrade.sh BASE-IMAGE DIRECTORY-WITH-PACKAGES DIRECTORY-WITH-OLD-PACKAGES
# shellcheck disable=SC2317,SC2016
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/integration/install/containers_lib.sh
. "$(dirname "$0")/containers_lib.sh"
# shellcheck source=tests/integration/install/machines_lib.sh
. "$(dirname "$0")/machines_lib.sh"
[ $# = 3 ] || give_up "usage: debian_rolling_upgrade.sh BASE-IMAGE DIRECTORY-WITH-PACKAGES DIRECTORY-WITH-OLD-PACKAGES"
make_site "$@"

version_in() { dpkg-deb -f "$1"/dkv_*.deb Version | cut -d + -f 1; }
version=$(version_in "$2") old_version=$(version_in "$3")
for i in 1 2 3 4; do must "host$i has the package of $old_version" new_machine "$i" /old; done

# --- the cluster ---

must "its commands set up a cluster" type_on 1 'dkvctl init --dir prod n1=host1 n2=host2 n3=host3
    for i in 1 2 3; do ssh root@host$i dkvd --setup - <prod/n$i.bundle; done'
must "which becomes healthy" wait_for 120 quietly 1 'sudo dkvctl status | grep "Cluster prod: HEALTHY"'
must "and has a client" type_on 1 'dkvctl bundle client --dir prod app >app.env; . ./app.env; etcdctl put visits 41'
start_load

leader=$(on 1 'sudo dkvctl leader -o json' | jq -r '.leader | ltrimstr("n")')
for i in 1 2 3; do
    [ "$i" != "$leader" ] || continue
    change_to "$i" /packages Upgrade
    check "an add on host$i waits for the last node" \
        quietly "$i" 'if sudo dkvctl add visits 1 2>said; then false; fi; grep -i upgrade said'
done
change_to "$leader" /packages Upgrade

# The leader learns of the last version when that node has connected.
must "an add works after the last node" wait_for 60 quietly 1 'sudo dkvctl add visits 1'
for i in 1 2 3; do is "host$i reads its sum" 42 "$(on "$i" 'sudo dkvctl get visits')"; done
must "writes go on" writes_go_on
end_load 1 2 3
for i in 1 2 3; do check_unit "$i"; done

# --- the open node ---

ask() { on 1 "curl -s -f -m 60 $*"; }
running_version() { ask http://host4:8500/node | jq -r .version; }

must "host4 gets a hand-written file" quietly 4 'printf "%s\n" "[node]" "data_dir = /var/lib/dkv" "[http]" \
    "listen = 0.0.0.0:8500" | sudo tee /etc/dkv/dkv.conf; sudo systemctl restart dkvd'
must "and takes a write from another machine" wait_for 60 ask -o /dev/null -X PUT -d 1 http://host4:8500/kv/before
process=$(process_of 4)

on 4 "cd /packages; sudo $(apt_command_of Upgrade) -y" >"$work/apt.log" 2>&1
is "apt fails there" 100 $?
for remedy in 'mode = off' 'mode = token' 'dpkg --configure -a'; do
    check "its message names $remedy" grep -q -F "$remedy" "$work/apt.log"
done
check "dpkg fails too while the file is unchanged" quietly 4 '! sudo dpkg --configure -a'
is "the old process still runs" "$process $old_version" "$(process_of 4) $(running_version)"
check "and takes a write" ask -o /dev/null -X PUT -d 2 http://host4:8500/kv/meanwhile

must "the remedy completes the upgrade" quietly 4 'printf "[access]\nmode = off\n" | sudo tee -a /etc/dkv/dkv.conf
    sudo dpkg --configure -a; [ -z "$(sudo dpkg --audit)" ]'
must "the node is ready" wait_for 60 ask -o /dev/null http://host4:8500/readyz
is "it runs $version" "$version" "$(running_version)"
is "it has the first key" 1 "$(ask http://host4:8500/kv/before)"
is "and adds to the second" 3 "$(ask -X POST "'http://host4:8500/kv/meanwhile?add=1'")"
check_unit 4
finish
