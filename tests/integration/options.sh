#!/bin/bash
# The command line of scripts that measure and search (scripts/lib/options.sh). None of them begins its work here.
# shellcheck disable=SC2034,SC2317
set -u
# shellcheck source=tests/integration/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=scripts/lib/options.sh
. "$lib_srcdir/scripts/lib/options.sh"

usage() { echo usage; }
keys=5
restart_keys=
quick=
yes=
# left OPTIONS ARGUMENT...: what take_options makes of them, or the code it ends with
left() {
    (
        take_options "$@" 2>&1
        echo "$keys|$restart_keys|$quick|$yes|${words[*]}"
    ) || echo "code $?"
}
is "values, switches and words, in any order" '7|8|1|1|a b' \
    "$(left 'keys= restart-keys= quick yes ...' a --keys 7 -y b --restart-keys 8 --quick)"
is "what is not given keeps its value" '5||||' "$(left 'keys= quick')"
is "--help says the usage, and ends" usage "$(left 'keys=' --help --keys)"
is "an option without its value is named" "$(printf 'options.sh: --keys needs a value\nusage\ncode 64')" \
    "$(left 'keys= quick' --keys)"
for wrong in --kees word -k --quick=1 -y; do
    is "$wrong is a mistake, and is named" "$(printf 'options.sh: unknown argument %s\nusage\ncode 64' "$wrong")" \
        "$(left 'keys= quick' "$wrong")"
done

for script in bench/backends bench/large_store bench/peers bench/security fuzz/run; do
    answer=$("$lib_srcdir/tests/$script.sh" --help 2>&1 </dev/null)
    is "tests/$script.sh --help: exit code" 0 $?
    check "and the usage" grep -q "^usage: tests/$script.sh " <<<"$answer"
    "$lib_srcdir/tests/$script.sh" --no-such-option >/dev/null 2>&1 </dev/null
    is "an option that it does not know" 64 $?
done
finish
