#!/bin/sh
# What neither the compiler nor clang-format sees.  tests/lint/style_exceptions lists what may be
# longer, with the reason.
#
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

exceptions=tests/lint/style_exceptions
FILE_LINES=600
FUNCTION_LINES=70

# is_excepted WHAT
is_excepted()
{
    [ -f "$exceptions" ] && awk -v what="$1" '$1 == what && NF > 1 { found = 1 } END { exit !found }' "$exceptions"
}

text_files()
{
    find . \( -name .git -o -name 'build*' -o -name _build -o -name _inst -o -name autom4te.cache -o -name '*.dir' \) -prune -o \
        -type f \( -name '*.[ch]' -o -name '*.sh' -o -name '*.py' -o -name '*.inc' -o -name '*.am' -o -name '*.ac' \
        -o -name '*.m4' -o -name '*.md' -o -name '*.yml' -o -name '*.conf' -o -name '*.in' -o -name Dockerfile \) -print |
        grep -vE '^\./(aclocal\.m4|Makefile\.in|config\.h\.in)$' | sed 's|^\./||' | sort
}

# Each check looks at all files in one go: a process for each file takes minutes on a busy machine.
c_files >"$scratch/c"
text_files >"$scratch/text"

# find_in LIST PATTERN: FILE:LINE:TEXT of the lines that match
find_in()
{
    xargs -r grep -HnE -e "$2" <"$scratch/$1"
}

xargs -r awk -v max="$FILE_LINES" '
    FNR == 1 && NR > 1 && last > max { print file, last }
    { file = FILENAME; last = FNR }
    END { if (last > max) print file, last }' <"$scratch/c" >"$scratch/long"
while read -r what lines; do
    is_excepted "$what" || echo "$what has $lines lines, more than $FILE_LINES"
done <"$scratch/long" >>"$findings"
lint_result "no file is longer than $FILE_LINES lines"

# shellcheck disable=SC2016
xargs -r awk -v max="$FUNCTION_LINES" '
    /^[A-Za-z_].*\(/ { name = $0; sub(/\(.*/, "", name); sub(/.*[ *]/, "", name) }
    /^\{/ { start = FNR }
    /^\}/ { if (start && FNR - start + 1 > max) print FILENAME ":" name, FNR - start + 1; start = 0 }' \
    <"$scratch/c" >"$scratch/long"
while read -r what lines; do
    is_excepted "$what" || echo "$what has $lines lines, more than $FUNCTION_LINES"
done <"$scratch/long" >>"$findings"
lint_result "no function is longer than $FUNCTION_LINES lines"

# Tests reach into a running module through these. Any other function needs a caller that ships.
for_tests='hraftd_knows_status reply_knows_status snapshot_knows_status
log_capture'

# A function without a caller is named twice: by its declaration and by its definition.
# shellcheck disable=SC2016
grep -E '^(core|cli|plugins|tests/conformance)/' "$scratch/c" | xargs -r awk -v for_tests="$for_tests" '
    FILENAME ~ /^core\/.*\.c$/ && /^[a-z].*\(/ && !/^(static|typedef) / {
        name = $0; sub(/\(.*/, "", name); sub(/.*[ *]/, "", name); file[name] = FILENAME
    }
    !/^ *(\/\*|\* |#include)/ { for (i = split($0, word, /[^A-Za-z0-9_]+/); i > 0; i--) count[word[i]]++ }
    END {
        for (i = split(for_tests " main", word); i > 0; i--) delete file[word[i]]
        for (name in file)
            if (count[name] <= 2) print file[name] ": no program calls " name "; delete it"
    }' >>"$findings"
lint_result "each function of core has a caller outside the tests"

tab=$(printf '\t')
{
    find_in c "$tab" | sed 's|^\([^:]*:[0-9]*\):.*|\1: a tab|'
    find_in c '^[[:space:]]*//|;[[:space:]]+//' | sed 's|^\([^:]*:[0-9]*\):.*|\1: a // comment|'
} >>"$findings"
lint_result "C files have no tabs and no // comments"

find_in text '[[:blank:]]+$' | grep -v '^[^:]*\.md:' | sed 's|^\([^:]*:[0-9]*\):.*|\1: blanks at the end|' >>"$findings"
lint_result "no line ends in blanks"

# The words are built from pieces, so that this file passes its own check.
later="TO""DO|FIX""ME|XX""X"
{
    # mktemp(1) and mktemp(3) want this very word in their templates
    find_in text "(^|[^A-Za-z])($later)" | sed 's/X\{6,\}//g' | grep -E ":.*(^|[^A-Za-z])($later)([^A-Za-z]|\$)"
} >>"$findings"
lint_result "nothing is left for later"

# shellcheck disable=SC2016
grep -E '^(core|include)/.*\.h$' "$scratch/c" | xargs -r awk '
    function check() { if (file != "" && found != 2) print file ": the header guard is not " guard }
    FNR == 1 {
        check()
        file = guard = FILENAME
        sub(/^[^\/]*\//, "", guard)
        guard = toupper(guard)
        gsub(/[\/.-]/, "_", guard)
        found = 0
    }
    $0 == "#ifndef " guard || $0 == "#define " guard { found++ }
    END { check() }' >>"$findings"
lint_result "header guards are named after their files"

# Code cites decisions by number, so the others keep theirs when one is deleted.
previous=
for file in docs/internals/decisions/[0-9]*.md; do
    [ -e "$file" ] || continue
    number=${file##*/}
    number=${number%%-*}
    [ "$number" != "$previous" ] || echo "two decisions have the number $number"
    previous=$number
    grep -q "^# $number: " "$file" || echo "$file has another number in its title"
    grep -qF "$file" docs/Makefile.inc || echo "$file is not in docs/Makefile.inc, and so not in a release"
done >>"$findings"
lint_result "decisions have distinct numbers, and are released"
lint_done
