#!/bin/sh
# The rules of core/replica that the compiler and check_includes.sh cannot keep.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

FIELDS_MAX=60
find core/replica -name '*.c' -type f | sort >"$scratch/c"

# Each declarator ends in a comma or a semicolon. The fields of a nested struct count too.
fields=$(sed -n '/^struct replica {/,/^};/p' core/replica/internal.h | sed '$d' | tr '\n' ' ' |
    sed -E 's,/\*([^*]|\*+[^*/])*\*+/,,g' | tr -cd ',;' | wc -c)
if [ "$fields" -eq 0 ]; then
    echo "core/replica/internal.h does not define struct replica"
elif [ "$fields" -gt "$FIELDS_MAX" ]; then
    echo "struct replica has $fields fields: move what only one module needs to its state.h"
fi >>"$findings"
lint_result "struct replica has at most $FIELDS_MAX fields ($((fields)))"

# A pointer to the state counts as a write, except for the functions that only read it.
# shellcheck disable=SC2016
xargs -r awk '
    /^[A-Za-z_].*\(/ { name = $0; sub(/\(.*/, "", name); sub(/.*[ *]/, "", name) }
    FILENAME == "core/replica/apply.c" && name ~ /^(batch_applied|apply__content_replaced)$/ { next }
    {
        line = " " $0 " "
        gsub(/kv_state_(mark|revision|loaded_leases|has_ttls|first_deadline_ms)\(&r->state\)/, "", line)
        gsub(/kv_state_ttl_(clock|time)_ms\(&r->state|&r->state\.readings/, "", line)
        gsub(/[a-z_]+->replica->/, "r->", line)
        gsub(/replica->/, "r->", line)
        if (line ~ /[^a-z_]r->state(\.[a-z_]+)? *([-+|&^*]?=[^=]|\+\+|--)/ ||
            line ~ /(&|\+\+|--)r->state[^a-z_]/)
            print FILENAME ":" FNR ": " name " may change r->state; call apply__content_replaced"
    }' <"$scratch/c" >>"$findings"
lint_result "only two functions of apply.c set the applied state"
lint_done
