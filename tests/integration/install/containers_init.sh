#!/bin/bash
# Runs the files of `dkvctl init --target compose`, and changes that cluster with the steps that dkvctl prints.
#
# usage: containers_init.sh IMAGE COMPOSE-COMMAND...
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
# shellcheck source=tests/integration/install/containers_lib.sh
. "$(dirname "$0")/containers_lib.sh"
[ $# -ge 2 ] || give_up "usage: containers_init.sh IMAGE COMPOSE-COMMAND..."
export DKV_IMAGE=$1 COMPOSE_PROJECT_NAME=dkvinit$$
compose=("${@:2}")
make_work
cd "$work" || exit 1

quietly() { "$@" >>commands.log 2>&1 </dev/null; }
run_compose() { quietly "${compose[@]}" -f prod/compose.yml "$@"; }

remove_all() {
    [ "$BASHPID" = "$lib_shell" ] || return 0
    run_compose down -v --remove-orphans --timeout 5
    lib_cleanup
}
trap remove_all EXIT

# must NAME COMMAND...: a check on which the rest depends.
must() {
    if "${@:2}"; then
        ok "$1"
    else
        "${compose[@]}" -f prod/compose.yml logs --no-color --tail 3 >nodes.log 2>&1
        give_up "$1"
    fi
}

# The image's dkvctl stands for one on the host, and reaches the published ports.
dkvctl() {
    docker run --rm --network host --no-healthcheck --user "$(id -u):$(id -g)" --volume "$work:/files" -w /files \
        --entrypoint dkvctl "$DKV_IMAGE" "$@"
}
admin() { dkvctl --config prod/admin.conf "$@"; }

# follow ARGUMENT...: runs dkvctl, and then the commands that it prints. One may come before its node is up.
follow() {
    local words
    dkvctl "$@" --dir prod >steps.log 2>&1 || return 1
    while read -r -a words; do
        wait_for 60 quietly "${words[@]}" || return 1
    done < <(sed -n "s/docker compose/${compose[*]}/; s/members replace/& --yes/; s/^  //p" steps.log)
}

has_four_voters() {
    admin status -o json >status.log 2>&1 &&
        [ "$(jq '[.members[] | select(.role == "voter" or .role == "leader")] | length' status.log)" = 4 ]
}

serves_issued_certificate() {
    openssl s_client -connect "127.0.0.1:851$1" </dev/null 2>/dev/null | openssl x509 | cmp -s - "prod/ca/n$1.pem"
}

for port in 851{1..4} 838{1..4}; do port_is_free "$port" || give_up "port $port is taken"; done

must "three nodes start" follow init --target compose --cluster "test$$" --http-port 8511 --etcd-port 8381
must "and take a write" quietly admin put hello world
is "a request without a token is refused" 401 "$(status_of --cacert prod/ca/ca.pem https://127.0.0.1:8512/kv/hello)"
must "a client gets its files" quietly dkvctl bundle client --dir prod --all app
is "and reads through etcd's API" d29ybGQ= "$(cd prod/clients/app &&
    curl -s -m 60 --cacert ca.pem --cert client.pem --key client.key --data '{"key":"aGVsbG8="}' \
        https://127.0.0.1:8383/v3/kv/range | jq -r '.kvs[].value')"
check "the image's health check passes" wait_for 60 run_compose exec -T n2 dkvd --health
check "dkvctl in a container needs no flag" run_compose exec -T n2 dkvctl get hello
check "and can import" "${compose[@]}" -f prod/compose.yml exec -T n2 dkvctl import /dev/stdin \
    <<<'{"key":"a","value":"b"}'
is "the imported key is there" b "$(admin get a)"

must "n4 is added" follow bundle add n4
must "and votes" wait_for 60 has_four_voters

run_compose stop n3
check "n3 stops cleanly, and no other node has ended" on_nodes ran_cleanly
run_compose rm --force n3
must "n3 loses its volume" quietly docker volume rm "$(jq -r .project prod/cluster.json)-n3"
must "it is replaced" follow bundle replace n3
must "and votes again" wait_for 60 has_four_voters

must "the certificates are renewed" follow bundle renew
for i in 1 2 3 4; do check "n$i serves its new one" wait_for 60 serves_issued_certificate "$i"; done

check "the nodes stop cleanly" on_nodes stop_cleanly
must "all containers are made anew" run_compose up -d --force-recreate
must "the cluster comes back" wait_for 60 has_four_voters
is "with its data" world "$(admin get hello)"
check "and stops cleanly again" on_nodes stop_cleanly
finish
