#!/bin/sh
# A kind of operation that is only added to the enum does not compile, even without -Werror.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

compile_traits()
{
    # The variable may hold a wrapper and its compiler.
    # shellcheck disable=SC2086
    ${CC:-cc} -std=c11 -fsyntax-only -I"$scratch" -Iinclude -Icore -Iplugins "$scratch/txn.c" \
        >"$scratch/out" 2>&1
}

mkdir "$scratch/kv"
cat core/kv/txn.c >"$scratch/txn.c"
compile_traits || cat "$scratch/out" >>"$findings"
lint_result "each kind of operation has its traits"

sed 's/^enum kv_txn_op_kind {/& KV_TXN_TRIAL = 99,/' core/kv/txn.h >"$scratch/kv/txn.h"
if compile_traits || ! grep -q 'error.*KV_TXN_TRIAL' "$scratch/out"; then
    echo "the compiler does not miss the traits of KV_TXN_TRIAL" | cat - "$scratch/out" >>"$findings"
fi
lint_result "a kind without traits does not compile"
lint_done
