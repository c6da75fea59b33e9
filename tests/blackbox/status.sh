# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# Judges what the cluster says about itself, and takes it at its word. Sourced by run.

: >"$work/judged" # It gets a word for each statement that was judged.

# status_says CONDITION: in jq. The report stays in $work/status.
status_says() {
    local IFS=,
    "$DKVCTL" --endpoints "${http[*]}" -o json status >"$work/status" 2>/dev/null
    [ "$(jq "$1" "$work/status")" = true ]
}

is_healthy() {
    status_says '.health == "healthy"'
}

can_lose_voter() {
    status_says '.failures_tolerated > 0'
}

# await_status COMMAND: on a busy machine, a new node takes minutes to fetch the history of a long run.
await_status() {
    ! wait_for 600 "$1" || return 0
    note "status stays $(jq -c '[.health, .summary, .members[].state]' "$work/status")"
    return 1
}

count_judged() { # count_judged FILE
    sort "$1" | uniq -c | awk '{ printf "%s%s %s", (NR > 1 ? ", " : ""), $1, $2 }'
}

# The present faults last until the clients' results are steady. With mixed results, any statement is right.
judge_status() {
    local rc=0 title="$nemesis: status says what clients get"
    python3 -B "$(dirname "$0")/status_clients.py" "$DKVCTL" "${http[@]}" >"$work/judged.new" 2>"$work/violations" || rc=$?
    sed 's/^/# /' "$work/violations"
    cat "$work/judged.new" >>"$work/judged"
    if [ "$rc" = 0 ] && [ ! -s "$work/judged.new" ]; then
        note "$nemesis: status is not judged, because no result was steady"
    else
        check "$title ($(count_judged "$work/judged.new"))" [ "$rc" = 0 ]
    fi
}

# judges_status_as WORD: false if no such statement was judged, for example because the machine has stalled.
judges_status_as() {
    judge_status
    grep -qx "$1" "$work/judged.new"
}

# hold_fault [SECONDS]: for that time or $hold; with --status, until status is judged.
hold_fault() {
    if [ "$judges_status" = 1 ]; then judge_status; else nap "${1:-$hold}"; fi
}

# The oldest revision that any member had in the last report. A history near its limit drops old files meanwhile,
# so only its newer half counts.
oldest_revision() {
    jq '[.members[].history | values] as $all | ([$all[].oldest_revision] | min + 1) as $oldest |
        if any($all[]; .disk_bytes > .disk_limit_bytes / 2) then ($oldest + .revision) / 2 | floor else $oldest end' \
        "$work/status"
}

answers_past() { # answers_past NODE REVISION
    look "$1" "/kv/?prefix=t/&revision=$2" && [[ $look_status = 200 || $look_status = 410 ]]
}

# check_history REVISION NODE: this new node has fetched what the others have kept. txn_check.py judges the values.
check_history() {
    await_status is_healthy || give_up "$nemesis: the cluster is healthy again"
    wait_for 60 answers_past "$2" "$1"
    check "$nemesis: the history is whole from revision $1" [ "$look_status" = 200 ]
    [ "$look_status" = 200 ] || note "n$2 answers $look_status $look_body"
}

# wipe_voter NODE: status has just said that the cluster can lose one. The others that it called ok must serve.
wipe_voter() {
    local bitten='' rc=0 serving
    mapfile -t serving < <(jq -r '.members[] | select(.state == "ok") | .name[1:]' "$work/status" | grep -vx "$1")
    empty_disk "$1"
    echo wiped >>"$work/judged"
    makes_progress "${serving[@]}" && [ "${#serving[@]}" -gt $((nodes / 2)) ] || rc=1
    check "$nemesis: writes go on without n$1 ($bitten)" [ "$rc" = 0 ]
}

replace_voter() {
    start_empty "$1" 'joining voter' && change replace "$1" && return 0
    give_up "$nemesis: n$1 is replaced"
}

end_faults() {
    tell_switch heal
    rm -f "${faults:?}"/?
}

# lose_voter NODE: the faults of network and disks last until the others have served without it.
lose_voter() {
    local revision
    revision=$(oldest_revision)
    wipe_voter "$1"
    end_faults
    replace_voter "$1"
    check_history "$revision" "$1"
}

# sometimes_lose_voter [await_status]: one time in three, if or as soon as status allows it.
sometimes_lose_voter() {
    if [ "$judges_status" = 1 ] && (($(draw) % 3 == 0)) && "$@" can_lose_voter; then lose_voter "$(any_node)"; fi
}
