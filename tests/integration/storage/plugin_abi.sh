#!/bin/bash
# Plugins built against the headers of release 0.2.0 (ABI 1.0) work in this daemon, and those of
# release 0.1 are refused. tests/plugins/abi-1.0 is a frozen copy of those headers: never edit it.
#
# Sanitizers add nothing to a check of installed files or scripts.
# stages: gcc
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool jq cc pkg-config
umask 022
ask_plainly=1
make_work
mkdir "$work/plugins" "$work/old"
headers=$lib_srcdir/tests/plugins/abi-1.0
examples=$lib_srcdir/tests/plugins/outside
read -ra libevent < <(pkg-config --cflags --libs libevent_core)

# build OUTPUT: compiles standard input.
build() {
    cc -std=c11 -fPIC -shared -fvisibility=hidden "-I$headers" -o "$1" -x c - "${libevent[@]}" -pthread
}

is "the frozen headers are unchanged" 9a3e68fbbda1ce24 "$(cd "$headers/dkv" &&
    cat plugin.h storage.h transport.h types.h wrap.h | sha256sum | cut -c1-16)"
for name in sorted tally plain; do
    build "$work/plugins/$name.so" <"$examples/$name.c" || give_up "$name.c builds against ABI 1.0"
done
cp "$DKV_PLUGIN_PATH"/{memory,tcp}.so "$work/plugins"
cp "$DKV_PLUGIN_PATH"/{memory,tcp}.so "$work/old"
export DKV_PLUGIN_PATH=$work/plugins

conforms() {
    "$lib_builddir/dkv-plugin-check" "$@" >"$work/conforms" 2>&1 && return 0
    grep -v '^ok' "$work/conforms" | sed 's/^/# /' | head -n 20
    return 1
}
check "a transport of ABI 1.0 keeps the contract" conforms plain

# n1 has an old storage under an old decorator, n2 a current one under it, n3 no old plugin at all.
cluster_new 3 tally '[cluster]' 'value_max = 16KiB' '[wal]' 'segment_size = 128KiB' \
    '[snapshot]' 'log_size = 256KiB' 'keep_size = 0'
printf '[storage "tally"]\nwraps = sorted\n[transport]\nplugin = plain\n' >>"$work/n1.conf"
printf '[storage "tally"]\nwraps = memory\n[transport]\nplugin = plain\n' >>"$work/n2.conf"
sed -i 's/^plugin = tally/plugin = memory/' "$work/n3.conf"
cluster_start
wait_for 60 all_ready || give_up "a cluster with plugins of ABI 1.0 is ready"
ok "a cluster with plugins of ABI 1.0 is ready"

value=$(printf '%08000d' 7)
for k in $(seq 100 199); do put_settled $((k % 3 + 1)) "k$k" "$k$value" || give_up "k$k is written"; done
ask_settled 1 DELETE /kv/k101
has_snapshot() { compgen -G "$work/n$1/snap/*.snap" >/dev/null; }
for i in 1 2; do
    check "n$i writes a snapshot" wait_for 60 has_snapshot "$i"
    check "and stops" node_stop "$i"
    node_start "$i"
    wait_for 60 all_ready || give_up "n$i restarts"
    check "it restores the values" is_stored "$i" k100 "100$value"
    ask_settled "$i" GET '/kv/?keys=1&limit=3'
    is "and lists them in order" k100,k102,k103 "$(jq -r '.keys | join(",")' "$work/body")"
    ask_settled "$i" GET '/kv/?count=1'
    is "and counts them" 99 "$(jq .count "$work/body")"
done
check "all nodes have the same digest" wait_for 60 states_equal
for i in 1 2 3; do node_kill "$i"; done

# The descriptor of 0.1 differs in nothing but the size of the table: 136 and 64 bytes.
sed 's/sizeof(struct dkv_storage_ops)/136/' "$examples/sorted.c" | build "$work/old/sorted.so"
sed 's/sizeof(struct dkv_transport_ops)/64/' "$examples/plain.c" | build "$work/old/plain.so"
sed 's/sizeof(struct dkv_storage_ops)/0/' "$examples/tiny.c" | build "$work/old/tiny.so"

# is_refused TEXT ARGUMENT...
is_refused() {
    local rc=0
    DKV_PLUGIN_PATH=$work/old timeout "$lib_patience" "$DKVD" --dev --set "http.listen=${http[1]}" \
        "${@:2}" >"$work/said" 2>&1 </dev/null || rc=$?
    [ "$rc" = 78 ] && grep -q -e "$1" "$work/said" && return 0
    note "exit code $rc: $(cat "$work/said")"
    return 1
}
for action in '' --check-config; do
    check "a storage of 0.1 is refused $action" is_refused 'sorted.so: built for dkv 0.1.*rebuild it' \
        --set storage.plugin=sorted $action
    check "a transport of 0.1 is refused $action" is_refused 'plain.so: built for dkv 0.1.*rebuild it' \
        --set transport.plugin=plain $action
done
check "a table without a size is not blamed on 0.1" is_refused 'has no size' --set storage.plugin=tiny
finish
