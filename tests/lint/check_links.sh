#!/bin/sh
# Links between documents lead to a file and a heading, and the pages that the code cites exist.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

# anchors FILE: the headings outside of code blocks, as link targets
anchors()
{
    awk '/^ *```/ { in_code = !in_code }
        !in_code && sub(/^#+ /, "") { gsub(/[^A-Za-z0-9_ -]/, ""); gsub(/ /, "-"); print tolower($0) }' "$1"
}

# dead_links: of the files whose names are on standard input
dead_links()
{
    xargs -r grep -Ho '\]([^): ]*)' | sed 's/:\](/ /; s/)$//' | sort -u | while read -r file link; do
        target=${link%%#*}
        path=${file%/*}/${target:-${file##*/}}
        if [ ! -e "$path" ]; then
            echo "$file: $link does not exist"
        elif [ "$target" != "$link" ] && ! anchors "$path" | grep -qxF -e "${link#*#}"; then
            echo "$file: $link is not a heading"
        fi
    done
}

{
    find . -maxdepth 1 -name '*.md'
    find docs plugins -name '*.md'
} | dead_links >>"$findings"
lint_result "every link has its target"

if [ -f "$builddir/config.status" ]; then
    MAKEFLAGS='' make -s -C "$builddir" install-nobase_dist_docDATA docdir="$scratch/doc" DESTDIR= >/dev/null ||
        echo "the manual cannot be installed" >>"$findings"
    (cd "$scratch/doc" && find . -name '*.md' | dead_links) >>"$findings" 2>&1
    lint_result "every link has its target in the installed manual"
fi

# The headers of an earlier ABI are frozen copies.
c_files | grep -v '^tests/plugins/abi-' | xargs -r grep -HoE 'docs/[a-z0-9/-]+\.md' | sort -u >"$scratch/cited"
while IFS=: read -r file page; do
    [ -e "$page" ] || echo "$file cites $page, which does not exist"
done <"$scratch/cited" >>"$findings"
lint_result "every page that the code cites exists"
lint_done
