#!/bin/sh
# The core has no dead function. Each plugin exports its descriptor and nothing else, so that two of
# them never meet by name.
. "$(dirname "$0")/lib.sh"

# Tests reach into a running module through these. Any other function needs a caller that ships.
for_tests='admission_peer_at etcd_knows_status hraftd_knows_status reply_knows_status snapshot_knows_status
log_capture http_server_adopt http_server_address inbound_port links_has links_peer_at raft_role_text'

# A function without a caller is named twice: by its declaration and by its definition.
# shellcheck disable=SC2016
c_files | grep -E '^(core|cli|plugins|tests/conformance)/' | xargs awk -v for_tests="$for_tests" '
    FILENAME ~ /^core\/.*\.c$/ && /^[a-z].*\(/ && !/^(static|typedef) / {
        name = $0; sub(/\(.*/, "", name); sub(/.*[ *]/, "", name); file[name] = FILENAME
    }
    !/^ *(\/\*|\* )/ { for (i = split($0, word, /[^A-Za-z0-9_]+/); i > 0; i--) count[word[i]]++ }
    END {
        for (i = split(for_tests " main", word); i > 0; i--) delete file[word[i]]
        for (name in file)
            if (count[name] <= 2) print file[name] ": no program calls " name "; delete it"
    }' >>"$findings"
lint_result "each function of core has a caller outside the tests"

command -v nm >"$scratch/nm" || lint_skip "nm is not installed"
find "$builddir/plugins" -name '*.so' -type f >"$scratch/plugins" 2>"$scratch/err"
[ -s "$scratch/plugins" ] || lint_skip "no plugin is built"
while IFS= read -r plugin; do
    # What sanitizers and coverage put into every object does not count.
    exported=$(nm -D --defined-only "$plugin" | awk '{ print $NF }' |
        grep -Ev '^(_init|_fini|_edata|_end|__bss_start|__(asan|odr_asan|tsan|ubsan|msan|sancov|gcov|llvm|start|stop)_.*)$')
    [ "$exported" = dkv_plugin ] ||
        echo "${plugin#"$builddir/"} exports: $(echo "$exported" | tr '\n' ' ')" >>"$findings"
    lint_result "${plugin##*/} exports exactly dkv_plugin"
done <"$scratch/plugins"
lint_done
