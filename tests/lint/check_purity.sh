#!/bin/sh
# The parts that run in the simulator name no clock, system call, thread, random number, stream or
# event loop: everything of the world comes through struct env.  Checked on the objects, where no
# macro can hide it, against what they may name.
. "$(dirname "$0")/lib.sh"

# Folders that must be pure, and the objects that they may lean on.
pure='core/raft/*.o core/wal/*.o core/kv/*.o core/history/*.o core/replica/*.o core/admission/*.o
core/archive/*.o core/datadir/known_peers.o core/datadir/files.o'
pure_base='address_parse assert blob buf cluster_identity codec error list map mem panic rng site table'
# The log takes lines and decides nothing; a simulator captures them.
log='log__event log__level'
# From libc: bytes, text in memory, the heap, the end.
libc='memcpy memmove memset memcmp memchr memrchr bcmp strlen strnlen strcmp strncmp strchr strrchr
strsep strstr strspn strcspn strtol strtoul strtoll strtoull sscanf snprintf vsnprintf malloc calloc
realloc free qsort bsearch abort __errno_location __ctype_b_loc __isoc99_sscanf __isoc23_sscanf
__isoc23_strtoul __isoc23_strtoull __isoc23_strtol __isoc23_strtoll __stack_chk_fail
_GLOBAL_OFFSET_TABLE_ __assert_fail'
# Checked variants of the above, compiler support, libxxhash, SHA-256 of libcrypto, sanitizers.
patterns='^__(mem|str|snprintf|vsnprintf)[a-z]*_chk$
^__(popcount|clz|ctz|mul|div|udiv|umod|bswap)[a-z0-9]*$
^XXH[0-9A-Z]*_
^EVP_(MD_CTX_|Digest|sha256)
^__(asan|ubsan|tsan|msan|sanitizer|sancov|gcov|llvm)_
^__odr_asan'

command -v nm >"$scratch/nm" || lint_skip "nm is not installed"
[ -d "$builddir/core" ] || lint_skip "nothing is built"
printf '%s\n' "$patterns" >"$scratch/patterns"

# list_objects GLOB...: by their own names, or as parts of libdkvcore.a
list_objects()
{
    for glob in "$@"; do
        find "$builddir/${glob%/*}" -name "${glob##*/}" -o -name "libdkvcore_a-${glob##*/}" 2>"$scratch/err"
    done | sort -u
}

set -f
# The archive's store calls the plugin on a thread, and the simulator replaces it.
# shellcheck disable=SC2086
list_objects $pure | grep -v /core/archive/store/ >"$scratch/pure"
for name in $pure_base; do
    list_objects "core/base/$name.o"
done >"$scratch/base"
set +f
[ -s "$scratch/pure" ] || lint_skip "no object of core/raft, core/kv or core/wal is built"

# shellcheck disable=SC2046 # paths of a build have no blanks
{
    nm --defined-only $(cat "$scratch/pure" "$scratch/base") | awk 'NF == 3 { print $3 }'
    echo "$libc" "$log" | tr ' ' '\n'
} | sort -u >"$scratch/allowed"

xargs nm -A -u <"$scratch/pure" | sed "s|^$builddir/||; s/: .* / names /; s/@.*//" >"$scratch/named"
awk '{ print $NF }' "$scratch/named" | sort -u | comm -23 - "$scratch/allowed" | grep -Evf "$scratch/patterns" |
    while IFS= read -r symbol; do
        grep " names $symbol\$" "$scratch/named"
    done >>"$findings"
lint_result "the pure parts name nothing of the world"
lint_done
