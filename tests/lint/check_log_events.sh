#!/bin/sh
# docs/reference/log-events.md lists exactly the events that the source logs, with their levels.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

page=docs/reference/log-events.md

# Prints "EVENT LEVEL" for each place that names an event.  LEVEL is "?" where a table or an
# expression chooses it.  A log call whose event is not a literal prints "FILE unreadable".
# shellcheck disable=SC2016
c_files | grep -E '^(core|plugins)/.*\.c$' | xargs -r awk '
    function scan(    rest, parts, level) {
        gsub(/[ \t]+/, "", text)
        rest = text
        while (match(rest, /(log_[a-z]+\()?"[a-z]+","[a-z]+\.[a-z_]+",/)) {
            split(substr(rest, RSTART, RLENGTH), parts, "\"")
            rest = substr(rest, RSTART + RLENGTH)
            level = parts[1]
            gsub(/^log_|\($/, "", level)
            print parts[4], (level ~ /^(debug|info|warn|error|fatal)$/ ? level : "?")
        }
        gsub(/log_[a-z]+\("[a-z]+","[a-z]+\.[a-z_]+",/, "", text)
        if (text ~ /([^a-z_]|else)log_(debug|info|warn|error|fatal)\(/)
            print file, "unreadable"
        text = ""
    }
    FNR == 1 { scan(); file = FILENAME }
    { text = text $0 }
    END { scan() }' | sort -u >"$scratch/found"

sed -n 's/ unreadable$/: the component or event of a log call is not a literal/p' "$scratch/found" >>"$findings"
grep -v ' unreadable$' "$scratch/found" >"$scratch/logged"
[ -s "$scratch/logged" ] || echo "no events found in the source" >>"$findings"
lint_result "every log call names its event"

awk -F '|' '/^\| `/ {
    gsub(/[ `]/, "", $2)
    for (i = split($3, levels, ","); i > 0; i--) {
        gsub(/ /, "", levels[i])
        print $2, levels[i]
    }
}' "$page" | sort >"$scratch/listed"

awk -v page="$page" '
    FILENAME == ARGV[1] { has_row[$1]; listed[$0]; next }
    !($1 in has_row) { print page " lacks " $1; next }
    $2 != "?" && !($0 in listed) { print page " lacks the level " $2 " of " $1 }
    ' "$scratch/listed" "$scratch/logged" >>"$findings"
lint_result "every event is listed with its level"

awk -v page="$page" '
    FILENAME == ARGV[1] { logged[$0]; next }
    seen[$0]++ { print page " lists " $1 " twice" }
    !($0 in logged) && !(($1 " ?") in logged) { print page " lists " $1 " as " $2 ", which is not logged" }
    ' "$scratch/logged" "$scratch/listed" >>"$findings"
lint_result "every listed event is logged"
lint_done
