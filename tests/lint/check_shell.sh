#!/bin/sh
# Shell scripts pass shellcheck.
#
# It is slow, and would find the same in the tarball.
# stages: lint
# order: first
. "$(dirname "$0")/lib.sh"

command -v shellcheck >"$scratch/which" || lint_skip "shellcheck is not installed"

{
    for dir in scripts tests conf .ci; do
        [ ! -d "$dir" ] || find "$dir" -type f
    done
    [ ! -f autogen.sh ] || echo autogen.sh
    find debian -maxdepth 1 -name '*.p*' -type f
    find core -name '*.sh' -type f
} | sort | while IFS= read -r file; do
    # Scripts that are only sourced have no #! line, and shellcheck reports nothing in them unless they are named.
    [ "${file%.sh}" != "$file" ] || head -n 1 "$file" 2>"$scratch/err" | grep -qE '^#!.*[/ ](ba|da)?sh( |$)' || continue
    echo "$file"
done >"$scratch/scripts"

# With -x, shellcheck analyzes a library again for each script, which takes five times as long. Without it, the
# variables of libraries look unassigned or unused. So only --full follows the libraries of a script that has no other
# finding.
if [ -z "${TEST_FULL:-}" ]; then
    shared=$(xargs sed -n 's/^# shellcheck source=\([^ ]*\).*/\1/p' <"$scratch/scripts" | sort -u |
        xargs -r grep -s -h -o -E '[$][{]?[A-Za-z_0-9]+|^[A-Za-z_0-9]+=' | tr -d '{$=' | sort -u | paste -s -d '|')
    while IFS= read -r file; do
        shellcheck -e SC1091 -f gcc "$file" || [ $? = 1 ] || echo "$file"
    done <"$scratch/scripts" >"$scratch/said"
    grep -v -E ": ($shared) (is referenced but not assigned|may not be assigned|appears unused)" "$scratch/said" |
        cut -d : -f 1 | uniq >"$scratch/scripts"
fi
xargs -r -n 1 shellcheck -x -P SCRIPTDIR -e SC1091 -f gcc <"$scratch/scripts" >>"$findings" 2>&1
lint_result "shellcheck finds nothing"
lint_done
