#!/bin/sh
# A reloadable limit is copied from structure to structure. If a copy is forgotten, the node still logs that it has
# applied the setting.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

# definition FILE BEGINNING: the functions or structures whose first line begins so, without comments
definition()
{
    sed -n "/^$2/,/^}/p" "$1" | tr '\n' ' ' | sed -E 's,/\*([^*]|\*+[^*/])*\*+/,,g'
}

# fields FILE STRUCTURE
fields()
{
    definition "$1" "struct $2 {" | grep -o -E '\w+[,;]' | tr -d ',;'
}

# copies FILE BEGINNING PREFIX: those functions have each name of standard input after the prefix
copies()
{
    definition "$1" "$2" >"$scratch/body"
    names=$(cat)
    [ -n "$names" ] || echo "this check has found no names to look for in \"$2\" of $1"
    for name in $names; do
        grep -q -F -w -e "$3$name" "$scratch/body" || echo "$1: \"$2\" does not copy $name"
    done
} >>"$findings"

limits=core/node/node_limits.c rest=core/node/serve/rest.c

tr '\n{' ' \n' <core/conf/schema.c | grep -w RELOADABLE |
    sed -n -E 's/.*FIELD\(((http|etcd|cluster|snapshot|backup)\.\w+).*/\1/p' >"$scratch/settings"
[ -s "$scratch/settings" ] || echo "this check has found no reloadable settings" >>"$findings"

# Two sections may have fields of one name.  In node__rest_limits, `s` is the section http.
{
    definition $limits '.*struct [a-z]*_limits [a-z_]*('
    definition $limits 'struct rest_limits node__rest_limits' | sed 's/\<s->/http./g'
} | grep -o -E '\w+\.\w+' >"$scratch/copied"
grep -v -x -F -f "$scratch/copied" "$scratch/settings" | sed "s,^,$limits does not copy ," >>"$findings"
fields core/node/serve/rest.h rest_limits | copies $limits 'struct rest_limits node__rest_limits' .
fields core/api/etcd/module.h etcd_limits | copies $limits 'static struct etcd_limits etcd_limits_of' .
fields core/replica/replica.h replica_limits | copies $limits 'struct replica_limits node__replica_limits' .
lint_result "the limits have all reloadable settings"

sed 's/.*/->settings->&\\b/' "$scratch/settings" | grep -r -n -f - core/node |
    sed 's/$/ (the value of the start, which no reload changes)/' >>"$findings"
lint_result "no reloadable limit is read from the settings of the start"

fields core/node/serve/rest.h rest_limits | grep -v -x etcd | copies $rest 'static void limit' 'limits->'
lint_result "the HTTP server or the service gets each limit"

definition $rest 'static void limit(' | grep -o -E 'http->\w+' | sed 's/.*>//' |
    copies core/http/server.c 'void http_server_set_limits' 'config->'
lint_result "a running HTTP server takes each limit"
lint_done
