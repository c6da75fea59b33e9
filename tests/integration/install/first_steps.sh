#!/bin/bash
# The demo and an installation, as an ordinary user whose files a group may write to: umask 0002, which is the
# default of some distributions.
#
# It builds dkv, so no suite runs it. The stage demo does.
# stages: none
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
[ "$(id -u)" = 0 ] || skip_all "only root can become another user"
need_tool setpriv tar
make_work
chmod 711 "$work"

mkdir "$work/src"
(cd "$lib_srcdir" && tar -c --exclude=./.git --exclude=./build --exclude=./build-test --exclude=./build-demo .) | tar -x -C "$work/src"
chmod -R g+w "$work/src"
chown -R 65534:65534 "$work/src"

# Nobody builds here again, nor needs fast code: that halves the time this takes.
printf '%s\n' 'enable_dependency_tracking=no' 'CFLAGS=-O0' >"$work/site"
chmod 644 "$work/site"

user=(env -u DKV_PLUGIN_PATH -C "$work/src" "HOME=$work/src" "CONFIG_SITE=$work/site"
    setpriv --reuid=65534 --regid=65534 --clear-groups sh -ec)
umask 0002

as_user() {
    "${user[@]}" "$1" >"$work/user.log" 2>&1 </dev/null && return
    tail -n 30 "$work/user.log" | sed 's/^/# /'
    return 1
}
check "scripts/demo --check builds, and runs three nodes" as_user 'scripts/demo --check'

prefix=$work/src/second-prefix
for each in "$work/src/first-prefix" "$prefix"; do
    check "that build installs into ${each##*/}" \
        as_user "cd build-demo && ../configure --prefix='$each' && make -j$(nproc) install"
done
is "no file names the former prefix" '' "$(grep -r -l first-prefix "$prefix")"

port=$(free_ports 2) || give_up "two ports are free"
"${user[@]}" "exec '$prefix/sbin/dkvd' --set http.listen=127.0.0.1:$port \
    --set peer.listen=127.0.0.1:$((port + 1))" >"$work/n1.log" 2>&1 &
pids[1]=$!
http[1]=127.0.0.1:$port
wait_for 60 is_ready 1 || give_up "the installed node is ready"
check "it takes a write" as_user "'$prefix/bin/dkvctl' --endpoints ${http[1]} put hello world"
check "and keeps it below the prefix" test -d "$prefix/var/lib/dkv/wal"
check "make uninstall succeeds" as_user 'make -C build-demo uninstall'
is "and leaves only the data" '' "$(find "$prefix" -path "$prefix/var" -prune -o ! -type d -print)"
finish
