# shellcheck shell=bash disable=SC2154
# Patroni members with real PostgreSQL servers. To be sourced after lib.sh.

bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
[ -x "$bin/postgres" ] || skip_all "missing: postgresql is not installed"

# A primary steps down when it cannot reach dkv for retry_timeout, which no busy machine must cause.
# Patroni demands that the TTL is more than twice as long.
retry_timeout=40 ttl=85
members=()
store=()
sql_port=()

end_members() {
    local i
    [ "$BASHPID" = "$lib_shell" ] || return 0
    for i in "${!members[@]}"; do kill_member "$i"; done
    [ "${KEEP_WORK:-0}" = 1 ] || rm -rf "$home"
    lib_cleanup
}

# make_home [FILE...]: PostgreSQL does not run as root, and its user cannot enter $work.
make_home() {
    home=$(mktemp -d "${TEST_TMP:-/var/tmp}/dkv-patroni.XXXXXX") || give_up "a directory is made"
    trap end_members EXIT
    as_user=()
    [ "$(id -u)" != 0 ] || as_user=(setpriv --reuid postgres --regid postgres --clear-groups)
    copy_to_home "$@"
}

copy_to_home() {
    [ $# = 0 ] || cp "$@" "$home"
    [ "$(id -u)" != 0 ] || chown -R postgres: "$home"
}

# start_member I [PORT]: with the section etcd3 of ${store[I]}.
start_member() {
    local port
    port=${2:-$(free_ports 2)} || give_up "no free ports"
    sql_port[$1]=$port
    cat >"$home/pg$1.yml" <<TEXT
scope: shop
name: pg$1
${store[$1]}
restapi: {listen: "127.0.0.1:$((port + 1))", connect_address: "127.0.0.1:$((port + 1))"}
watchdog: {mode: "off"}
bootstrap:
  dcs: {ttl: $ttl, retry_timeout: $retry_timeout, loop_wait: 2}
  initdb: [no-sync, {auth: trust}, {locale: C}, {wal-segsize: "1"}]
postgresql:
  listen: 127.0.0.1:$port
  connect_address: 127.0.0.1:$port
  bin_dir: $bin
  data_dir: $home/pg$1
  pgpass: $home/pg$1.pgpass
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: secret}}
  basebackup: [no-sync, {checkpoint: fast}]
  parameters: {unix_socket_directories: "", shared_buffers: 8MB, fsync: "off", autovacuum: "off",
    dynamic_shared_memory_type: mmap}
TEXT
    chmod 644 "$home/pg$1.yml"
    env -i -C "$home" PATH="$PATH" HOME="$home" "${as_user[@]}" patroni "pg$1.yml" >"$work/pg$1.log" 2>&1 </dev/null &
    members[$1]=$!
}

# kill_member I: as a power cut would. The backends end when the postmaster does.
kill_member() {
    local postmaster=
    kill -9 "${members[$1]}" 2>/dev/null
    wait "${members[$1]}" 2>/dev/null
    unset "members[$1]"
    read -r postmaster 2>/dev/null <"$home/pg$1/postmaster.pid"
    # SIGQUIT writes no checkpoint either, but frees the shared memory.
    [ "${postmaster:-0}" -gt 1 ] && kill -QUIT "$postmaster" 2>/dev/null || return 0
    wait_for 60 test ! -e "$home/pg$1/postmaster.pid"
}

sql() {
    "$bin/psql" -X -q -A -t -h 127.0.0.1 -p "${sql_port[$1]}" -U postgres -c "$2" 2>>"$work/psql.log"
}

# patiently COMMAND...: polls slowly, because each try starts a process.
patiently() { wait_for 300 or_nap "$@"; }
or_nap() { "$@" || { nap 1 && false; }; }

is_primary() { [ "$(sql "$1" 'SELECT pg_is_in_recovery()')" = f ]; }
has_rows() { [ "$(sql "$1" "SELECT string_agg(item, ' ' ORDER BY item) FROM orders")" = "$2" ]; }
timeline() { sql "$1" 'SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 8, 1)'; }

cycles() { grep -c 'no action. I am' "$work/pg$1.log"; }
has_cycled() { [ "$(cycles "$1")" -ge "$2" ]; }

# await_cycles I...: each of these members runs its loop three more times, and finds nothing to do.
await_cycles() {
    local i goal=()
    for i in "$@"; do goal[i]=$(($(cycles "$i") + 3)); done
    for i in "$@"; do patiently has_cycled "$i" "${goal[i]}" || return 1; done
}
