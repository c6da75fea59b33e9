#!/bin/bash
# The command line of scripts that measure and search (scripts/lib/options.sh). None of them begins its work here.
# shellcheck disable=SC2034,SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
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

for script in bench/backends bench/commits bench/peers fuzz/run; do
    answer=$("$lib_srcdir/tests/$script.sh" --help 2>&1 </dev/null)
    is "tests/$script.sh --help: exit code" 0 $?
    check "and the usage" grep -q "^usage: tests/$script.sh " <<<"$answer"
    "$lib_srcdir/tests/$script.sh" --no-such-option >/dev/null 2>&1 </dev/null
    is "an option that it does not know" 64 $?
done

# refuses SCRIPT MESSAGE ARGUMENT...
refuses() {
    local answer
    answer=$(timeout "$lib_patience" "$lib_srcdir/tests/bench/$1" "${@:3}" 2>&1 </dev/null)
    is "$1 ${*:3}: refused before any work" "64 $1: $2" "$? ${answer##*$'\n'}"
}
refuses peers.sh '--rounds needs a count above 0, not 0' --rounds 0
refuses peers.sh '--kills needs a count above 0, not x' --kills x
refuses peers.sh '--seconds needs seconds from 0.1 on, not 0.05' --seconds 0.05
refuses peers.sh '--warmup needs seconds, not x' --warmup x
refuses peers.sh 'values needs at least 100 --keys' --only values --keys 99
refuses peers.sh '--baseline: there is no /dev/null/sbin/dkvd' --baseline /dev/null
refuses peers.sh '--json: cannot write /dev/null/x' --json /dev/null/x
refuses commits.sh '--seconds needs seconds from 0.1 on, not x' --seconds x HEAD
refuses commits.sh 'there is no commit no-such-commit' no-such-commit

# shellcheck disable=SC2016
made=$(bash -c '. "$1" && make_work && echo "$work" && work=$work/cluster' _ "$lib_srcdir/tests/integration/harness/lib.sh")
check "a script that ends in a subfolder removes its whole work folder" test -n "$made" -a ! -e "$made"
finish
