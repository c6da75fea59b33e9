#!/bin/sh
# chart.py runs this in a pod of the release shop-kv. It has each kind of dkvctl command, above all those
# that write files or connect to the other members.
set -e
export DKVCTL_TIMEOUT=2m
dkvctl health
dkvd --health
revision=$(dkvctl put a 1 --output raw)
dkvctl put a 2
dkvctl history a
dkvctl watch a --since "$revision" --count 1
dkvctl revert a --revision "$revision" --yes
test "$(dkvctl get a)" = 1
dkvctl list a
dkvctl count
dkvctl export a >keys.jsonl
dkvctl del a
dkvctl import keys.jsonl
dkvctl export a | dkvctl import -
echo '{"then": [{"get": {"key": "a"}}]}' | dkvctl txn
dkvctl lease revoke --yes "$(dkvctl lease grant 10m --output raw)"
dkvctl lock job -- true
dkvctl token create ci 'allow read *'
dkvctl token revoke ci --yes
dkvctl user add shop --no-password
dkvctl role add shop
dkvctl user grant shop shop
dkvctl auth status
dkvctl bench --duration 100ms --connections 1
for command in certificates writers slowlog 'snapshot list'; do
    # shellcheck disable=SC2086
    dkvctl $command 2>errors
    if grep 'left out' errors; then exit 1; fi
done
dkvctl debug bundle
dkvctl snapshot save dkv.backup
dkvctl snapshot verify dkv.backup
dkvctl compact --revision "$revision" --yes
# Both exit with 1, because the scheduled backups are older.
(dkvctl purge --yes || true) | grep 'All members have purged'
(dkvctl purge status || true) | grep 'All members have purged'
dkvctl snapshot save - | dkvctl snapshot restore - --yes
dkvctl leader transfer shop-kv-0
dkvctl members demote shop-kv-2
dkvctl members promote shop-kv-2
dkvctl init --dir other --target kubernetes
