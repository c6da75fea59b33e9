#!/bin/sh
# embed.sh NAME DIRECTORY FILE...: prints C source that defines the table NAME of api/rest/embedded.h with
# these files of the directory.
set -eu
LC_ALL=C
export LC_ALL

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
    echo "static const unsigned char file_${i}[] = {"
    od -A n -v -t u1 "$file" | sed 's/ *\([0-9][0-9]*\)/\1,/g'
    echo "0};"
    i=$((i + 1))
done

echo "const struct embedded_file ${name}[] = {"
i=0
for file; do
    sum=$(cksum <"$file")
    echo "{\"$file\", file_$i, sizeof(file_$i) - 1, ${sum%%[!0-9]*}u},"
    i=$((i + 1))
done
echo "{0}};"
