#!/bin/sh
# The parts that run in the simulator name no clock, system call, thread, random number, stream or
# event loop: everything of the world comes through struct env or struct service_backend.
# Checked on the objects, where no macro can hide it, against what they may name.
#
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

# Folders that must be pure, and the objects that they may lean on.
pure='core/raft/*.o core/wal/*.o core/kv/*.o core/history/*.o core/replica/*.o core/admission/*.o
core/archive/*.o core/service/*.o core/access/*.o core/datadir/known_peers.o core/datadir/files.o
core/datadir/checksum.o core/datadir/state_file.o core/node/token_sync.o
core/trust/report.o core/trust/revoked.o core/trust/lines.o core/overload/decision.o
core/overload/pressure.o'
pure_base='address_parse assert blob buf cluster_identity codec compress error file list map mem panic redact rng
human shell site table text typed utf8'
# The log takes lines and decides nothing; a simulator captures them.
log='log__event log__level refusals_tell'
# These draw from the system, for the command line and the front ends.  No pure part may call them.
impure='access_secret_make access_salt_make access_verifier_from_bcrypt'
# The locks guard what threads share, and the clock limits the CPU time spent on JWTs.
# The last two functions are pure, and share their objects with some that are not.
exceptions='board.o names pthread_mutex_
logins.o names pthread_mutex_
writers.o names pthread_mutex_
jwt.o names clock_now_us$
secret.o names getrandom$
password.o names getrandom$
members.o names address_is_any$
names units_parse_duration$'
# From libc: bytes, text in memory, the heap, the end.
libc='memcpy memmove memset memcmp memchr memrchr bcmp strlen strnlen strcmp strncmp strchr strrchr
strsep strstr strspn strcspn strtol strtoul strtoll strtoull sscanf snprintf vsnprintf malloc calloc
realloc free qsort bsearch abort __errno_location __ctype_b_loc __isoc99_sscanf __isoc23_sscanf
__isoc23_strtoul __isoc23_strtoull __isoc23_strtol __isoc23_strtoll __stack_chk_fail
_GLOBAL_OFFSET_TABLE_ __assert_fail memmem strpbrk strncasecmp explicit_bzero gmtime_r timegm strftime
inet_pton __inet_pton_chk iconv iconv_open iconv_close'
# Checked variants of the above, compiler support, libxxhash, hashes and signatures, JSON in
# memory, sanitizers.
patterns='^__(mem|str|snprintf|vsnprintf|explicit_bzero)[a-z]*_chk$
^__(popcount|clz|ctz|mul|div|udiv|umod|bswap)[a-z0-9]*$
^XXH[0-9A-Z]*_
^EVP_(MD_CTX_|Digest|EncodeBlock$|sha256|PKEY_|get_digestbyname)
^(SHA256|OPENSSL_cleanse|crypt_rn?|ERR_clear_error|BN_bin2bn|i2d_ECDSA_SIG)$
^(CRYPTO|ECDSA_SIG|X509|PEM_read_bio)_
^BIO_(new_mem_buf|ctrl|free)$
^json_(array|object|string|integer|number|true|false|pack|equal|deep_copy|delete|loadb|dump_callback)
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
} | grep -Fvx "$(echo "$impure" | tr ' ' '\n')" | sort -u >"$scratch/allowed"

xargs nm -A -u <"$scratch/pure" | sed "s|^$builddir/||; s/: .* / names /; s/@.*//" |
    grep -v "$exceptions" >"$scratch/named"
awk '{ print $NF }' "$scratch/named" | sort -u | comm -23 - "$scratch/allowed" | grep -Evf "$scratch/patterns" |
    while IFS= read -r symbol; do
        grep " names $symbol\$" "$scratch/named"
    done >>"$findings"
lint_result "the pure parts name nothing of the world"

# The simulator would not set a variable that another part writes, so such state must be passed in.
# shellcheck disable=SC2046
nm --defined-only --format=sysv $(cat "$scratch/pure" "$scratch/base") | tr -d ' ' |
    awk -F '|' '$3 ~ /^[BCD]$/ && $7 !~ /^[.]data[.]rel[.]ro/ { print $1 }' >"$scratch/variables"
while IFS= read -r symbol; do
    grep " names $symbol\$" "$scratch/named"
done <"$scratch/variables" >>"$findings"
lint_result "the pure parts share no global variable"
lint_done
