#!/bin/sh
# The limits, metrics and settings in the manual are those of the code.
# stages: main lint distcheck
# shellcheck disable=SC2016
. "$(dirname "$0")/lib.sh"

c_files | grep -E '^(core|plugins)/' | xargs cat >"$scratch/source"
sed 's/\([0-9]\),\([0-9]\)/\1\2/g' docs/reference/limits.md >"$scratch/limits"

# conf/dkv.conf is the daemon's own sample, and so has the default of every setting.
awk '/^\[/ { section = substr($0, 2, length($0) - 2) }
     /^#?[a-z_]+ =/ { sub(/^#/, ""); print section "." $1, $3 }' conf/dkv.conf >"$scratch/defaults"

awk -F '|' '$4 ~ /^ `[a-z]+\.[a-z_]+` $/ { gsub(/[ `]/, ""); print $4, $3 }' "$scratch/limits" >"$scratch/listed"
[ -s "$scratch/listed" ] || echo "limits.md has no table of defaults" >>"$findings"
grep -vxFf "$scratch/defaults" "$scratch/listed" | sed 's/$/ is not the default/' >>"$findings"
lint_result "limits.md has the defaults of the settings"

# Each line has a constant, its unit as a power of two, and the words around its value on the page.
grep -E '^(#define)? +[A-Z0-9_]+_MAX ' "$scratch/source" >"$scratch/constants"
while read -r name unit words; do
    value=$(sed -nE "s/^(#define)? +$name +=? *([0-9u<() ]+).*/\2/p" "$scratch/constants" | tr -d u | head -n 1)
    text=${words%@*}$(((${value:-0}) >> unit))${words#*@}
    grep -qF -e "$text" "$scratch/limits" || echo "limits.md should say \"$text\", by $name"
done >>"$findings" <<'END'
KV_VALUE_BYTES_MAX 20 value, up to @ MiB
KV_TXN_V4_LIST_MAX 0 one list, up to @ |
RPC_SMALL_REQUEST_MAX 10 otherwise @ KiB
KV_LEASE_OPS_MAX 0 and @ new leases
KV_TXN_DEPTH_MAX 0 | @ levels
KV_TXN_MEMBERS_MAX 0 with @ operations
KV_CHANGE_KEYS_MAX 0 | @ changed keys
KV_CHANGE_BYTES_MAX 20 and @ MiB of their old records
SHOWN_BYTES_MAX 20 `POST /txn` | @ MiB
HTTP_URGENT_MAX 0 but @ more probes
PROBES_WAITING_MAX 0 wait for the cluster | @ |
HTTP_REQUEST_LINE_MAX 10 request line | @ KiB
HTTP_COUNT_MAX 0 headers | @ lines
HTTP_LINE_MAX 10 lines of @ KiB
HTTP_FIELDS_MAX 10 and @ KiB in all
STREAMS_MAX 0 streams on a connection | @,
JSON_VALUES_MAX 0 gateway request | @ |
MEMBERS_MAX 0 members | @,
MEMBERS_TEXT_MAX 10 than @ KiB of names
ACCESS_DOCUMENT_MAX 10 up to @ KiB: about
ACCESS_RULES_MAX 0 rules of a token | @ |
ACCESS_PASSWORD_MAX 0 password | @ bytes
RPC_SECRET_MAX 0 JWT | @ bytes
END
lint_result "limits.md has the values of the fixed limits"

grep -oE '(dkv|process)_[a-z_]+' docs/reference/metrics.md | sort -u >"$scratch/metrics"
c_files | grep '^core/' | xargs grep -l exposition_ | xargs grep -ohE '"(dkv|process)_[a-z_]+"' | tr -d '"' |
    sort -u | diff - "$scratch/metrics" >>"$findings"
lint_result "metrics.md lists the metrics of the source (<: missing, >: not served)"

# Log events, some files and a module of Python have names like settings.
sections=$(cut -d . -f 1 "$scratch/defaults" | uniq | paste -s -d '|')
{
    cut -d ' ' -f 1 "$scratch/defaults"
    grep -oE "[\"/]($sections)\.[a-z_]+\"" "$scratch/source" | tr -d '"/'
} >"$scratch/known"
grep -ohE "\`($sections)\.[a-z_]+[\` ]" README.md docs/*.md docs/reference/*.md | tr -d '` ' |
    sort -u | grep -vE '\.(db|backup|json|yaml|pem|so)$|^http\.client$' | grep -vxFf "$scratch/known" |
    sed 's/$/ is no setting or event/' >>"$findings"
lint_result "every setting that the manual names exists"
lint_done
