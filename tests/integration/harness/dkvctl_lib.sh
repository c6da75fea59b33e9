# shellcheck shell=bash
# For the tests of dkvctl, which source this instead of lib.sh.

# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# expect CODE TEXT ARGUMENT...: dkvctl ends with this code, and has printed the text on either stream.
# Its output is left in $work/out and $work/err.
expect() {
    local wanted=$1 text=$2 got=0 output='' errors=''
    shift 2
    [ -n "${DKVCTL_ENDPOINTS:-}" ] || give_up "the test names its endpoints"
    "$DKVCTL" "$@" >"$work/out" 2>"$work/err" || got=$?
    IFS= read -r -d '' output <"$work/out"
    IFS= read -r -d '' errors <"$work/err"
    if [[ $got = "$wanted" && $output$errors = *"$text"* ]]; then
        ok "exit $wanted: ${1} ${2:-}"
    else
        not_ok "exit $wanted: ${1} ${2:-}"
        note "exit $got; wanted: $text"
        head -q -n 12 "$work/out" "$work/err" | cut -c -300 | sed 's/^/# /'
    fi
}

exec </dev/null
export DKVCTL_TIMEOUT=${lib_patience}s
