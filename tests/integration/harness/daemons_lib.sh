# shellcheck shell=bash disable=SC2154
# The dkvd processes of a test in shell. Each must end in a way that the test has asked for. Sourced by lib.sh.
#
# A test that expects an exit waits for the process, checks the code itself, and empties pids[I].

lib_faults=()
# The logs of the daemons that the end of the test stops, by process id.
lib_daemons=()
lib_has_ended=0

# The id of a process that has ended may be another test's by now.
lib_is_child() {
    local stat
    read -r stat 2>/dev/null <"/proc/$1/stat" && [[ ${stat##*) } = ?" $lib_shell "* ]]
}

# lib_note_fault LOG TEXT
lib_note_fault() {
    lib_faults+=("$(basename "$1" .log) $2"$'\n'"$([ ! -f "$1" ] || tail -n 15 "$1")")
}

# lib_check_exit LOG CODE [EXPECTED-CODE...]
lib_check_exit() {
    [[ " ${*:3} " != *" $2 "* ]] || return 0
    [[ $2 = 0 && -f $1 ]] && grep -q -F node.removed "$1" && return 0
    lib_note_fault "$1" "has exited with $2"
}

# lib_release I: empties pids[I], and leaves its process to the end of the test.
lib_release() {
    local pid=${pids[$1]:-}
    [[ $pid != [1-9]* ]] || lib_daemons[pid]=$work/n$1.log
    pids[$1]=
}

lib_stop_daemons() {
    local i pid rc polls=0 asked=() end=$((SECONDS + lib_patience))
    for i in "${!pids[@]}"; do lib_release "$i"; done
    for pid in "${!lib_daemons[@]}"; do
        # A daemon that has only just started has no handler yet.
        lib_is_child "$pid" && kill -CONT "$pid" && kill -TERM "$pid" && asked[pid]='0 143'
    done
    for pid in "${!lib_daemons[@]}"; do
        while lib_is_child "$pid" && [ "$SECONDS" -lt "$end" ]; do
            nap 0.02
            # A leader whose followers stop with it would wait seconds for a successor. A second signal ends that
            # wait. A background job ignores this one once its handler is gone, so the check for leaks goes on.
            ((++polls == 15)) || continue
            for i in "${!asked[@]}"; do lib_is_child "$i" && kill -INT "$i" && asked[i]+=' 130'; done
        done
        if lib_is_child "$pid"; then
            lib_note_fault "${lib_daemons[pid]}" "does not stop"
            kill -KILL "$pid"
        else
            rc=0
            wait "$pid" || rc=$?
            lib_check_exit "${lib_daemons[pid]}" "$rc" "${asked[pid]:-}"
        fi
    done
} 2>/dev/null

# Reports go to files, so that they count even if the test ignores a program's output and expects it to fail.
lib_collect_reports() {
    local name
    for name in ASAN_OPTIONS UBSAN_OPTIONS TSAN_OPTIONS; do
        export "$name=${!name:+${!name}:}log_path=$lib_work/sanitizer"
    done
}

lib_find_reports() {
    local file pattern='(ERROR|WARNING|SUMMARY): [A-Za-z]+Sanitizer:|:[0-9]+: runtime error: '
    [ -n "$lib_work" ] || return 0
    while IFS= read -r file; do
        lib_faults+=("a sanitizer has reported in ${file##*/}"$'\n'"$(grep -a -E -m 1 -A 60 "$pattern" "$file")")
    done < <(grep -l -s -D skip -E "$pattern" /dev/null "$lib_work"/sanitizer.* "$lib_work"/{,*/}*.log)
}

# Stops all daemons, and fails a check for each exit or report that the test did not ask for.
lib_end_strictly() {
    local fault
    [[ $lib_has_ended = 0 && $BASHPID = "$lib_shell" ]] || return 0
    lib_has_ended=1
    lib_stop_daemons
    lib_find_reports
    for fault in "${lib_faults[@]}"; do not_ok "${fault//$'\n'/$'\n# '}"; done
    [ "${#lib_faults[@]}" = 0 ]
}
