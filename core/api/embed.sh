#!/bin/sh
# embed.sh [--gzip] NAME DIRECTORY FILE...: prints C source that defines the table NAME of
# api/rest/embedded.h with these files of the directory. --gzip adds a compressed copy of each.
set -eu
LC_ALL=C
export LC_ALL

# print_array NAME FILE
print_array()
{
    echo "static const unsigned char ${1}[] = {"
    od -A n -v -t u1 "$2" | sed 's/ *\([0-9][0-9]*\)/\1,/g'
    echo "0};"
}

compressed=
if [ "$1" = --gzip ]; then
    compressed=$(mktemp)
    trap 'rm -f "$compressed"' EXIT
    shift
fi
name=$1
cd "$2"
shift 2

echo '#include "api/rest/embedded.h"'
i=0
for file; do
    case $file in
    *[!A-Za-z0-9_./-]*)
        echo "embed.sh: $file: a name may have only letters, digits and _./-" >&2
        exit 1
        ;;
    esac
    [ -r "$file" ] || { echo "embed.sh: cannot read $file" >&2 && exit 1; }
    print_array "file_$i" "$file"
    if [ -n "$compressed" ]; then
        gzip -9 -n <"$file" >"$compressed"
        print_array "gzip_$i" "$compressed"
    fi
    i=$((i + 1))
done

echo "const struct embedded_file ${name}[] = {"
i=0
for file; do
    sum=$(cksum <"$file")
    copy="NULL, 0"
    [ -z "$compressed" ] || copy="gzip_$i, sizeof(gzip_$i) - 1"
    echo "{\"$file\", file_$i, sizeof(file_$i) - 1, ${sum%%[!0-9]*}u, $copy},"
    i=$((i + 1))
done
echo "{0}};"
