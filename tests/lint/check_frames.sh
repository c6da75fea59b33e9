#!/bin/sh
# A frame that is only added to the enum does not compile, even without -Werror.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

compile_table()
{
    # The variable may hold a wrapper and its compiler.
    # shellcheck disable=SC2086
    ${CC:-cc} -std=c11 -D_GNU_SOURCE -fsyntax-only -I"$scratch" -Iinclude -Icore -Iplugins \
        core/replica/frames.c >"$scratch/out" 2>&1
}

compile_table || cat "$scratch/out" >>"$findings"
lint_result "each frame has its row"

mkdir "$scratch/net"
sed 's/^enum frame_type {/& FRAME_TRIAL = 127,/' core/net/frame.h >"$scratch/net/frame.h"
if compile_table || ! grep -q 'error.*FRAME_TRIAL' "$scratch/out"; then
    echo "the compiler does not miss the row of FRAME_TRIAL" | cat - "$scratch/out" >>"$findings"
fi
lint_result "a frame without a row does not compile"
lint_done
