#!/bin/bash
# Runs a test that prints TAP. After TEST_TIMEOUT seconds the test fails, and its processes are listed and killed.
# Processes that it leaves behind are killed too, because automake waits for all that hold its output open.
#
# usage: watchdog.sh COMMAND...
set -u
limit=${TEST_TIMEOUT:-10800}
# Children inherit two marks, also if they lose their parent or start a session: a variable, and a limit on file locks,
# which Linux does not enforce. An exec hides the variable for a moment, and su or another watchdog sets the limit.
id=$(($$ << 15 | RANDOM))
variable=TEST_WATCHDOG_$id

processes() {
    {
        grep -l -s -z -x -F "$variable=1" /proc/[0-9]*/environ
        grep -l -s "^Max file locks  *$id " /proc/[0-9]*/limits
    } | cut -d / -f 3 | sort -u
}

# A process may fork before the signal reaches it.
kill_processes() {
    local pids
    for _ in 1 2 3 4 5; do
        mapfile -t pids < <(processes)
        [ "${#pids[@]}" != 0 ] || break
        kill -KILL "${pids[@]}" 2>/dev/null
    done
}

# Standard input closes when the test ends.
watch() {
    local pid
    read -r -t "$limit"
    [ $? -gt 128 ] || return 0
    printf '\nnot ok - the test ends within %s s\n' "$limit"
    for pid in $(processes); do
        echo "# $pid waits in $(cat "/proc/$pid/wchan"): $(tr '\0\n' '  ' <"/proc/$pid/cmdline" | cut -c -200)"
    done 2>/dev/null
    kill_processes
}

exec {running}> >(watch)
# A test that is interrupted gets the time to clean up.
trap : INT TERM HUP
(
    # Under a low hard limit, the variable is the only mark.
    ulimit -S -x "$id" 2>/dev/null
    export "$variable=1"
    exec "$@"
) {running}>&-
rc=$?
kill_processes
exit "$rc"
