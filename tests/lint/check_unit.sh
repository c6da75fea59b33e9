#!/bin/sh
# The systemd unit: nothing for systemd-analyze to complain about, and well locked up.
set -u

unit="${DKV_BUILDDIR:?}/conf/dkvd.service"
dir=$(mktemp -d) || exit 99
trap 'rm -rf "$dir"' EXIT

skip() {
    echo "1..0 # SKIP $1"
    exit 0
}

[ -e "$unit" ] || skip "configured without a unit file"
command -v systemd-analyze >/dev/null || skip "systemd-analyze is not installed (package systemd)"

if grep -n '@[a-z]*@' "$unit" | sed 's/^/# /' | grep .; then
    echo "not ok 1 - every path is filled in"
else
    echo "ok 1 - every path is filled in"
fi

# ExecStartPre= that fails is started again for ever, whatever RestartPreventExitStatus= says; kill(1) is of
# procps, which may be missing; PrivateUsers= is refused in containers, and the service with it.
if grep -n -E '^(ExecStartPre=|PrivateUsers=|Exec.*bin/kill)' "$unit" | sed 's/^/# /' | grep .; then
    echo "not ok 2 - it starts in containers, and does not start for ever"
else
    echo "ok 2 - it starts in containers, and does not start for ever"
fi

# What it runs need not be installed here.
sed -e 's|^\(Exec[A-Za-z]*=\)[^ ]*|\1/bin/true|' -e '/^Documentation=/d' "$unit" >"$dir/dkvd.service"
systemd-analyze verify "$dir/dkvd.service" >"$dir/out" 2>&1
if grep -F "$dir/dkvd.service" "$dir/out" | sed 's/^/# /' | grep .; then
    echo "not ok 3 - systemd-analyze verify finds nothing"
else
    echo "ok 3 - systemd-analyze verify finds nothing"
fi

# Offline analysis came with systemd 250.  It gives no credit for ProtectSystem= and its like to a unit
# without default dependencies, although they are in force.
sed -i '/^DefaultDependencies=/d' "$dir/dkvd.service"
score=$(systemd-analyze security --offline=true "$dir/dkvd.service" 2>/dev/null |
    sed -n 's/.*exposure level.*: \([0-9.]*\).*/\1/p')
if [ -z "$score" ]; then
    echo "ok 4 # SKIP this systemd-analyze cannot judge a unit offline"
elif [ "$(echo "$score" | tr -d .)" -le 12 ]; then
    echo "ok 4 - exposure $score is at most 1.2"
else
    echo "not ok 4 - exposure $score is at most 1.2"
fi
if grep -q '^RestartPreventExitStatus=.*\<78\>' "$unit" && grep '^ExecReload=' "$unit" | head -n 1 | grep -q -e --check-config; then
    echo "ok 5 - a broken configuration is not tried again and again, nor given to a node that runs"
else
    echo "not ok 5 - a broken configuration is not tried again and again, nor given to a node that runs"
fi
if grep -q '^StartLimitIntervalSec=0$' "$unit" && ! grep -q -E '^RestartPreventExitStatus=.*(69|71|74|77)' "$unit"; then
    echo "ok 6 - a cause that may pass never ends the restarts"
else
    echo "not ok 6 - a cause that may pass never ends the restarts"
fi
echo "1..6"
