#!/bin/sh
# The reference lists exactly the paths that are routed, and every code that an error can have.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

sed -n 's/^    {"\(\/[a-z/.]*\)", ROUTE_.*/\1/p' core/api/rest/router.c | sort -u >"$scratch/paths"
[ -s "$scratch/paths" ] || echo "no routes found in core/api/rest/router.c" >>"$findings"
sed '/^## /q' docs/reference/routes.md | cut -s -d '|' -f 2 | grep -o '`/[a-z/.]*' | sed 's/^`//; s|^/ui/$|/ui|' |
    sort -u | diff "$scratch/paths" - >>"$findings"
lint_result "docs/reference/routes.md has the paths of the router (<: missing, >: not routed)"

{
    sed -n 's/.*{\([45][0-9][0-9]\), "\([a-z_]*\)",.*/\1 \2/p' core/api/rest/*.c core/api/native/snapshot.c \
        core/api/native/archive.c
    grep -h -o '[45][0-9][0-9], "[a-z_]*"' core/http/*.c | sed 's/\([0-9]*\), "\(.*\)"/\1 \2/'
} | sort -u >"$scratch/codes"
[ "$(wc -l <"$scratch/codes")" -gt 15 ] || echo "only these codes found: $(cat "$scratch/codes")" >>"$findings"
while read -r status code; do
    grep -q -F -e "| $status | \`$code\` |" docs/reference/errors.md || echo "errors.md lacks $status $code"
done <"$scratch/codes" >>"$findings"
lint_result "every code is documented"
lint_done
