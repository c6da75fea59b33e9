#!/bin/sh
# Shell scripts pass shellcheck.
#
# It is slow, and would find the same in the tarball.
# stages: lint
# order: first
. "$(dirname "$0")/lib.sh"

command -v shellcheck >"$scratch/which" || lint_skip "shellcheck is not installed"
{
    for dir in scripts tests .ci; do
        [ ! -d "$dir" ] || find "$dir" -type f
    done
    echo autogen.sh
    find core -name '*.sh' -type f
} | sort | while IFS= read -r file; do
    # Scripts that are only sourced have no #! line, and shellcheck reports nothing in them unless they are named.
    [ "${file%.sh}" != "$file" ] || head -n 1 "$file" 2>"$scratch/err" | grep -qE '^#!.*[/ ](ba|da)?sh( |$)' || continue
    shellcheck -x -P SCRIPTDIR -e SC1091 -f gcc "$file"
done >>"$findings"
lint_result "shellcheck finds nothing"
lint_done
