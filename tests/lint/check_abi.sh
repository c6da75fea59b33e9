#!/bin/sh
# The headers of include/dkv describe the ABI that tests/lint/abi.xml has, so none changes by accident.
# A change on purpose: tests/lint/check_abi.sh --accept, with the reason in docs/internals/decisions.
. "$(dirname "$0")/lib.sh"

known=tests/lint/abi.xml
[ "$(uname -m)" = x86_64 ] || lint_skip "the ABI is recorded for x86_64"
command -v abidw >"$scratch/which" || lint_skip "abidw (abigail-tools) is not installed"
# shellcheck disable=SC2046
gcc -std=c11 -g -O0 -fPIC -shared -fvisibility=hidden -Iinclude $(pkg-config --cflags libevent) \
    -o "$scratch/abi.so" tests/lint/abi.c 2>>"$findings"
abidw --no-corpus-path --no-comp-dir-path --no-show-locs --headers-dir include --drop-private-types \
    --out-file "$scratch/abi.xml" "$scratch/abi.so" 2>>"$findings"
if [ "${1-}" = --accept ]; then
    cat "$findings"
    exec cp "$scratch/abi.xml" "$known"
fi
abidiff --no-show-locs "$known" "$scratch/abi.xml" >"$scratch/changes" 2>&1 || cat "$scratch/changes" >>"$findings"
lint_result "include/dkv is the ABI as recorded"

# The check finds a member more in a struct that plugins embed.
mkdir "$scratch/changed"
cp -r --no-preserve=mode include/dkv "$scratch/changed/"
sed -i 's|^    uint64_t deadline_ms;|&\n    uint64_t one_more;|' "$scratch/changed/dkv/storage.h"
# shellcheck disable=SC2046
gcc -std=c11 -g -O0 -fPIC -shared -fvisibility=hidden -I"$scratch/changed" $(pkg-config --cflags libevent) \
    -o "$scratch/changed.so" tests/lint/abi.c 2>>"$findings"
abidw --no-corpus-path --no-comp-dir-path --no-show-locs --headers-dir "$scratch/changed" --drop-private-types \
    --out-file "$scratch/changed.xml" "$scratch/changed.so" 2>>"$findings"
abidiff --no-show-locs "$known" "$scratch/changed.xml" >"$scratch/changes" 2>&1 &&
    echo "a changed dkv_op goes unnoticed" >>"$findings"
lint_result "a change of dkv_op is noticed"
lint_done
