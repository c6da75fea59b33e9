#!/bin/sh
# The code looks as clang-format 14 with the project's .clang-format leaves it.  Other versions
# differ in details, so they are not asked.
# uses: clang-format-14
. "$(dirname "$0")/lib.sh"

formatter=
for name in clang-format-14 clang-format; do
    if command -v "$name" >"$scratch/which" && "$name" --version | grep -q 'version 14\.'; then
        formatter=$name
        break
    fi
done
[ -n "$formatter" ] || lint_skip "clang-format 14 is not installed"
[ -f .clang-format ] || lint_skip ".clang-format is not in this tree"
# All files at once: to start the program takes longer than to look at one.
if ! c_files | xargs "$formatter" --style=file --dry-run -Werror 2>"$scratch/out"; then
    sed -n 's/^\([^:]*\):[0-9]*:[0-9]*: error: .*/\1/p' "$scratch/out" | sort -u |
        sed "s|.*|& is formatted differently: run $formatter -i &|" >>"$findings"
    [ -s "$findings" ] || cat "$scratch/out" >>"$findings"
fi
lint_result "every C file is formatted"
lint_done
