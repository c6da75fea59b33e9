#!/bin/sh
# C files pass clang-tidy with the project's .clang-tidy, unless tests/lint/legacy_files lists them.
#
# usage: tests/lint/check_tidy.sh [--changed | FILE...]
# --changed leaves out a file that has passed in this build directory, unless it, any header or a setting is newer.
# TIDY_NODES overrides the analyzer's budget for a function.
# Paths are relative to the root of the tree. The compiler flags come from the Makefile in DKV_BUILDDIR or build/.
. "$(dirname "$0")/lib.sh"

[ -f "$builddir/config.h" ] || builddir=$srcdir/build
tidy=$(command -v clang-tidy-14 || command -v clang-tidy) || lint_skip "clang-tidy is not installed"
[ -f "$builddir/config.h" ] || lint_skip "missing: a configured build directory; run make, or set DKV_BUILDDIR"

sed "${TIDY_NODES:+s/max-nodes=[0-9]*/max-nodes=$TIDY_NODES/}" .clang-tidy >"$scratch/config"

# with_targets: appends to each path the target whose CPPFLAGS compile it. automake names an object after that target,
# with or without its directory, so both names are given.
with_targets()
{
    awk 'NR == FNR {
            if (NF == 2 && !($2 in targets) && match($1, /\/[A-Za-z0-9_]*-[^\/]*\.o:$/)) {
                name = substr($1, RSTART + 1)
                sub(/-.*/, "", name)
                targets[$2] = name " " substr($1, 1, RSTART) name
                gsub("/", "_", targets[$2])
            }
            next
        }
        { source = $1; sub(/.$/, "c", source); print $1, (source in targets ? targets[source] : "no no") }' \
        "$builddir/Makefile" -
}

# in_batches: prints lines of `TARGET TARGET FILE...`, because clang-tidy takes as long to start as to parse a file.
# Its checks of va_list work only on the first file of a process, so a file that uses one stays alone.
in_batches()
{
    awk '{
            key = $2 " " $3
            is_alone = 0
            while ((getline line <$1) > 0)
                is_alone += line ~ /va_(list|start)/
            close($1)
            id = key SUBSEP (is_alone ? $1 : int((count[key]++) / 16))
            batch[id] = batch[id] " " $1
        }
        END { for (id in batch) print substr(id, 1, index(id, SUBSEP) - 1) batch[id] }' | sort
}

# Writes a rule for each batch. The last flags serve headers and files that the Makefile does not compile.
# shellcheck disable=SC2016
write_rules()
{
    while read -r target long_target first others; do
        printf 'dkv-tidy: tidy/%s\ntidy/%s: files = %s\ntidy/%s:\n' "$first" "$first" "$first $others" "$first"
        printf '\t@"%s" --quiet --config-file="%s" %s $(files:%%="%s/%%") ' \
            "$tidy" "$scratch/config" "${others:+--checks=-clang-analyzer-valist.\\*}" "$srcdir"
        printf ' -- -x c -std=c11 $(DEFS) $(%s_CPPFLAGS) $(%s_CPPFLAGS) ' "$target" "$long_target"
        printf '%s\n' '$(AM_CPPFLAGS) $(JANSSON_CFLAGS) $(HIREDIS_CFLAGS) $(OPENSSL_CFLAGS) $(CMOCKA_CFLAGS) \
            -I$(top_srcdir) -I$(top_srcdir)/tests -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim \
            -I$(top_builddir) -isystem core'
        printf '\t@mkdir -p $(dir $(files:%%=tidy/%%)) && touch $(files:%%=tidy/%%.ok)\n'
    done
}

# Each batch that passes leaves a stamp for each file below tidy/ in the build directory.
only_changed()
{
    newest=$(c_files | grep '\.h$' | xargs ls -t .clang-tidy "$builddir/config.h" | sed -n 1p)
    while IFS= read -r file; do
        stamp=$builddir/tidy/$file.ok
        [ -e "$stamp" ] && [ -n "$(find "$stamp" -newer "$file" -newer "$newest")" ] || echo "$file"
    done
}

# included_headers LIST: those that are checked while their source file is parsed, and so need no run of their own.
# The analyzer would skip their inline functions. In a build in the tree, those of core/ count as system headers.
included_headers()
{
    [ ! -f config.status ] || return 0
    sed -n 's/\.c$/.h/p' "$1" | grep -x -F -f "$1" | xargs -r grep -L 'static inline' | while read -r header; do
        ! grep -q "^#include .*[\"/]${header##*/}\"" "${header%h}c" || echo "$header"
    done
}

case ${1:-} in
'') c_files | without_legacy_files ;;
--changed) shift && c_files | without_legacy_files | only_changed ;;
*) printf '%s\n' "$@" ;;
esac >"$scratch/files"
included_headers "$scratch/files" >"$scratch/included"
echo "HeaderFilterRegex: '/($(paste -s -d '|' "$scratch/included" | grep . || echo none))\$'" >>"$scratch/config"
grep -v -x -F -f "$scratch/included" "$scratch/files" | with_targets | in_batches >"$scratch/batches"
if [ "$(cut -d ' ' -f 3- "$scratch/batches" | cat - "$scratch/included" | wc -w)" != "$(wc -l <"$scratch/files")" ]; then
    echo "Bail out! the batches do not hold every file"
    exit 1
fi
{ echo 'dkv-tidy:' && write_rules <"$scratch/batches"; } >"$scratch/rules"
status=0
if ! MAKEFLAGS='' make -s -k -O -j"$(nproc)" -C "$builddir" -o Makefile -f Makefile -f "$scratch/rules" dkv-tidy \
    >"$scratch/said" 2>&1; then
    status=1
    sed -e '/ generated\.$/d' -e "s|$srcdir/||" "$scratch/said" >>"$findings"
else
    sed "s|.*|$builddir/tidy/&.ok|" "$scratch/included" | xargs -r -d '\n' touch
fi
lint_result "clang-tidy finds nothing in $(wc -l <"$scratch/files") files"

# A mistake in .clang-tidy can make clang-tidy pass everything.
if [ $# = 0 ]; then
    printf '#include <stdlib.h>\nint main(void) { return malloc(1) == 0; }\n' >"$scratch/leak.c"
    if "$tidy" --quiet --config-file="$scratch/config" "$scratch/leak.c" -- >"$scratch/said" 2>&1 ||
        ! grep -q 'error: .*unix.Malloc' "$scratch/said"; then
        status=1
        { echo "a memory leak goes unnoticed" && cat "$scratch/said"; } >>"$findings"
    fi
    lint_result "clang-tidy finds a planted leak"
fi
echo "1..$tests_count"
exit "$status"
