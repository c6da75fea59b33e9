#!/bin/bash
# The packages for distributions: lintian finds nothing in the Debian packages, and the RPM spec builds.
#
# usage: distribution.sh DIRECTORY-WITH-DEBIAN-PACKAGES TARBALL
# uses: lintian rpmbuild
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/integration/harness/lib.sh
. "$here/../harness/lib.sh"
[ $# = 2 ] || give_up "usage: distribution.sh DIRECTORY-WITH-DEBIAN-PACKAGES TARBALL"
packages=$1 tarball=$2
make_work

version=${tarball##*/dkv-}
version=${version%.tar.xz}
check "SHA256SUMS has the sum of each file" diff "$packages/SHA256SUMS" <(cd "$packages" && sha256sum dkv*)
system=$(. /etc/os-release && echo "$ID${VERSION_ID:-$VERSION_CODENAME}")
is "the Debian packages have the version of the tarball, and name their system" "$version+$system" \
    "$(dpkg-deb -f "$packages"/dkv_*.deb Version)"
is "dkv itself does not need RocksDB" '' "$(dpkg-deb -f "$packages"/dkv_*.deb Depends | grep rocksdb)"
is "lintian has no error and no warning" '' "$(lintian --allow-root --fail-on error,warning "$packages"/*.deb 2>&1)"

# Debian's rpm knows no installed packages. Optimization would show nothing that the other builds do not.
rpmbuild -tb --nodeps --define "_topdir $work/rpm" --define "_dbpath $work/rpmdb" --define 'optflags -O0' \
    --define 'debug_package %{nil}' --define '_binary_payload w1.gzdio' "$tarball" >"$work/rpmbuild.log" 2>&1 ||
    give_up "rpmbuild builds the tarball"
ok "rpmbuild builds the tarball"

# Distributions place libraries, units and completions differently, so only names are compared.
names() { grep -v -E '/$|/(copyright|changelog.gz|LICENSE)$|/\.build-id|/lintian/' | sed 's|.*/||; s/\.gz$//' | sort; }
is "the package dkvctl has only the client, its completions and its manual page" \
    '_dkvctl dkvctl dkvctl dkvctl.1 dkvctl.fish' \
    "$(dpkg-deb --fsys-tarfile "$packages"/dkvctl_*.deb | tar -t | LC_ALL=C names | xargs)"
for pair in dkv:dkv dkvctl:dkvctl dkv-dev:dkv-devel dkv-rocksdb:dkv-rocksdb; do
    is "the RPM ${pair#*:} has the files of the Debian package ${pair%:*}" '' "$(diff \
        <(dpkg-deb --fsys-tarfile "$packages/${pair%:*}"_*.deb | tar -t | names) \
        <(rpm -q -p --dbpath "$work/rpmdb" --qf '[%{FILEMODES:perms} %{FILENAMES}\n]' \
            "$work"/rpm/RPMS/*/"${pair#*:}-$version"-*.rpm | grep -v '^d' | names))"
done
check "the RPMs install side by side" rpm -i --test --nodeps --dbpath "$work/rpmdb" "$work"/rpm/RPMS/*/*.rpm
finish
