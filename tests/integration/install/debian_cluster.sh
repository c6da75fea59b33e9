#!/bin/bash
# Follows docs/setup.md on fresh machines. Then, under load, it adds a node, replaces a wiped one and renews all
# certificates, with the steps that dkvctl prints.
# Given older packages, it also goes back to those and upgrades them. One more machine has only the package dkvctl.
#
# usage: debian_cluster.sh BASE-IMAGE DIRECTORY-WITH-PACKAGES [DIRECTORY-WITH-OLD-PACKAGES]
# shellcheck disable=SC2317,SC2016
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/integration/install/containers_lib.sh
. "$(dirname "$0")/containers_lib.sh"
[ $# -ge 2 ] || give_up "usage: debian_cluster.sh BASE-IMAGE DIRECTORY-WITH-PACKAGES [DIRECTORY-WITH-OLD-PACKAGES]"
# shellcheck source=tests/integration/install/machines_lib.sh
. "$(dirname "$0")/machines_lib.sh"
old_packages=${3:-}
make_site "$@"

for i in 1 2 3; do must "the package starts a single node on host$i" new_machine "$i" /packages; done

# --- the manual ---

# Prints all that is typed. A line with n1's bundle stands for one command per node.
manual_commands() {
    local line i
    while read -r line; do
        case $line in
        *n1.bundle*) for i in 1 2 3; do echo "${line//1/$i}"; done ;;
        *) echo "$line" ;;
        esac
    done < <(sed -n '/^## Three nodes/,/^## On one machine/{s/10\.0\.0\./host/g;s/^\$ //p}' "$lib_srcdir/docs/setup.md")
}

mapfile -t commands < <(manual_commands)
check "the set-up takes ${#commands[@]} commands, at most ten" test "${#commands[@]}" -le 10
for command in "${commands[@]}"; do
    # The status is that of a moment, in which the last node may still be connecting.
    if [[ $command = *' status' ]]; then patience=(wait_for 60); else patience=(); fi
    must "host1: $command" "${patience[@]}" type_on 1 "$command"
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

must "host5 has the package dkvctl" machine_with 5 /packages/dkvctl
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

# bundle ARGUMENTS: runs `dkvctl bundle`, and then the commands that it prints.
bundle() {
    quietly 1 "dkvctl bundle --dir prod $1 | sed -n 's/members replace/& --yes/; s/^  //p' >steps; bash -ex steps"
}

sees_four_voters() {
    on "$1" 'sudo dkvctl status -o json' >"$work/status.log" 2>&1 &&
        [ "$(jq '[.members[] | select(.role == "voter" or .role == "leader")] | length' "$work/status.log")" = 4 ]
}

processes() { for i in 1 2 3 4; do process_of "$i"; done; }
issued() { on 1 'for name in n{1..4} app; do openssl x509 -noout -serial -in prod/ca/$name.pem; done'; }

serves_issued_certificate() {
    quietly 1 "for port in 8500 2379 8300; do
        { openssl s_client -connect host$1:\$port 2>/dev/null || :; } | openssl x509 | cmp - prod/ca/n$1.pem
    done"
}

start_load
if [ -n "$old_packages" ]; then
    for i in 1 2 3; do change_to "$i" /old Downgrade; done
    for i in 1 2 3; do change_to "$i" /packages Upgrade; done
fi

must "a fourth machine has the package" new_machine 4 /packages
must "n4 is added" bundle 'add n4=host4'
must "and becomes the fourth voter" wait_for 120 sees_four_voters 4
must "writes go on" writes_go_on

check_unit 3
docker rm -f -v "$site-3" >/dev/null
must "writes go on without host3" writes_go_on
must "host3 comes back with empty disks" new_machine 3 /packages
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

end_load 1 2 3 4
for i in 1 2 3 4; do
    must "n$i stops" quietly "$i" 'sudo systemctl stop dkvd'
    check_unit "$i"
done
finish
