#!/bin/sh
# Every rule of tests/rules is said in words and has a test that bears its name, and the code names no other.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

# Each file is read once: FILE RULE for every name in it, r_e1 being R-E1.
grep -v '^#' tests/rules | cut -d ' ' -f 2 | sort -u | while read -r file; do
    [ ! -f "$file" ] || grep -oiE '(_|\b)[ri][_-][a-z]*[0-9]+' "$file" | tr 'a-z_' 'A-Z-' | sed "s|^-*|$file |"
done | sort -u >"$scratch/named"
awk 'FNR == NR { is_named[$1 " " $2] = 1; next }
    /^#/ { next }
    NF < 3 { print $1 ": nothing says what it is" }
    $2 == "-" && $3 !~ /^\(/ { print $1 ": no reason why it does not apply" }
    $2 != "-" && !(($2 " " $1) in is_named) { print $1 ": not in " $2 }' "$scratch/named" tests/rules >>"$findings"
lint_result "every rule has its test"

grep -v '^#' tests/rules | cut -d ' ' -f 1 | sort | uniq -d >>"$findings"
[ "$(grep -c '^R-' tests/rules)" -ge 114 ] || echo "tests/rules has lost a rule" >>"$findings"
lint_result "the table has every rule once"

grep -rnoE '\b[RI]-[A-Z]*[0-9]+\b' core include plugins | while IFS=: read -r file line rule; do
    grep -q "^$rule " tests/rules || echo "$file:$line: $rule is not in tests/rules"
done >>"$findings"
lint_result "comments name rules that are there"

# Only scripts/test --full runs the mutants, and would find this late.
tests/mutants/table.py check >>"$findings" 2>&1
lint_result "the table of mutants agrees with the code"
lint_done
