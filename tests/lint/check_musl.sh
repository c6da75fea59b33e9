#!/bin/sh
# All that `make` builds compiles with musl, the C library of Alpine.
#
# It takes over half a minute of CPU time, and cheaper scripts cover most of its subject.
# stages: full:lint
. "$(dirname "$0")/lib.sh"

command -v musl-gcc >"$scratch/which" || lint_skip "musl-gcc (musl-tools) is not installed"

headers=$scratch/include
tests/platforms/musl_headers.sh "$headers"

# Unit tests and their fixtures need cmocka, and `make` does not build them.
{
    find core plugins cli tests/conformance/*/ tests/bench tests/blackbox tests/sim -name '*.c' \
        -exec grep -L '<cmocka.h>' {} +
    echo tests/integration/recovery/newer_snapshot.c tests/integration/security/impostor.c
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
