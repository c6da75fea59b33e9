#!/bin/bash
# This version installs a bundle of version 1, and goes on with its directory and with a CA of 0.3.
# The keys in the sample protect nothing, and its certificates last a century.
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool xz openssl
make_work
cd "$work" || exit 1
tar --no-same-owner -xf "$lib_srcdir/tests/integration/samples/bundle_1.tar.xz" || give_up "the sample is unpacked"
quietly() { "$@" >out.log 2>&1; }

check "the bundle is installed" quietly "$DKVD" --setup sample/n1.bundle --root n1
check "and its node could start" quietly "$DKVD" --check-config --config n1/etc/dkv/dkv.conf \
    --set http.listen=127.0.0.1:0 --set etcd.listen=127.0.0.2:0 --set peer.listen=127.0.0.3:0
check "the directory renews it" quietly "$DKVCTL" bundle renew --dir sample --days 30
check "for the same node" quietly "$DKVD" --setup sample/n1.bundle --root n1
check "and it begins a rotation" quietly "$DKVCTL" bundle rotate-ca --dir sample --yes
check "which the node takes" quietly "$DKVD" --setup sample/n1.bundle --root n1

tar --no-same-owner -xf "$lib_srcdir/tests/integration/samples/directory_2.tar.xz" || give_up "the second sample is unpacked"
cp rotating/ca/n1.pem before.pem
check "a directory of version 2 adds a node during a rotation" quietly "$DKVCTL" bundle add --dir rotating n2=127.0.0.2
is "with the old CA" "$(openssl x509 -noout -issuer -in before.pem)" "$(openssl x509 -noout -issuer -in rotating/ca/n2.pem)"

verify() { quietly openssl verify -crl_check -CRLfile certs/crl.pem -CAfile certs/ca.pem "certs/$1.pem"; }
is_revoked() { ! verify "$1" && grep -q revoked out.log; }
check "the CA of 0.3 revokes and renews" quietly "$lib_builddir/dkv-make-certs" --revoke anna certs n1
check "with the same cluster and hosts" grep -q 'node n1 of cluster old, .* ::1, 127.0.0.9$' out.log
check "the new certificate is valid" verify n1
check "an old one is revoked" is_revoked anna
check "and one that 0.3 revoked stays so" is_revoked gone
finish
