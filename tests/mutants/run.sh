#!/bin/bash
# Applies mutants of the table to copies, and expects a test to fail for each. Run it in a build directory, or as
# `make mutants`.
#
# usage: run.sh [--compile] [NUMBER...]    all mutants by default; --compile only checks that they compile
#
# It uses the objects of that build. Only the files that a mutant edits are compiled again, and the linker takes
# them in place of the originals. Tests see a directory of links to the build, but for the relinked programs.
set -u -o pipefail
umask 022
DKV_SRCDIR=$(cd "$(dirname "$0")/../.." && pwd)
export DKV_SRCDIR CMOCKA_TEST_ABORT=1
table=$DKV_SRCDIR/tests/mutants/table
# The variables of the Makefile.
declare -A var

die() {
    echo "mutants: $*" >&2
    exit 2
}

# build TARGET...: one make at a time.
build() {
    grep -qsxF "$*" "$work/built" && return 0
    flock "$work" "${MAKE:-make}" -s -j"$(nproc)" "$@" >/dev/null || die "$* cannot be built"
    echo "$*" >>"$work/built"
}

read_variables() {
    local name value wanted='CC DEFS DEFAULT_INCLUDES LIBS %FLAGS %_SOURCES %_OBJECTS %_LDADD %_PROGRAMS'
    while read -r name value; do
        var[$name]=$value
    done < <(echo "dkv-print: ; @:\$(foreach v,\$(filter $wanted,\$(.VARIABLES)),\$(info \$v \$(\$v)))" |
        "${MAKE:-make}" -s --no-print-directory -f Makefile -f - dkv-print)
}

# owner_of FILE PROGRAM...: automake's name of the first program that has this source, or of its library that has.
owner_of() {
    local program target
    for program in "${@:2}"; do
        for target in "$program" ${var[${program//[\/.-]/_}_LDADD]:-}; do
            target=${target//[\/.-]/_}
            [[ " ${var[${target}_SOURCES]:-} " = *" $1 "* ]] && echo "$target" && return 0
        done
    done
    return 1
}

# compile FILE: the mutant's copy, with the flags of the original.
compile() {
    local owner
    # shellcheck disable=SC2086
    owner=$(owner_of "$1" dkvd dkvctl ${var[plugins_PROGRAMS]}) || die "this build does not compile $1"
    eval "${var[CC]} ${var[DEFS]} ${var[DEFAULT_INCLUDES]} ${var[${owner}_CPPFLAGS]:-${var[AM_CPPFLAGS]}}" \
        "${var[CPPFLAGS]} ${var[${owner}_CFLAGS]:-${var[AM_CFLAGS]}} ${var[CFLAGS]} -O0 -w" \
        "${only_compile:+-fsyntax-only}" '-iquote "$DKV_SRCDIR/${1%/*}" -c "$own/$1" -o "$own/$1.o"'
}

# relink PROGRAM OUTPUT: does nothing if the program has none of the mutant's files.
relink() {
    local name=${1//[\/.-]/_} file objects mutated=()
    objects=$(tr ' ' '\n' <<<"${var[${name}_OBJECTS]}")
    for file in $files; do
        owner_of "$file" "$1" >/dev/null || continue
        mutated+=("$own/$file.o")
        objects=$(grep -v -x -E "${file%/*}/([^/]*-)?$(basename "$file" .c)\.o" <<<"$objects")
    done
    [ "${#mutated[@]}" != 0 ] || return 0
    rm -f "$2"
    eval "${var[CC]} ${var[${name}_CFLAGS]:-${var[AM_CFLAGS]}} ${var[CFLAGS]}" \
        "${var[${name}_LDFLAGS]:-${var[AM_LDFLAGS]}} ${var[LDFLAGS]}" '-o "$2" "${mutated[@]}"' \
        "${objects//$'\n'/ } ${var[${name}_LDADD]:-} ${var[LIBS]}" || die "$1 cannot be linked with mutant $number"
}

# Makes $own/build, with the mutant in its plugins.
mirror_build() {
    local plugin
    mkdir -p "$own/build/tests" && cp -a tests/plugindir "$own/build/tests/" || exit 2
    find "$PWD/" -mindepth 1 -maxdepth 1 ! -name tests -exec ln -s -t "$own/build" {} +
    find "$PWD/tests" -mindepth 1 -maxdepth 1 ! -name plugindir -exec ln -s -t "$own/build/tests" {} +
    for plugin in ${var[plugins_PROGRAMS]}; do relink "$plugin" "$own/build/tests/plugindir/${plugin##*/}"; done
}

program_of() {
    case $1 in
    plans | sim:*) echo tests/sim/dkv-sim ;;
    *.sh | *.py) echo "$DKV_SRCDIR/tests/$1" ;;
    *) echo "tests/unit/$1" ;;
    esac
}

# passes TEST PROGRAM BUILD-DIRECTORY [SEED]. A test that does not end has not found anything.
passes() {
    local -x DKV_BUILDDIR=$3 DKV_PLUGIN_PATH=$3/tests/plugindir
    case $1 in
    plans) set -- "$2" --stop --plan "$DKV_SRCDIR"/tests/sim/regress/*.plan ;;
    sim:*) set -- "$2" --profile "${1#sim:}" --minutes 3 --seeds "${4:-1..60}" --stop ;;
    *.py) set -- "$DKV_SRCDIR/tests/python.sh" "$2" ;;
    *) set -- "$2" ;;
    esac
    { timeout 600 "$@" || [ $? = 124 ]; } >"$own/output" 2>&1 </dev/null && ! grep -aq '^not ok' "$own/output"
}

# kills TEST: it fails with the mutant, and passes without.
kills() {
    local program seed='' with_mutant=$own/program
    program=$(program_of "$1")
    if [[ $1 = *.sh || $1 = *.py ]]; then
        build all
        build tests/bench/load/load tests/bench/slow_clients tests/blackbox/clients
        relink dkvd "$own/build/dkvd"
        [[ $files != *cli/* ]] || relink dkvctl "$own/build/dkvctl"
        with_mutant=$program
    else
        build "$program"
        ln -sf "$PWD/$program" "$with_mutant"
        relink "$program" "$with_mutant"
    fi
    ! passes "$1" "$with_mutant" "$own/build" || return 1
    # Only the seed that has failed must pass without the mutant.
    [[ $1 != sim:* ]] || seed=$(sed -n 's/^FAILED: [a-z]* seed \([0-9]*\):.*/\1/p' "$own/output")
    grep -qsxF "$1 $seed" "$work/good" || passes "$1" "$program" "$PWD" "$seed" ||
        die "$1 fails without a mutant:"$'\n'"$(tail -n 200 "$own/output" | sed 's/^/# /')"
    echo "$1 $seed" >>"$work/good"
}

# The test of the table. Unless that is a script, also those of the same folder, the simulator, and the others.
candidates() {
    local named units folder=${files#*/}
    named=$(awk -v n="$number" '/^[0-9]/ && $1 == n { print $2 }' "$table")
    units=$(tr ' ' '\n' <<<"${var[check_PROGRAMS]}" | sed -n 's|^tests/unit/||p')
    echo "$named"
    [[ $named != *.sh && $named != *.py ]] || return 0
    grep "^${folder%%/*}/" <<<"$units"
    printf '%s\n' plans sim:swarm sim:members
    grep -E '^(raft|wal|kv|replica|datadir)/' <<<"$units"
}

# Prints the test that kills the mutant, or SURVIVED. It exits if the mutant cannot be tried.
find_killer() {
    local files file test
    files=$("$table.py" apply "$number" "$own") || exit 2
    for file in $files; do compile "$file" || die "mutant $number does not compile"; done
    [ -z "$only_compile" ] || { echo '(compiles)' && return; }
    mirror_build
    for test in $(candidates | awk '!seen[$0]++'); do
        kills "$test" && echo "$test" && return
    done
    echo SURVIVED
}

# try NUMBER: prints its row.
try() {
    local number=$1 own=$work/$1 began=$SECONDS killer
    killer=$(find_killer) || killer=ERROR
    [[ $killer = SURVIVED || $killer = ERROR ]] || touch "$own.passed"
    printf '%6s  %-28s %7s  %s\n' "$1" "$killer" $((SECONDS - began)) "$(sed -n "s/^$1  *[^ ]*  *//p" "$table")"
    rm -rf "$own"
}

only_compile='' fault='not killed'
[ "${1:-}" != --compile ] || { only_compile=1 fault='not compiled' && shift; }
[[ $* =~ ^[0-9\ ]*$ ]] || die "usage: run.sh [--compile] [NUMBER...]"
[ -f config.h ] || die "this is no build directory"
# shellcheck disable=SC2046
[ $# != 0 ] || set -- $(grep -oE '^[0-9]+' "$table")
work=$(mktemp -d) || exit 2
trap 'wait; rm -rf "$work"' EXIT
build dkvd tests/plugindir/.stamp
read_variables

printf '%6s  %-28s %7s  %s\n' mutant "killed by" seconds bug
for number in "$@"; do
    while [ "$(jobs -pr | wc -l)" -ge "$(nproc)" ]; do wait -n; done
    try "$number" &
done
wait
left=
for number in "$@"; do [ -e "$work/$number.passed" ] || left+=" $number"; done
echo "$# mutants; $fault:${left:- none}"
[ -z "$left" ]
