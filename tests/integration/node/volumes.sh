#!/bin/bash
# Data directories as Kubernetes mounts them: they belong to root, and the node is another user.
#
# It varies the files that a node finds, and shows ThreadSanitizer no more than upgrade.sh does.
# stages: full:gcc asan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool setpriv
[ "$(id -u)" = 0 ] || skip_all "only root can be two users"
ask_plainly=1
make_work
chmod 711 "$work"
mkdir -m 755 "$work/bin"
install -m 755 "$DKVD" "$DKV_PLUGIN_PATH"/{lmdb,tcp}.so "$work/bin"
export DKV_PLUGIN_PATH=$work/bin
cluster_new 1 lmdb '[wal]' 'segment_size = 2MiB'
chmod 644 "$work/n1.conf"
volume=$work/n1
fs_group=2000
as_root=("$work/bin/dkvd" --config "$work/n1.conf")
in_pod=(setpriv --reuid=10001 --regid=10001 "--groups=$fs_group" "${as_root[@]}")

new_volume() {
    rm -rf "$volume" "$work/n1.log"
    mkdir -m 700 "$volume" "$volume/lost+found"
    chown "0:$fs_group" "$volume"
    chmod "$1" "$volume"
}

# The kubelet does this at each mount of a volume with fsGroup.
apply_fs_group() {
    chgrp -R "$fs_group" "$volume"
    chmod -R ug+rwX "$volume"
    find "$volume" -type d -exec chmod g+s {} +
}

start_pod() {
    "${in_pod[@]}" >>"$work/n1.log" 2>&1 </dev/null &
    pids[1]=$!
    wait_for 60 is_ready 1 || give_up "the node starts"
}

# says EXIT-CODE TEXT COMMAND...
says() {
    local rc=0
    timeout "$lib_patience" "${@:3}" >"$work/said" 2>&1 </dev/null || rc=$?
    [ "$rc" = "$1" ] && grep -qF -e "$2" "$work/said" && return 0
    note "exit code $rc: $(cat "$work/said")"
    return 1
}

for mode in 2775 2770 0777; do
    new_volume "$mode"
    check "mode $mode passes --check-config" says 0 "the configuration is good" "${in_pod[@]}" --check-config
    start_pod
    check "a node stores a key there" put_settled 1 key "$mode"
    check "and stops" node_stop 1
    is "its files are private" '' "$(find "$volume" -mindepth 1 -perm /077)"
    is "it warns only if everybody can write" "$([ "$mode" = 0777 ] && echo 1 || echo 0)" \
        "$(grep -c event=node.data_dir_shared "$work/n1.log")"
    apply_fs_group
    check "root does not take the volume over" says 77 "sudo -u" "${as_root[@]}"
    start_pod
    check "the key is there after the next mount" is_stored 1 key "$mode"
    node_kill 1
done

new_volume 0777
install -d -o 10002 -m 777 "$volume/wal"
check "a file of a third user in a world-writable volume is refused" says 77 "holds a file of user 10002" "${in_pod[@]}"
new_volume 2775
chown 10002 "$volume"
check "so is a volume of a third user, with a way out" says 77 subdirectory "${in_pod[@]}"
new_volume 2775
: >"$volume/other"
check "--check-config refuses a volume with other data" says 78 "is not empty" "${in_pod[@]}" --check-config
finish
