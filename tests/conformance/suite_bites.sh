#!/bin/sh
# The conformance suite finds bugs: plugins with a planted one fail the cases that are about it, and
# the same plugin without one passes them all.
#
# It tests a tool of the tests, not the product.
# stages: full:gcc
set -u

suite="${DKV_BUILDDIR:?}/dkv-plugin-check"
umask 022
work=$(mktemp -d) || exit 99
out=$work/out
trap 'rm -rf "$work"' EXIT
n=0

result() { # result STATUS NAME
    n=$((n + 1))
    if [ "$1" -eq 0 ]; then
        echo "ok $n - $2"
    else
        echo "not ok $n - $2"
        sed 's/^/# /' "$out"
    fi
}

fails() { # fails NUMBER PLUGIN OPTION...: the case, and with it the suite, says not ok
    number=$1
    shift
    if "$suite" --only "$number" "$@" >"$out" 2>&1; then
        false
    else
        grep -q "^not ok 1 - $number: " "$out"
    fi
    result $? "case $number fails with $*"
}

"$suite" 'buggy(memory)' >"$out" 2>&1
result $? "every case passes without a bug"
"$suite" 'faulty(memory)' >"$out" 2>&1
result $? "every case passes without a fault"

while read -r bug numbers; do
    for number in $numbers; do
        fails "$number" 'buggy(memory)' "bug=$bug"
    done
done <<'BUGS'
scan-order 16 17 18
scan-limit 17 18
lost-delete 2 7 14
last-put-lost 7 14
key-ends-at-0 6 14
loose-limit 4
stale-index 2 10 14
repeats 12
torn-batch 21
late-view 22
lost-pair 14 49
restore-adds 46 51
eager-restore 48
not-durable 30 31
inline-done 28
forgets 29
leaks 40
sluggish 44
slow-volatile 31
many-files 36
keys-limit 17
reverse-after 17 67 73
BUGS

# Sanitizers distort times, so case 42 does not judge them there.
grep -q '^#define DKV_SANITIZED' "$DKV_BUILDDIR/config.h" || fails 42 'buggy(memory)' bug=sluggish

fails 2 'faulty(memory)' fail=apply at=2
fails 14 'faulty(memory)' fail=apply at=100 status=nospace
fails 45 'faulty(memory)' fail=snapshot at=3
fails 46 'faulty(memory)' fail=restore at=2 status=nospace
fails 14 'faulty(memory)' fail=snapshot times=0 status=unavailable

# The example of the guide, changed by a sed script.
example_build() { # example_build NAME SCRIPT
    mkdir "$work/$1"
    # shellcheck disable=SC2046
    sed "$2" "${DKV_SRCDIR:?}/tests/plugins/outside/checkpoint.c" |
        cc -shared -fPIC -pthread -I"$DKV_SRCDIR/include" -o "$work/$1/checkpoint.so" -x c - \
            $(pkg-config --cflags --libs libevent_core)
}

example_fails() { # example_fails NUMBER NAME SCRIPT TEXT
    example_build "$2" "$3"
    ! "$suite" --only "$1" "$work/$2/checkpoint.so" wraps=memory buffer_size=512B >"$out" 2>&1 &&
        grep -q "^not ok 1 - $1: " "$out" && grep -q "$4" "$out"
    result $? "case $1 fails with the bug $2"
}

example_fails 33 unsynced-restore 's/fsync(w->fd) != 0/(c->sync != NULL \&\& &)/' 'is damaged'
example_fails 33 unsynced-rename 's/fsync(w->fd) != 0/(c->sync == NULL \&\& &)/' 'is damaged'
example_fails 34 ignored-flag 's/args->flags/0/' 'is 1, not 0'
example_fails 34 kept-file 's/renameat(.*"damaged")/0/' 'is 1, not 0'
example_fails 35 no-checksum 's/memcmp(&checksum.*))/0/' 'a scan of keys'

if [ -e "${DKV_PLUGIN_PATH:?}/lmdb.so" ]; then
    "$suite" --only 19,34,35,36 'buggy(lmdb)' >"$out" 2>&1
    result $? "the cases of damage pass without a bug"
    for bug in damage-get damage-scan damage-keys damage-view; do
        fails 35 'buggy(lmdb)' "bug=$bug"
    done
    fails 19 'buggy(lmdb)' bug=short-head
    "$suite" --only 31,32,33,37,39,47 'pooled(lmdb)' >"$out" 2>&1
    result $? "no child lacks a thread that open() has started"
    POOLED_AT_LOAD=1 "$suite" --only 30,39 'pooled(lmdb)' >"$out" 2>&1
    result $? "or one that loading has started"
fi

# shellcheck disable=SC2046
sed 's/(void)bev;/sigblock(-1); pause();/' "$DKV_SRCDIR/tests/plugins/outside/plain.c" |
    cc -w -shared -fPIC -include signal.h -include unistd.h -I"$DKV_SRCDIR/include" \
        -o "$work/plain.so" -x c - $(pkg-config --cflags --libs libevent_core)
! "$suite" --only 6,8 "$work/plain.so" >"$out" 2>&1 && grep -q '^# deadline' "$out" &&
    [ "$(tail -n 1 "$out")" = '# plain: 1 passed, 1 failed, 0 skipped' ]
result $? "a case that hangs with blocked signals fails, and the summary counts it"

eventually() {
    for _ in $(seq 1200); do
        "$@" && return 0
        sleep 0.1
    done
    return 1
}

find_children() {
    case_pid=$(pgrep -P "$checker") && writer=$(pgrep -P "$case_pid")
}

children_are_gone() {
    ! grep -qs '^State:.[^ZX]' "/proc/$case_pid/status" "/proc/$writer/status"
}

is_removed() {
    [ -n "$1" ] && [ ! -e "$1" ]
}

# This store names its directory and then hangs in sync(), so its process never ends by itself.
example_build stuck 's/^    c->sync = index;/pause();/; s/^    bool is_new/dprintf(2, "%s\\n", path); &/'
for signal in TERM KILL; do
    "$suite" --only 32 "$work/stuck/checkpoint.so" wraps=memory >"$out" 2>&1 &
    checker=$!
    eventually find_children && kill "-$signal" "$checker" && ! wait "$checker" &&
        eventually children_are_gone
    result $? "SIG$signal leaves no child running"
    scratch=$(grep -m 1 -o '^/var/tmp/dkv-check-[^/]*' "$out")
    if [ "$signal" = TERM ]; then
        is_removed "$scratch"
        result $? "and no files"
    fi
    rm -rf "$scratch"
done
echo "1..$n"
