#!/bin/sh
# The code in docs/internals/plugin-guide.md is that of tests/plugins/outside, which is built and run.  sorted.c is too
# long for it: there the guide only says where it is.  Of checkpoint.c it shows parts.
. "$(dirname "$0")/lib.sh"

guide=docs/internals/plugin-guide.md

# shown FILE: all blocks of the guide that are marked with it, without empty lines
shown()
{
    awk -v file="$1" '/^```/ { inside = !inside && $2 == file; next } inside && NF' "$guide"
}

for file in tests/plugins/outside/*.c tests/plugins/outside/Makefile; do
    name=${file##*/}
    case $name in sorted.c | checkpoint.c) continue ;; esac
    grep -v '^[[:space:]]*$' "$file" >"$scratch/code"
    shown "$name" >"$scratch/shown"
    diff "$scratch/code" "$scratch/shown" >>"$findings"
    lint_result "$guide shows $name as it is"
done

awk 'NR == FNR { code = code $0 "\n"; next }
    /^```/ {
        if (inside && !index(code, part)) print FILENAME ":" FNR ": this is not in checkpoint.c"
        inside = !inside && $2 == "checkpoint.c"; parts += inside; part = ""; next
    }
    { part = part $0 "\n" }
    END { if (!parts) print FILENAME ": no part of checkpoint.c" }' \
    tests/plugins/outside/checkpoint.c "$guide" >>"$findings"
lint_result "$guide shows parts of checkpoint.c as they are"

# Every message of the table is one that the daemon has: what is between the placeholders stands in
# core/plugin or core/conf, as far as it is not cut by a line of the source.
sed -n '/^## What the loader says/,$s/^| `\([^`]*\)`.*/\1/p' "$guide" >"$scratch/messages"
[ -s "$scratch/messages" ] || echo "$guide: no table of messages" >>"$findings"
cat core/plugin/*.c core/conf/*.c | tr -d '\n' | sed 's/" *"//g' >"$scratch/source"
for words in 'no such %s plugin in %s (have: %s)' 'is not a name: 1 to 63 letters, digits, . _ - only' \
    'in %s; there are: %s' 'is not the name of a plugin' 'neither to root nor to the user of this process' \
    'writable by others (mode' 'not a dkv plugin: no symbol dkv_plugin' 'dkv_plugin is not a dkv descriptor (magic' \
    'whose plugin ABI is incompatible; rebuild it' 'its table of functions has no size' \
    'built for plugin ABI' 'rebuild the plugin' 'but the section asks for' 'lacks %s()' \
    'claims DKV_CAP_SCAN, but lacks scan()' 'the storage it decorates' 'this plugin keeps data itself' 'holds keys of up to'; do
    grep -qF -e "$words" "$scratch/source" || echo "the daemon does not say: $words" >>"$findings"
done
lint_result "the messages that $guide explains are those of the loader"
lint_done
