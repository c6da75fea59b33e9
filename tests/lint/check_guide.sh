#!/bin/sh
# The code in docs/internals/plugin-guide.md is that of tests/plugins/outside, which is built and run.
. "$(dirname "$0")/lib.sh"

guide=docs/internals/plugin-guide.md

for name in tiny.c tally.c durable.c plain.c framed.c; do
    awk -v name="$name" 'NR == FNR { code = code $0 "\n"; next }
        /^```/ {
            if (inside && !index(code, part)) print FILENAME ":" FNR ": this is not in " name
            inside = !inside && $2 == name; parts += inside; part = ""; next
        }
        { part = part $0 "\n" }
        END { if (!parts) print FILENAME ": no part of " name }' \
        "tests/plugins/outside/$name" "$guide" >>"$findings"
    lint_result "$guide shows parts of $name as they are"
done

sed -n '/^## What the loader says/,$s/^| `\([^`]*\)`.*/\1/p' "$guide" >"$scratch/messages"
[ -s "$scratch/messages" ] || echo "$guide: no table of messages" >>"$findings"
# A message may continue in a string on the next line.
cat core/plugin/*.c core/conf/*.c | tr -d '\n' | sed 's/" *"//g' >"$scratch/source"
while read -r words; do
    grep -qF -e "$words" "$scratch/source" || echo "the daemon does not say: $words"
done <"$scratch/messages" >>"$findings"
lint_result "the messages that $guide explains are those of the loader"
lint_done
