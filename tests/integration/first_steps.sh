#!/bin/bash
# The first command of the README, as an ordinary user whose files a group may write to: umask 0002, which is the
# default of some distributions.
#
# It builds dkv, so no suite runs it. The stage demo does.
# stages: none
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/lib.sh
. "$(dirname "$0")/lib.sh"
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

demo() {
    (umask 0002 && cd "$work/src" &&
        HOME=$work/src CONFIG_SITE=$work/site setpriv --reuid=65534 --regid=65534 --clear-groups scripts/demo --check) \
        >"$work/demo.log" 2>&1 </dev/null && return
    tail -n 30 "$work/demo.log" | sed 's/^/# /'
    return 1
}
check "scripts/demo --check builds, and runs three nodes" demo
finish
