# shellcheck shell=bash disable=SC2034,SC2154
# The cluster in data_0.2.tar.xz and its successors, shared by make_sample.sh and upgrade_0.2.sh. Sourced after lib.sh.
#
# n1, n2 and n6 founded it. n3 and n4 joined as voters, n5 as a learner, and n6 was removed.

# shellcheck source=tests/conformance/redis_server.sh
. "$lib_srcdir/tests/conformance/redis_server.sh"
storages=([1]=lmdb [2]=memory [3]=trie [4]=redis [5]=cache [6]=memory)

end_all() {
    [ "$BASHPID" != "$lib_shell" ] || redis_stop
    lib_cleanup
}
trap end_all EXIT

# The log holds the peer addresses, so they are fixed, and only one test at a time can use them.
configure_nodes() {
    local i base lock
    exec {lock}>>"${lib_ports%/*}/data_0.2"
    flock "$lock" || give_up "the peer addresses are free"
    base=$(free_ports 6) || give_up "no free ports"
    for i in 1 2 3 4 5 6; do
        http[i]=127.0.0.1:$((base + i - 1))
        pids[i]=
        cat >"$work/n$i.conf" <<CONF
[node]
name = n$i
data_dir = $work/n$i
[cluster]
peers = n1=127.0.0.1:9301, n2=127.0.0.1:9302, n6=127.0.0.1:9306
value_max = 16KiB
[peer]
listen = 127.0.0.1:930$i
[http]
listen = ${http[i]}
[access]
mode = token
token_file = $work/first.token
[wal]
segment_size = 128KiB
[snapshot]
log_size = 256KiB
keep_size = 0
[log]
format = text
[storage]
plugin = ${storages[i]}
CONF
    done
    printf '[storage "redis"]\nserver = %s\n' "$redis_socket" >>"$work/n4.conf"
    printf '[storage "cache"]\nwraps = lmdb\n' >>"$work/n5.conf"
    nodes=5
}

# as TOKEN-NAME NODE METHOD PATH [CURL-OPTION...]
as() {
    ask_settled "${@:2}" -H "Authorization: Bearer $(<"$work/$1.token")"
}

# show NODE PATH JQ-FILTER
show() {
    as first "$1" GET "$2" && jq -c "$3" "$work/body"
}

# content NODE [PREFIX]: each key with its value and revision, from the node's own storage.
content() {
    show "$1" "/kv/?consistency=stale&prefix=${2-}" \
        '.items[] | {key, key_b64, value, value_b64, revision}'
}

tokens() {
    show "$1" /access/tokens '.tokens[] | {name, rules, certificate, expires}'
}

members() {
    show "$1" /cluster/members \
        '.members | sort_by(.name)[] | {name, peer, votes: (.role | IN("leader", "voter"))}'
}

# leases NODE: each with its TTL and its keys.
leases() {
    local id
    for id in $(show "$1" /leases '.leases[].id' | tr -d '"'); do
        show "$1" "/leases/$id" '{id, ttl_ms, keys}' || return 1
    done
}

# once NODE PREFIX: a write with an Idempotency-Key.
once() {
    as first "$1" PUT "/kv/$2/once" -d 'written once' -H "Idempotency-Key: $2"
}

# add_once NODE PREFIX: an add and one beyond its bound, each with an Idempotency-Key. Prints their answers.
add_once() {
    local by
    for by in 12 4; do
        as first "$1" POST "/kv/$2/count?add=$by&max=10" -H "Idempotency-Key: $2-add-$by"
        echo "$code $(jq '.code? // .' "$work/body")"
    done
}

# nodes_agree NODE...: on the digest. The applied index moves with the lease clock.
nodes_agree() {
    local i
    [ "$(for i in "$@"; do show "$i" /node .digest; done | uniq -c | awk '{ print $1 }')" = $# ]
}
