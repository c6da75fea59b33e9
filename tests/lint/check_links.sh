#!/bin/sh
# Links between documents lead to a file and a heading, and the pages that the code cites exist.
# stages: main lint distcheck
. "$(dirname "$0")/lib.sh"

# dead_links: of the files whose names are on standard input
dead_links()
{
    xargs -r grep -Ho '\]([^): ]*)' | sed 's/:\](/ /; s/)$//' | sort -u | while read -r file link; do
        target=${link%%#*}
        path=${file%/*}/${target:-${file##*/}}
        if [ ! -e "$path" ]; then
            echo "missing $file $link"
        elif [ "$target" != "$link" ]; then
            # A folder has no headings, and awk would stop at it.
            [ -f "$path" ] || path=/dev/null
            echo "anchor $file $link $path ${link#*#}"
        fi
    done | awk '
        # The anchors of a page are its headings outside of code blocks.
        function read_anchors(page,    line, in_code) {
            while ((getline line <page) > 0) {
                if (line ~ /^ *```/)
                    in_code = !in_code
                if (in_code || !sub(/^#+ /, "", line))
                    continue
                gsub(/[^A-Za-z0-9_ -]/, "", line)
                gsub(/ /, "-", line)
                anchors[page, tolower(line)]
            }
            close(page)
        }
        $1 == "missing" { print $2 ": " $3 " does not exist"; next }
        !is_read[$4]++ { read_anchors($4) }
        !(($4, $5) in anchors) { print $2 ": " $3 " is not a heading" }'
}

{
    find . -maxdepth 1 -name '*.md'
    find docs plugins -name '*.md'
} | dead_links >>"$findings" 2>&1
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
