#!/bin/sh
# C files pass clang-tidy with the project's .clang-tidy, unless tests/lint/legacy_files lists them.
#
# usage: tests/lint/check_tidy.sh [--changed | FILE...]
# --changed leaves out a file that has passed in this build directory, unless it, any header or a setting is newer.
# Paths are relative to the root of the tree. The compiler flags come from the Makefile in DKV_BUILDDIR or build/.
. "$(dirname "$0")/lib.sh"

[ -f "$builddir/config.h" ] || builddir=$srcdir/build
tidy=$(command -v clang-tidy-14 || command -v clang-tidy) || lint_skip "clang-tidy is not installed"
[ -f "$builddir/config.h" ] || lint_skip "missing: a configured build directory; run make, or set DKV_BUILDDIR"

# target_flags FILE: automake names an object after the target whose CPPFLAGS compile it, with or without the
# directory of that target.
target_flags()
{
    sed -n "s|^\([^ ]*\)/\([A-Za-z0-9_]*\)-[^ /]*\.o: ${1%.?}\.c\$|\$(\2_CPPFLAGS) \$(\1_\2_CPPFLAGS)|p" \
        "$builddir/Makefile" | head -n 1 | tr / _
}

# Writes a rule for each file. The last flags serve headers and files that the Makefile does not compile.
# shellcheck disable=SC2016
write_rules()
{
    while IFS= read -r file; do
        printf 'dkv-tidy: tidy/%s\ntidy/%s:\n' "$file" "$file"
        printf '\t@"%s" --quiet "%s" -- -x c -std=c11 $(DEFS) %s $(AM_CPPFLAGS) ' \
            "$tidy" "$srcdir/$file" "$(target_flags "$file")"
        printf '%s\n' '$(JANSSON_CFLAGS) $(HIREDIS_CFLAGS) $(OPENSSL_CFLAGS) $(CMOCKA_CFLAGS) -I$(top_srcdir) \
            -I$(top_srcdir)/tests -I$(top_srcdir)/tests/lib -I$(top_srcdir)/tests/sim -I$(top_builddir) \
            -isystem core'
        printf '\t@mkdir -p $(@D) && touch $@.ok\n'
    done
}

# Each file that passes leaves a stamp below tidy/ in the build directory.
only_changed()
{
    newest=$(c_files | grep '\.h$' | xargs ls -t .clang-tidy "$builddir/config.h" | sed -n 1p)
    while IFS= read -r file; do
        find "$builddir/tidy/$file.ok" -newer "$file" -newer "$newest" 2>/dev/null | grep -q . || echo "$file"
    done
}

case ${1:-} in
'') c_files | without_legacy_files ;;
--changed) shift && c_files | without_legacy_files | only_changed ;;
*) printf '%s\n' "$@" ;;
esac >"$scratch/files"
{ echo 'dkv-tidy:' && write_rules <"$scratch/files"; } >"$scratch/rules"
status=0
if ! MAKEFLAGS='' make -s -k -O -j"$(nproc)" -C "$builddir" -o Makefile -f Makefile -f "$scratch/rules" dkv-tidy \
    >"$scratch/said" 2>&1; then
    status=1
    sed -e '/ generated\.$/d' -e "s|$srcdir/||" "$scratch/said" >>"$findings"
fi
lint_result "clang-tidy finds nothing in $(wc -l <"$scratch/files") files"

# A mistake in .clang-tidy can make clang-tidy pass everything.
if [ $# = 0 ]; then
    printf '#include <stdlib.h>\nint main(void) { return malloc(1) == 0; }\n' >"$scratch/leak.c"
    if "$tidy" --quiet --config-file=.clang-tidy "$scratch/leak.c" -- >"$scratch/said" 2>&1 ||
        ! grep -q 'error: .*unix.Malloc' "$scratch/said"; then
        status=1
        { echo "a memory leak goes unnoticed" && cat "$scratch/said"; } >>"$findings"
    fi
    lint_result "clang-tidy finds a planted leak"
fi
echo "1..$tests_count"
exit "$status"
