#!/bin/sh
# A node cannot know that another one has its data, so no message may advise to destroy it.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

verbs='empty|delete|remove|wipe|erase|clear'
objects='(its|their|the|this|that|all)( other| whole| own)? (data|director|storage|content|log|nodes)'
advice="(^|[^a-z] ?|(and|then|or|to) )($verbs) $objects|set [a-z ]* up anew|remove what (it|the)"

# A message often spans several literals, so these are joined first.
# shellcheck disable=SC2016
c_files | grep -E '^(core|plugins)/' | xargs awk -v advice="$advice" '
    function judge() {
        if (match(tolower(text), advice)) print file ":" first ": " substr(text, RSTART, 60)
        text = ""
    }
    !/^ *"/ { judge() }
    match($0, /".*"/) {
        if (text == "") { file = FILENAME; first = FNR }
        text = text substr($0, RSTART + 1, RLENGTH - 2)
        gsub(/\\n */, " ", text)
    }
    END { judge() }' >>"$findings"
lint_result "no message advises to delete or empty data"

grep -nE 'rm -[a-zA-Z]*r|-delete|FLUSH(ALL|DB)|flush(all|db)|unlink' docs/operations.md docs/recovery.md >>"$findings"
lint_result "no procedure of the manual deletes data"
lint_done
