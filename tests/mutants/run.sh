#!/bin/sh
# Applies each mutant of the table to a copy, and expects a test to fail.  Run it in a build directory, or as
# `make mutants`.  Arguments: numbers; without any, all that the table names.
# `--tenth N` takes every tenth of those, for N from 0 to 9.
#
# It uses the objects of that build.  Only the files that a mutant edits are compiled again, and the linker
# takes them in place of those in the library.
set -eu
DKV_SRCDIR=$(cd "$(dirname "$0")/../.." && pwd)
export DKV_SRCDIR CMOCKA_TEST_ABORT=1
table=$DKV_SRCDIR/tests/mutants/table
make="${MAKE:-make} -s --no-print-directory"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

die() {
    echo "mutants: $*" >&2
    exit 2
}

# variables NAME...: their values in the Makefile.
variables() {
    # shellcheck disable=SC2016
    printf 'dkv-print:\n\t@:$(info %s)\n' "$(printf '$(%s) ' "$@")" | $make -f Makefile -f - dkv-print
}

program_of() {
    case $1 in
    plans | sim:*) echo tests/sim/dkv-sim ;;
    *) echo "tests/unit/$1" ;;
    esac
}

# passes TEST PROGRAM.  A test that does not end has not found anything.
passes() {
    case $1 in
    plans) set -- "$2" --plan "$DKV_SRCDIR"/tests/sim/regress/*.plan ;;
    sim:*) set -- "$2" --profile "${1#sim:}" --minutes 3 --seeds 1..60 --stop ;;
    *) set -- "$2" ;;
    esac
    { timeout 600 "$@" || [ $? = 124 ]; } >"$work/output" 2>&1
}

# kills TEST: it fails with the mutant, and passes without.
kills() {
    program=$(program_of "$1")
    name=$(echo "$program" | tr /- __)
    if [ ! -f "$work/$name" ]; then
        $make "$program" >/dev/null || die "$program cannot be built"
        variables "${name}_OBJECTS" "${name}_LDADD" LIBS >"$work/$name"
    fi
    eval "$link -o \"\$work/program\" \"\$work\"/*.o $(cat "$work/$name")" || die "$1 cannot be linked"
    ! passes "$1" "$work/program" || return 1
    grep -qsx "$1" "$work/good" || passes "$1" "$program" || die "$1 fails without a mutant"
    echo "$1" >>"$work/good"
}

# plant NUMBER: leaves its objects in $work, and the folder of its code in $folder.
plant() {
    rm -f "$work"/*.o
    files=$("$table.py" apply "$1" "$work/copy") || die "mutant $1 cannot be applied"
    for file in $files; do
        folder=$(echo "$file" | cut -d / -f 2)
        eval "$compile -O0 -w -c \"\$work/copy/$file\" -o \"\$work/$(echo "$file" | tr / -).o\""
    done
}

# candidates NUMBER: the test of the table, those of the same folder, the simulator, and the others.
candidates() {
    {
        awk -v n="$1" '$1 == n { print $2 }' "$table"
        echo "$units" | grep "^$folder/" || true
        printf '%s\n' plans sim:swarm sim:members
        echo "$units" | grep -E '^(raft|wal|kv|replica|datadir)/'
    } | awk '!seen[$0]++'
}

all_numbers() {
    grep -oE '^[0-9]+' "$table"
}

[ -f config.h ] || die "this is no build directory"
$make libdkvcore.a >/dev/null
compile=$(variables CC DEFS DEFAULT_INCLUDES libdkvcore_a_CPPFLAGS CPPFLAGS libdkvcore_a_CFLAGS CFLAGS)
link=$(variables CCLD AM_CFLAGS CFLAGS AM_LDFLAGS LDFLAGS)
units=$(variables check_PROGRAMS | tr ' ' '\n' | sed -n 's|^tests/unit/||p')
count=0
survivors=
printf '%6s  %-28s %7s  %s\n' mutant "killed by" seconds mistake
if [ "${1-}" = --tenth ]; then
    numbers=$(all_numbers | awk -v n="${2-}" 'n ~ /^[0-9]$/ && NR % 10 == n')
    [ -n "$numbers" ] || die "--tenth needs a number from 0 to 9"
else
    numbers=${*:-$(all_numbers)}
fi
for number in $numbers; do
    began=$(date +%s)
    killer=
    plant "$number"
    for test in $(candidates "$number"); do
        if kills "$test"; then
            killer=$test
            break
        fi
    done
    count=$((count + 1))
    [ -n "$killer" ] || survivors="$survivors $number"
    mistake=$(sed -n "s/^$number  *[^ ]*  *//p" "$table")
    printf '%6s  %-28s %7s  %s\n' "$number" "${killer:-SURVIVED}" $(($(date +%s) - began)) "$mistake"
done
echo "$count mutants; survived:${survivors:- none}"
[ -z "$survivors" ]
