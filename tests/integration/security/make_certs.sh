#!/bin/bash
# scripts/make-certs: what a second call keeps, and what it says to slips.
# shellcheck disable=SC2016,SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool openssl

make_work
certs=$work/certs
make_certs() { "$lib_srcdir/scripts/make-certs" "$@"; }

# --- revocation ---

make_certs "$certs" n1 n2 >"$work/made"
end_of() { openssl x509 -in "$certs/$1.pem" -noout -enddate; }
is "a certificate lasts as long as its CA" "$(end_of ca)" "$(end_of n1)"
check "which lasts ten years" openssl x509 -in "$certs/ca.pem" -noout -checkend $((3649 * 86400)) -out "$work/out"
is "make-certs --if-needed leaves good certificates alone" '' \
    "$(make_certs --if-needed "$certs" n1 n2)"
cp "$certs/n2.pem" "$work/older.pem"
make_certs "$certs" n2 >"$work/made"
make_certs --revoke n2 --if-needed "$certs" n1 n2 >"$work/made"
is "and makes a new one for one that was revoked" "$certs/n2.pem" "$(sed -n 's/: node .*//p' "$work/made")"

is_revoked() {
    ! openssl verify -crl_check -CRLfile "$certs/crl.pem" -CAfile "$certs/ca.pem" "$1" >"$work/out" 2>&1 &&
        grep -q revoked "$work/out"
}
check "an older certificate of that name is revoked too" is_revoked "$work/older.pem"
check "and the new one is not" eval '! is_revoked "$certs/n2.pem"'

# --- a new certificate is for the same as the old one ---

prod=$work/prod
names() { openssl x509 -in "$prod/$1.pem" -noout -ext subjectAltName,extendedKeyUsage; }
make_certs --cluster prod --client anna "$prod" n1=127.0.0.9,a.example >"$work/made"
check "it says for which hosts" grep -q 'node n1 of cluster prod, .*, 127.0.0.9, a.example$' "$work/made"
before=$(names n1 && names anna)
make_certs "$prod" n1 anna n2 >"$work/made"
is "all three are made" 3 "$(wc -l <"$work/made")"
is "cluster, hosts and kind stay" "$before" "$(names n1 && names anna)"
check "a new node is of the folder's cluster" eval 'names n2 | grep -q "URI:dkv://prod/node/n2"'
make_certs --if-needed "$prod" n1=127.0.0.9,a.example n2=127.0.0.8 >"$work/made"
is "--if-needed makes one that lacks a host, and no other" "$prod/n2.pem" "$(sed 's/: node .*//' "$work/made")"
make_certs --if-needed --cluster next "$prod" n1 >"$work/made"
check "and one of another cluster" grep -q 'node n1 of cluster next' "$work/made"

# --- slips change nothing ---

# refuses TEXT ARGUMENT...
refuses() {
    local text=$1 files
    shift
    files=$(cat "$prod"/* | cksum)
    ! make_certs "$@" >"$work/made" 2>&1 && grep -qF -e "$text" "$work/made" &&
        [ "$files" = "$(cat "$prod"/* | cksum)" ] && [ ! -e "$work/none" ]
}
check "a node as a client" refuses 'is of a node' --client n1 "$prod" n2
check "a client as a node" refuses 'is of a client' "$prod" n2 anna=127.0.0.9
check "a port" refuses 'leave out the port' "$work/none" n1=127.0.0.1:8300
check "no address" refuses '127.0.0.300 is no address' "$work/none" n1=::2,127.0.0.300
check "no IPv6 address" refuses '::zz is no address' "$work/none" n1=::zz
check "two gaps in an address" refuses '1::2::3 is no address' "$work/none" n1=1::2::3
check "too many parts" refuses 'is no address' "$work/none" n1=1:2:3:4:5:6:7:8:9
check "a part that is too long" refuses 'is no address' "$work/none" n1=::12345
check "a wrong IPv4 address inside" refuses 'is no address' "$work/none" n1=::ffff:127.0.0.300
check "a good one is taken" eval 'make_certs "$work/six" n1=::ffff:127.0.0.2,1:2:3:4:5:6:7:8,fd00:: >"$work/made"'
check "two ports" refuses 'is no address' "$work/none" n1=127.0.0.1:80:90
check "one name as node and client" refuses 'a node and a client' --client n7 "$work/none" n7
check "to revoke a name that only looks like one" refuses 'has made no certificate for n.' --revoke n. "$prod"
check "to revoke a good name and a wrong one" refuses 'has made no certificate for typo' --revoke n1 --revoke typo "$prod"
check "a URL" refuses 'without brackets or https://' "$work/none" n1=https://a.example
check "a comma between nodes" refuses 'put a space between' "$work/none" n1=127.0.0.1,n2=127.0.0.2
check "to revoke in a folder without a CA" refuses 'there is no CA' --revoke n1 "$work/none"
cp "$certs/ca.pem" "$prod/ca.pem"
check "the certificate of another CA" refuses 'does not begin with the certificate of' "$prod" n1
finish
