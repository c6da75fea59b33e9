#!/bin/sh
# All that `make` builds compiles with musl, the C library of Alpine.
#
# It takes over half a minute of CPU time, and cheaper scripts cover most of its subject.
# stages: full:lint
. "$(dirname "$0")/lib.sh"

command -v musl-gcc >"$scratch/which" || lint_skip "musl-gcc (musl-tools) is not installed"

# musl-gcc does not search /usr/include, which has glibc's headers beside those of the libraries.
headers=$scratch/include
arch=/usr/include/$(gcc -print-multiarch)
mkdir -p "$headers/openssl"
for name in event2 jansson.h jansson_config.h xxhash.h xxh_x86dispatch.h lmdb.h zstd.h zstd_errors.h expat.h expat_external.h expat_config.h hiredis rocksdb curl nghttp2 protobuf-c zlib.h zconf.h linux asm asm-generic; do
    for dir in /usr/include "$arch"; do
        [ ! -e "$dir/$name" ] || ln -sfn "$dir/$name" "$headers/$name"
    done
done
for dir in /usr/include "$arch"; do
    [ ! -d "$dir/openssl" ] || ln -sf "$dir"/openssl/* "$headers/openssl"
done
# Debian's musl lacks crypt.h, and that of libxcrypt needs three macros of glibc.
sed -E '/sys\/cdefs\.h/d; s/__(BEGIN_DECLS|END_DECLS|THROW)//' /usr/include/crypt.h >"$headers/crypt.h"

# Unit tests and their fixtures need cmocka, and `make` does not build them.
{
    find core plugins cli tests/conformance/*/ tests/bench tests/blackbox tests/sim -name '*.c' \
        -exec grep -L '<cmocka.h>' {} +
    echo tests/integration/newer_snapshot.c tests/integration/impostor.c
} | if [ -e "$headers/hiredis" ]; then cat; else grep -v redis; fi |
    if [ -e "$headers/rocksdb" ]; then cat; else grep -v rocksdb; fi |
    if [ -e "$builddir/core/api/etcd/etcd.pb-c.h" ]; then cat; else grep -v api/etcd/; fi |
    xargs musl-gcc -std=c11 -fsyntax-only -Werror=implicit-function-declaration -Werror=int-conversion \
        -Werror=incompatible-pointer-types -include "$builddir/config.h" -DLMDB_FAULTS \
        -DDKV_PLUGINS_DIR='"."' -DDKV_SYSCONF_DIR='"."' -I. -Iinclude -Icore -Iplugins -Itests -Itests/lib \
        -Itests/conformance/suite -Itests/conformance/storage -Iplugins/storage/cache \
        -I"$builddir" -isystem "$builddir/core" -isystem "$headers" >"$scratch/said" 2>&1 || cat "$scratch/said" >>"$findings"
lint_result "the daemon, the plugins and the tools compile with musl"
lint_done
