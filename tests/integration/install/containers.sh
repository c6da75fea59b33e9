#!/bin/bash
# The image and the compose file on a real container engine: four nodes, the leader's container is
# killed, one node loses the inner network and finds it again, everything is restarted, and the data
# is there. Where the base image is not, it is made with debootstrap, since a registry may be out of
# reach. All that was made is removed, also after a failure.
#
# The files of `dkvctl init` run with the same image. If TEST_DEBS names a directory, its
# packages are installed too. TEST_OLD_DEBS has those of the last release. To repeat a run without compiling,
# name finished images of this release and the last in TEST_IMAGE and TEST_OLD_IMAGE.
# shellcheck disable=SC2317
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/integration/harness/lib.sh
. "$here/../harness/lib.sh"
# shellcheck source=tests/integration/install/containers_lib.sh
. "$here/containers_lib.sh"
base=debian:bookworm-slim
project=dkvtest$$
export DKV_IMAGE_TAG=test$$
old_tag=old$$
export COMPOSE_PROJECT_NAME=$project
made_base=
made_redis=
made_prometheus=
prometheus=$(sed -n 's|.*"\(prom/prometheus:.*\)"|\1|p' "$lib_srcdir/docker-compose.yml")

command -v docker >/dev/null || skip_all "no container engine: docker is not installed"
timeout 20 docker info >/dev/null 2>&1 || skip_all "no container engine answers"
if timeout 20 docker compose version >/dev/null 2>&1; then
    compose=(with_local_dns docker compose)
elif command -v docker-compose >/dev/null; then
    compose=(with_local_dns docker-compose)
else
    skip_all "no container engine with compose: neither docker compose nor docker-compose is installed"
fi
for tool in curl jq; do
    command -v "$tool" >/dev/null || skip_all "missing: $tool is not installed"
done
make_work
of_build=(--filter dangling=true --filter label=dkv.stage=build)
before=$(docker images -q "${of_build[@]}")

# The image is built and the nodes run in a copy of the tree, as another user would clone it with umask 077.
clone=$work/clone
conf=$clone/conf/compose/dkv.conf compose_file=$clone/docker-compose.yml
mkdir "$clone"
git -C "$lib_srcdir" ls-files -z --cached --others --exclude-standard |
    tar -C "$lib_srcdir" --null --ignore-failed-read -T - -c | tar -C "$clone" -x || give_up "the tree is copied"
[ -z "${TEST_IMAGE:-}" ] || echo "FROM $TEST_IMAGE" >"$clone/Dockerfile"
chmod -R go= "$clone"
[ "$(id -u)" != 0 ] || chown -R 1000:1000 "$clone"

in_clone() { (cd "$clone" && "${compose[@]}" --project-directory . -f "$compose_file" "$@") 2>>"$work/compose.log"; }
run_compose() { in_clone "$@" >>"$work/compose.log" </dev/null; }

remove_all() {
    local id
    [ "$BASHPID" = "$lib_shell" ] || return 0
    run_compose --profile redis --profile tls --profile more --profile n5 --profile monitoring \
        down -v --remove-orphans --timeout 5
    docker rm -f -v "$project-alone" >/dev/null 2>&1
    docker rmi -f "dkv:upgraded$$" "dkv:$old_tag" "dkv:$DKV_IMAGE_TAG" >/dev/null 2>&1
    # What the build stage left behind, by its label: other images are other people's.
    for id in $(docker images -q "${of_build[@]}"); do
        case $before in
        *"$id"*) ;;
        *)
            # A step that fails leaves its container.
            docker ps -aq --filter "ancestor=$id" | xargs -r docker rm -f >/dev/null 2>&1
            docker rmi "$id" >/dev/null 2>&1
            ;;
        esac
    done
    [ -z "$made_redis" ] || docker rmi -f redis:7 >/dev/null 2>&1
    [ -z "$made_prometheus" ] || docker rmi -f "$prometheus" >/dev/null 2>&1
    [ -z "$made_base" ] || docker rmi -f "$base" >/dev/null 2>&1
    lib_cleanup
}
trap remove_all EXIT

need_base_image bookworm
run_compose config -q || give_up "the compose file is valid"
ok "the compose file is valid for ${compose[*]:1}"
run_compose build || give_up "the image builds"
ok "the image builds, $(docker image inspect -f '{{.Size}}' "dkv:$DKV_IMAGE_TAG" | awk '{printf "%.0f MB", $1 / 1e6}')"
is "one service builds it" 1 "$(grep -c -E 'Successfully tagged|naming to .* done' "$work/compose.log")"
check "the image does not run as root" \
    test "$(docker image inspect -f '{{.Config.User}}' "dkv:$DKV_IMAGE_TAG")" = 10001:10001
# The layers of that build are in the cache.
"$clone/scripts/release" --working-tree --output "$work/release" --image-tag "$DKV_IMAGE_TAG" image \
    >"$work/release.log" 2>&1 || give_up "scripts/release saves the image"
is "Docker loads the file of the image" "Loaded image: dkv:$DKV_IMAGE_TAG" \
    "$(docker load -q -i "$work"/release/dkv-image-*.tar.gz)"

# It has no network but its own loopback.
docker run -d --name "$project-alone" --network none --read-only --sysctl net.ipv6.conf.lo.disable_ipv6=0 \
    -e DKV_NODE_NAME=n1 -e DKV_ACCESS_MODE=off -e DKV_STORAGE_PLUGIN=rocksdb "dkv:$DKV_IMAGE_TAG" >/dev/null ||
    give_up "a container starts with rocksdb"
alone() { docker exec "$project-alone" dkvctl --endpoints "$@" 2>>"$work/compose.log"; }
check "a node with rocksdb takes a write over IPv4" wait_for 60 alone 127.0.0.1:8500 put key value
is "and gives it over IPv6" value "$(alone '[::1]:8500' get key)"
check "it stops cleanly" stop_cleanly "$project-alone"
docker rm -f -v "$project-alone" >/dev/null

for port in 8501 8502 8503 8504 8505 8371 8372 8373 8374 8375 9090; do
    port_is_free "$port" || give_up "port $port, which docker-compose.yml publishes, is taken"
done

for i in 1 2 3 4; do
    http[i]=127.0.0.1:850$i
    pids[i]=up
done
nodes=4

container() {
    docker ps -aq --filter "label=com.docker.compose.project=$project" \
        --filter "label=com.docker.compose.service=n$1"
}

healthy() {
    [ "$(docker inspect -f '{{.State.Health.Status}}' "$(container "$1")")" = healthy ]
}

all_healthy() {
    local i
    for i in 1 2 3 4; do healthy "$i" || return 1; done
}

put() { # put NODE KEY VALUE
    case $(status_of -X PUT --data-binary "$3" "http://${http[$1]}/kv/$2") in
    201 | 204) return 0 ;;
    *) return 1 ;;
    esac
}

has() { # has NODE KEY VALUE
    [ "$(get "${http[$1]}" "/kv/$2")" = "$3" ]
}

cure=(chmod -R a+rX conf/compose contrib/monitoring)
names_cure() { docker logs "$(container 1)" 2>&1 | grep -q -F "${cure[*]}"; }
run_compose up -d || give_up "four containers start"
check "a node that cannot read the clone names the cure" wait_for 60 names_cure
env -C "$clone" "${cure[@]}"
run_compose up -d --force-recreate || give_up "they start after it"
if ! wait_for 60 all_ready; then
    run_compose logs
    give_up "four nodes are ready"
fi
ok "four nodes are ready"
wait_for 30 all_healthy
check "the health checks succeed" all_healthy
id=$(container 1)
is "the root file system is read-only" true "$(docker inspect -f '{{.HostConfig.ReadonlyRootfs}}' "$id")"
# is_unprivileged CONTAINER USER: its first process and a command of exec are that user, and can gain no capability.
is_unprivileged() {
    docker exec "$1" cat /proc/1/status /proc/self/status >"$work/status" 2>&1 &&
        [ "$(grep -c -x -P "Uid:(\t$2){4}|CapBnd:\t0+|NoNewPrivs:\t1" "$work/status")" = 6 ]
}
check "dkvd and exec run as user 10001, without capabilities" is_unprivileged "$id" 10001
check "peers are on an internal network" \
    test "$(docker network inspect -f '{{.Internal}}' "${project}_peers")" = true

put 1 first one || give_up "a write through n1"
check "what n1 took, n3 gives" has 3 first one
gateway() { curl -s -m 30 --data "$2" "http://127.0.0.1:8372/v3/$1"; }
is "and so does n2 through etcd's API" b25l "$(gateway kv/range '{"key":"Zmlyc3Q="}' | jq -r '.kvs[].value')"
lists_published_ports() {
    [ "$(gateway cluster/member/list '{}' | jq -r '.members[].clientURLs[]?' | sort | xargs)" = \
        "$(echo http://127.0.0.1:837{1..4})" ]
}
check "whose member list has the published ports" wait_for 60 lists_published_ports
is "the image serves the web page" 200 "$(status_of "http://${http[1]}/ui/")"
old=$(leader) || give_up "a node leads"
check "no node has ended so far" on_nodes ran_cleanly
docker kill "$(container "$old")" >/dev/null || give_up "the leader's container is killed"
pids[old]=
other=$((old % 4 + 1))
check "after the leader's death writes go on" wait_for 20 put "$other" second two
last=$((other % 4 + 1))
[ "$last" != "$old" ] || last=$((last % 4 + 1))
check "another node reads it" has "$last" second two
docker start "$(container "$old")" >/dev/null
pids[old]=up
check "the killed node comes back" wait_for 60 all_ready

off=$((old % 4 + 1))
id=$(container "$off")
docker network disconnect "${project}_peers" "$id" || give_up "n$off is taken off the inner network"
refuses_reads() {
    [ "$(status_of "http://${http[$off]}/kv/first")" = 503 ]
}
check "a node without peers refuses linearizable reads" wait_for 20 refuses_reads
check "the others go on" wait_for 20 put "$old" third three
docker network connect --alias "n$off-peer" "${project}_peers" "$id"
check "back on the network it catches up" wait_for 60 has "$off" third three

check "the nodes stop cleanly" on_nodes stop_cleanly
run_compose restart --timeout 20 || give_up "everything is restarted"
wait_for 60 all_ready || give_up "everything is ready after the restart"
for key in first=one second=two third=three; do
    for i in 1 2 3 4; do
        has "$i" "${key%=*}" "${key#*=}" || give_up "n$i has ${key%=*} after the restart"
    done
done
ok "after a restart all data is there, on every node"
wait_for 20 states_equal
check "digests are equal" states_equal

# --- a reload, and the profile monitoring ---

# reloads LEVEL: n1 takes it from an edit that replaces the file, as most editors do.
reloads() {
    local before
    before=$(count_reloads)
    sed -i "/^\[log\]/,\$d" "$conf" && printf '[log]\nlevel = %s\n' "$1" >>"$conf" &&
        docker exec "$(container 1)" sh -c 'kill -s HUP 1' && wait_for 60 has_reloaded_since "$before"
}
count_reloads() { docker logs "$(container 1)" 2>&1 | grep -c 'conf\.reloaded.*log\.level'; }
has_reloaded_since() { [ "$(count_reloads)" -gt "$1" ]; }
check "SIGHUP applies an edit" reloads debug
check "and the next one" reloads info
in_n1() { run_compose exec -T n1 "$@"; }
checks_config() { in_n1 dkvd --config /etc/dkv-compose/dkv.conf --check-config; }
check "exec checks the file beside the node" checks_config
check "exec can import from a pipe" in_clone exec -T n1 dkvctl import --prefix piped/ /dev/stdin <<<'{"key":"a","value":"b"}'
check "the image has glibc's module for UTF-16" in_clone exec -T n1 dkvctl import --dry-run - \
    < <(iconv -f UTF-8 -t UTF-16 <<<'{"key":"a","value":"b"}')
echo 'no_such_key = 1' >>"$conf"
checks_config
is "exec finds a mistake in a file that was replaced" 78 $?
sed -i '$d' "$conf"

if ! docker image inspect "$prometheus" >/dev/null 2>&1; then
    note "making $prometheus"
    made_prometheus=1
    printf '%s\n' "FROM $base" \
        'RUN apt-get update -q && apt-get install -y -q --no-install-recommends prometheus' \
        'RUN install -d -o nobody /prometheus' 'USER nobody' 'ENTRYPOINT ["prometheus"]' \
        'CMD ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]' |
        docker build -t "$prometheus" - >>"$work/compose.log" 2>&1 || give_up "an image with Prometheus is made"
fi
is_monitored() {
    [ "$(get 127.0.0.1:9090 '/api/v1/query?query=sum(up)' | jq -r '.data.result[0].value[1]')" = 4 ] &&
        get 127.0.0.1:9090 /api/v1/rules | jq -e '.data.groups[0]' >/dev/null
}
# Only the clone of root or of the first user has a group that the containers have.
set_umask_027() { [[ $(stat -c %g "$clone") != @(0|1000) ]] || chmod -R g+rX,o= "$clone"; }
set_umask_027
run_compose --profile monitoring up -d prometheus || give_up "Prometheus starts"
check "Prometheus reads its rules, and all nodes" wait_for 60 is_monitored
check "it runs as nobody" is_unprivileged "$(in_clone --profile monitoring ps -q prometheus)" 65534
run_compose --profile monitoring rm --stop --force prometheus

# --- further files, and overrides ---

# dumps_config KEYS: they override those of the service.
dumps_config() {
    echo "services: {more: {$1}}" >"$work/own.yml"
    (cd "$clone" && "${compose[@]}" -f "$compose_file" -f "$work/own.yml" run --rm -T more --dump-config) \
        >"$work/own.dump" 2>&1 </dev/null
}
chooses_trie() { dumps_config "$1" && grep -q '^plugin = trie ' "$work/own.dump"; }
fails_with_cure() { ! dumps_config '' && grep -q -F "${cure[*]}" "$work/own.dump"; }
drop_ins=$clone/conf/compose/conf.d
printf '[storage]\nplugin = trie\n' >"$drop_ins/trie.conf"
chmod 600 "$drop_ins/trie.conf"
check "a private file in conf.d names the cure" fails_with_cure
chmod 700 "$drop_ins"
check "and so does a private conf.d" fails_with_cure
env -C "$clone" "${cure[@]}"
check "after it, the file overrides dkv.conf" chooses_trie ''
check "a user and groups can be set" chooses_trie 'user: "10001:10001", group_add: ["0", "1000"]'
install -d -m 755 "$work/conf.d"
mv "$drop_ins/trie.conf" "$work/conf.d"
check "another conf.d can be mounted" chooses_trie "volumes: ['$work/conf.d:/etc/dkv-compose/conf.d:ro']"

# --- more nodes ---

voters() { curl -s -m 10 "http://${http[1]}/cluster/members" | jq '[.members[]? | select(.role != "learner" and .role != "joining" and .state == "ok")] | length'; }
votes() { [ "$(voters)" = "$1" ]; }
learners() { curl -s -m 10 "http://${http[1]}/cluster/members" | jq '[.members[]? | select(.role == "learner" and .state == "ok")] | length'; }
have_joined() { votes 5 && [ "$(learners)" = 2 ]; }
run_compose --profile n5 --profile more up -d --scale more=2 || give_up "three more containers start"
if ! wait_for 60 have_joined; then
    curl -s -m 10 "http://${http[1]}/cluster/members" | jq -c '.members[]'
    docker logs "$(docker ps -q --filter "label=com.docker.compose.service=more" | head -n 1)" 2>&1 | tail -n 20
fi
check "a fifth service and two copies of another one, which do not vote, join by themselves" wait_for 60 have_joined
id=$(docker ps -q --filter "label=com.docker.compose.project=$project" \
    --filter "label=com.docker.compose.service=more" | head -n 1)
http[5]=$(docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$id"):8500
check "one of them has all data" wait_for 60 has 5 first one
check "none of the seven has ended" on_nodes ran_cleanly
is_removed() { [[ $(status_of -X DELETE "http://${http[1]}/cluster/members/$1") =~ 200|404 ]]; }
for name in $(curl -s "http://${http[1]}/cluster/members" | jq -r '.members[].name' | grep -v '^n[1-4]$'); do
    # A removed node that runs would join again. The copies are named after their containers.
    id=$name
    [ "$name" != n5 ] || id=$(container 5)
    docker stop "$id" >/dev/null
    docker rm -v "$id" >/dev/null
    check "$name is removed" wait_for 60 is_removed "$name"
done
check "four are left" wait_for 60 votes 4
check "and stop cleanly" on_nodes stop_cleanly

# --- other plugins, by dkv.conf ---

# serves STORAGE TRANSPORT: all nodes run these plugins, and have the first key.
serves() {
    local i scheme=http ask=(curl -s -f -m 30)
    if [ "$2" = tls ]; then
        docker exec "$(container 1)" cat /etc/dkv/ca.pem >"$work/ca.pem" 2>>"$work/compose.log" || return 1
        scheme=https ask+=(--cacert "$work/ca.pem")
    fi
    for i in 1 2 3 4; do
        [ "$("${ask[@]}" "$scheme://${http[i]}/node" | jq -r '.storage + " " + .transport')" = "$1 $2" ] &&
            [ "$("${ask[@]}" "$scheme://${http[i]}/kv/first")" = one ] || return 1
    done
}

# reconfigure SED_SCRIPT [--profile NAME]
reconfigure() {
    sed -i "$1" "$conf" && run_compose "${@:2}" up -d && run_compose restart && return 0
    give_up "the nodes restart after $1"
}

run_compose up -d || give_up "the nodes start again"
check "the shipped file chooses lmdb and tcp" wait_for 60 serves lmdb tcp
reconfigure 's/^plugin = lmdb/plugin = memory/'
check "the file moves the keys to memory" wait_for 60 serves memory tcp
if ! docker image inspect redis:7 >/dev/null 2>&1; then
    note "making redis:7"
    made_redis=1
    printf '%s\n' "FROM $base" 'RUN apt-get update -q && apt-get install -y -q --no-install-recommends redis-server' |
        docker build -t redis:7 - >>"$work/compose.log" 2>&1 || give_up "an image with Redis is made"
fi
reconfigure 's/^plugin = memory/plugin = redis/; /^#\[storage "redis"/,/^$/s/^#//' --profile redis
check "and on to Redis" wait_for 60 serves redis tcp
put 2 kept "in Redis" || give_up "a write through n2"
check "what n2 took is in Redis, and n4 gives it" has 4 kept "in Redis"
redis=$(docker ps -q --filter "label=com.docker.compose.project=$project" --filter label=com.docker.compose.service=redis)
docker restart "$redis" >/dev/null || give_up "Redis is started again, without content"
check "an empty Redis is filled again" wait_for 60 has 4 kept "in Redis"
check "no node with Redis has ended" on_nodes ran_cleanly

# --- the profile with TLS ---

reconfigure 's/^#plugin = tls/plugin = tls/' --profile tls
check "the file moves the cluster to TLS" wait_for 60 serves redis tls
if ! wait_for 60 all_healthy; then
    run_compose --profile tls logs
    give_up "four nodes with TLS are healthy"
fi
ok "four nodes with TLS are healthy"
https() { # https NODE KEY [ARGUMENT...]
    local node=$1 key=$2
    shift 2
    curl -s -f -m 30 --cacert "$work/ca.pem" "$@" "https://${http[node]}/kv/$key"
}
check "a write over HTTPS" https 1 sealed -X PUT --data-binary letter
is "what n1 took, n3 gives" letter "$(https 3 sealed)"
check "plain HTTP is refused" test "$(status_of "http://${http[1]}/kv/sealed")" = 400
is "a node has its own key, and no other" "ca.pem dkv.conf n2.key n2.pem" \
    "$(docker exec "$(container 2)" ls /etc/dkv | xargs)"

has_clean_status() {
    in_clone exec -T n1 dkvctl status --cacert /etc/dkv/ca.pem -o json >"$work/status.log" </dev/null &&
        [ "$(jq -c .warnings "$work/status.log")" = '[]' ]
}
check "dkvctl status has no warning" wait_for 60 has_clean_status

check "no node with TLS has ended" on_nodes ran_cleanly
run_compose --profile tls --profile n5 up -d || give_up "a fifth node starts with TLS"
http[5]=127.0.0.1:8505
fifth_votes() {
    [ "$(curl -s -m 10 --cacert "$work/ca.pem" "https://${http[1]}/cluster/members" |
        jq '.members[]? | select(.name == "n5") | .role == "voter" or .role == "leader"')" = true ]
}
fifth_has_data() { [ "$(https 5 sealed)" = letter ]; }
check "a fifth node joins with TLS" wait_for 60 fifth_votes
check "and gives the data over HTTPS" wait_for 60 fifth_has_data
check "dkvctl status can ask it too" wait_for 60 has_clean_status
check "the nodes with TLS stop cleanly" on_nodes stop_cleanly
run_compose --profile redis --profile tls --profile n5 down -v --timeout 20 || give_up "the cluster with TLS is removed"

# --- an upgrade from the last release ---

upgraded=$work/upgraded
in_upgraded() { DKV_IMAGE_TAG=upgraded$$ clone=$upgraded compose_file=$upgraded/docker-compose.yml run_compose "$@"; }
mkdir "$upgraded"
git -C "$lib_srcdir" -c tar.umask=022 archive "$last_release" | tar -C "$upgraded" -x -p ||
    give_up "git has the last release"
sed -i 's/CFLAGS=-O2/CFLAGS=-O0/' "$upgraded/Dockerfile"
[ -z "${TEST_OLD_IMAGE:-}" ] || echo "FROM $TEST_OLD_IMAGE" >"$upgraded/Dockerfile"
# With a second file, docker-compose 1 may look for the image of n2 before n1 has built it.
in_upgraded build || give_up "the last release builds"
in_upgraded --profile n5 up -d || give_up "the last release starts"
docker tag "dkv:upgraded$$" "dkv:$old_tag"
wait_for 60 votes 5 || give_up "its five nodes vote"

# all_run TAG: each node has the version of that image.
all_run() {
    local i version
    version=$(docker run --rm --network none "dkv:$1" --version | grep -o -m 1 -E '[0-9]+(\.[0-9]+){2}' | head -n 1)
    for i in 1 2 3 4 5; do [ "$(get "${http[i]}" /node | jq -r .version)" = "$version" ] || return 1; done
}
check "five nodes run the last release" wait_for 60 all_run "$old_tag"
for i in 1 2 3 4 5; do wait_for 60 put "$i" "old/$i" "$i" || give_up "a write through n$i"; done

cp -R "$lib_srcdir"/{docker-compose.yml,conf} "$upgraded" && chmod -R a+rX "$upgraded"
# This spares a second compilation.
echo "FROM dkv:$DKV_IMAGE_TAG" >"$upgraded/Dockerfile"
in_upgraded --profile n5 up -d --build || give_up "the updated clone builds and starts"
check "the manual's command upgrades all of them" wait_for 60 all_run "$DKV_IMAGE_TAG"
has_old_keys() { for key in 1 2 3 4 5; do has "$1" "old/$key" "$key" || return 1; done; }
for i in 1 2 3 4 5; do check "n$i has its keys" wait_for 60 has_old_keys "$i"; done
adds() { [ "$(status_of -X POST "http://${http[2]}/kv/old/1?add=10")" = 200 ]; }
check "an add works" wait_for 60 adds
check "on a value of the last release" has 3 old/1 11
check "the upgraded nodes stop cleanly" on_nodes stop_cleanly
in_upgraded --profile n5 down -v --timeout 20 || give_up "the upgraded cluster is removed"

# --- the volumes and variables of release 0.6 ---
#
# The files of earlier releases set no access.mode, so the image of the last release fills their volumes.

# From here on, the clone has the modes of umask 022.
cat "$lib_srcdir/conf/compose/dkv.conf" >"$conf"
chmod -R go+rX "$clone"
git -C "$lib_srcdir" show 5f225605:docker-compose.yml >"$work/0.6.yml" || give_up "git has the compose file of 0.6"
DKV_IMAGE_TAG=$old_tag DKV_TRANSPORT_PLUGIN=tls compose_file=$work/0.6.yml run_compose --profile tls up -d ||
    give_up "that file starts"
check "the compose file of 0.6 runs with TLS" wait_for 60 https 1 first --insecure -X PUT --data-binary one
run_compose --profile tls down || give_up "its containers are removed"
run_compose up -d || give_up "the nodes start on its volumes"
check "its volumes keep their keys and TLS" wait_for 60 serves lmdb tls
reconfigure 's/^#plugin = tls/plugin = tcp/'
check "until the file chooses tcp" wait_for 60 serves lmdb tcp
DKV_STORAGE_PLUGIN=redis DKV_STORAGE_REDIS_SERVER=redis:6379 DKV_TRANSPORT_PLUGIN=tls \
    run_compose --profile redis --profile tls up -d || give_up "the nodes start with variables"
check "the variables override the file" wait_for 60 serves redis tls

install -d -m 755 "$work/own" "$work/own/conf.d"
printf '[log]\nlevel = debug\n' >"$work/own/dkv.conf"
printf '[storage]\nplugin = trie\n' >"$work/own/conf.d/local.conf"
chmod -R a+r "$work/own"
# reads_mount MOUNT LINE: with that mount, the line is in force on n1.
reads_mount() {
    echo "services: {n1: {volumes: ['$1']}}" >"$work/own.yml"
    in_clone -f "$work/own.yml" run --rm -T n1 --dump-config >"$work/own.dump" </dev/null &&
        grep -q "^$2 " "$work/own.dump" && grep -q n4-peer "$work/own.dump"
}
check "a node reads a directory at /etc/dkv too" reads_mount "$work/own:/etc/dkv:ro" 'level = debug'
check "and its conf.d" reads_mount "$work/own:/etc/dkv:ro" 'plugin = trie'
check "or one mounted file" reads_mount "$work/own/dkv.conf:/etc/dkv/dkv.conf:ro" 'level = debug'
check "these nodes stop cleanly" on_nodes stop_cleanly
run_compose --profile redis --profile tls down -v --timeout 20 || give_up "that cluster is removed"

# --- the volumes of releases 0.7 and 0.8 ---

# keeps_volumes_of RELEASE COMMIT
keeps_volumes_of() {
    local old=$work/$1
    mkdir "$old"
    git -C "$lib_srcdir" archive "$2" docker-compose.yml conf scripts | tar -C "$old" -x -p || give_up "git has $1"
    sed -i 's/^#plugin = tls/plugin = tls/' "$old/conf/compose/dkv.conf"
    DKV_IMAGE_TAG=$old_tag clone=$old compose_file=$old/docker-compose.yml run_compose --profile tls up -d ||
        give_up "its file starts"
    check "the compose file of $1 runs with TLS" wait_for 60 https 1 first --insecure -X PUT --data-binary one
    run_compose --profile tls up -d || give_up "this file replaces its containers"
    check "its volumes keep their keys and TLS, with the modes of umask 027" wait_for 60 serves lmdb tls
    check "dkvctl status has no warning on them" wait_for 60 has_clean_status
    check "the nodes on them stop cleanly" on_nodes stop_cleanly
    run_compose --profile tls down -v --timeout 20 || give_up "they are removed"
}

cat "$lib_srcdir/conf/compose/dkv.conf" >"$conf"
set_umask_027
keeps_volumes_of 0.7 7d206972
keeps_volumes_of 0.8 f4d95a7a

# --- other tests that need the images ---

run_part containers_init.sh "dkv:$DKV_IMAGE_TAG" "${compose[@]}"
[ -n "${TEST_DEBS:-}" ] || finish
old_debs=${TEST_OLD_DEBS:-}
if [ -d "$old_debs" ]; then
    run_part debian_upgrade.sh "$base" "$TEST_DEBS" "$old_debs"
    run_part debian_rolling_upgrade.sh "$base" "$TEST_DEBS" "$old_debs"
else
    old_debs=
    ok "the packages of the last release are upgraded # SKIP TEST_OLD_DEBS lacks them"
fi
run_part debian_install.sh "$base" "$TEST_DEBS" "$old_debs"
run_part debian_cluster.sh "$base" "$TEST_DEBS" "$old_debs"
finish
