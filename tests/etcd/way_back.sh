# shellcheck shell=bash disable=SC2154
# Runs the commands of docs/migrate-from-etcd.md. To be sourced after lib.sh.

ETCDCTL=${ETCDCTL:-etcdctl}
ETCDUTL=${ETCDUTL:-etcdutl}

# migration_step NAME DKVCTL: the manual's block of that name, in $work.
# shellcheck disable=SC2317
migration_step() (
    local block client=$2
    block=$(awk -v mark="<!-- run: $1 -->" 'index($0, mark) { found = 1 } found && /```/ { fences++; next }
        fences == 1' "$lib_srcdir/docs/migrate-from-etcd.md")
    dkvctl() { "$client" "$@" || exit; }
    etcdctl() { command "$ETCDCTL" --command-timeout 2m --dial-timeout 2m "$@" || exit; }
    etcdutl() { command "$ETCDUTL" "$@" || exit; }
    export ETCDCTL_ENDPOINTS=$real_etcd
    [ -n "$block" ] && cd "$work" && ETCD_URL=http://$real_etcd eval "$block"
) >>"$work/way_back.log" 2>&1

# way_back DKVCTL: leaves the content of the cluster that this command reaches in $real_etcd.
way_back() {
    local peer
    peer=http://127.0.0.1:$(free_ports 1)
    real_etcd_start
    migration_step back-save "$1" || give_up "dkv and an empty etcd are saved"
    kill "$real_etcd_pid"
    wait "$real_etcd_pid"
    NAME=back PEER_URL=$peer CLUSTER=back=$peer migration_step back-directory "$1" ||
        give_up "etcdutl raises the revision"
    real_etcd_start --data-dir "$work/new.etcd" --name back --listen-peer-urls "$peer" \
        --initial-advertise-peer-urls "$peer" --initial-cluster "back=$peer"
    migration_step back-copy "$1" || give_up "dkvctl snapshot to-etcd writes the backup"
}
