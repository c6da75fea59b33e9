#!/usr/bin/env bash
# A member that ran on plain TCP goes on without peer.insecure, on its own address only.
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool xz
make_work
tar -C "$work" -xJf "$(dirname "$0")/../samples/data_0.1.tar.xz" || give_up "the data of 0.1 can be unpacked"
cluster_new 3 lmdb '[cluster]' 'value_max = 16KiB' '[wal]' 'segment_size = 128KiB'
sed -i 's/^plugin = lmdb/plugin = memory/' "$work/n2.conf"
# This spelling resolves to 127.0.0.1, but the configuration takes it for another machine's name.
sed -i '/^peers/s/127\.0\.0\.1/0x7f.0.0.1/g' "$work"/n?.conf

# verdict NODE [ARGUMENT...]
verdict() {
    local out
    out=$("$DKVD" --config "$work/n$1.conf" "${@:2}" --check-config 2>&1)
    case $?:$out in
    0:*'goes on without TLS'*) echo warned ;;
    0:*) echo accepted ;;
    78:*peer.insecure*) echo refused ;;
    *) echo "$out" ;;
    esac
}

# listen_of NODE [ARGUMENT...]
listen_of() {
    "$DKVD" --config "$work/n$1.conf" "${@:2}" --dump-config 2>/dev/null |
        sed -n '/^\[peer\]/,$s/^listen = \([^ ]*\).*/\1/p'
}

port=${peer[1]##*:}
is "a node of 0.1 gets a warning" warned "$(verdict 1)"
is "also with a peer.listen of its own" warned "$(verdict 1 --set "peer.listen=0.0.0.0:$port")"
is "a new node is refused" refused "$(verdict 1 --set "node.data_dir=$work/new")"
is "peer.insecure keeps its default, all addresses" "$port" "$(listen_of 1 --set peer.insecure=yes)"

# Release 0.1 opened no peer port on a single node.
cp -a "$work/n1" "$work/single"
sed -i '/^# checksum/d; /^members/s/,.*//' "$work/single/NODE"
rm "$work/single/PEERS"
cp "$work/n1.conf" "$work/three.conf"
sed -i -e '/^peers/s/,.*//' -e "s|^data_dir.*|data_dir = $work/single|" "$work/n1.conf"
for start in first second; do
    is "the $start start of a single node has no peer port" "" "$(listen_of 1)"
    : >"$work/n1.log"
    node_start 1
    wait_for 60 logged 1 node.started || give_up "the $start start of a single node"
    node_stop 1 || give_up "the single node stops"
done
is "peer.insecure opens it" "$port" "$(listen_of 1 --set peer.insecure=yes)"
is "peer.listen alone does not" refused "$(verdict 1 --set "peer.listen=$port")"
mv "$work/three.conf" "$work/n1.conf"

for start in first second; do
    is "the $start start listens on the own address only" "0x7f.0.0.1:$port" "$(listen_of 1)"
    : >"$work/n1.log"
    cluster_start
    wait_for 60 all_ready || give_up "the $start start"
    check "and warns in the log" wait_for 60 logged 1 "peer.plain.*listen=0x7f.0.0.1:$port"
    for i in 1 2 3; do node_stop "$i" || give_up "n$i stops"; done
done
is "later, more addresses need peer.insecure" refused "$(verdict 1 --set "peer.listen=$port")"

# Release 0.2.0 leaves no record, and may have run on TLS.
rm "$work/n2/TRANSPORT"
is "a directory without a record is refused" refused "$(verdict 2)"

if [ -e "$DKV_PLUGIN_PATH/tls.so" ] && "$lib_srcdir/scripts/make-certs" "$work/certs" n1 >/dev/null 2>&1; then
    cp "$work/n1.conf" "$work/plain.conf"
    printf '[peer]\ntransport = tls\nlisten = %s\n[transport "tls"]\ncert = %s\nkey = %s\nca = %s\n' \
        "${peer[1]}" "$work/certs/n1.pem" "$work/certs/n1.key" "$work/certs/ca.pem" >>"$work/n1.conf"
    : >"$work/n1.log"
    node_start 1
    wait_for 60 logged 1 node.started || give_up "n1 starts with TLS"
    node_stop 1 || give_up "n1 stops"
    mv "$work/plain.conf" "$work/n1.conf"
    is "a node that ran on TLS does not fall back" refused "$(verdict 1)"
fi
finish
