#!/bin/sh
# No new source file escapes a linter: check_tidy.sh has the C files, check_shell.sh the shell scripts,
# check_python.sh the Python files, check_go.sh the Go files, and check_web.sh those of the page and the
# other JavaScript.  The build compiles the .proto files of core.
#
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

legacy_files | while IFS= read -r file; do
    [ -f "$file" ] || echo "tests/lint/legacy_files names $file, which does not exist: correct or delete the line"
done >>"$findings"
lint_result "every legacy file exists"

find . \( -name .git -o -path './build*' -o -name _build -o -name _inst -o -name autom4te.cache \) -prune -o -type f -print |
    sed 's|^\./||' | sort >"$scratch/all"
{
    grep -E '\.(py|go|[cm]?js|[jt]sx|ts|java|kt|rs|rb|pl|php|lua|cs|cc|cpp|hpp|css|html|proto)$' "$scratch/all"
    tr '\n' '\0' <"$scratch/all" | xargs -0 grep -lIE '^#!.*[/ ](python[0-9.]*|perl|ruby|node)( |$)' |
        while IFS= read -r file; do
            ! head -n 1 "$file" | grep -qE '^#!.*(python|perl|ruby|node)' || echo "$file"
        done
    c_files >"$scratch/c"
    grep -E '^[^/]+/.*\.[ch]$' "$scratch/all" | grep -v -x -F -f "$scratch/c"
} | grep -v -E '^((tests|scripts|contrib/python)/.*\.py|(tests|contrib)/.*\.go|(tests/ordinary|contrib/examples)/.*\.mjs|tests/lint/node_modules\.d\.ts|web/.*\.(js|ts|css|html)|core/.*\.proto)$' | sort -u | without_legacy_files |
    sed 's|$| has no linter: add its usual one to tests/lint, and exempt what that covers here|' >>"$findings"
lint_result "every new source file has a linter"
lint_done
