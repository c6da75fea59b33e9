# shellcheck shell=bash disable=SC2034,SC2154
# Collects figures over rounds, and prints their medians as a Markdown table. Sourced after lib.sh.
#
# A script has a function figure_NAME for each figure, with _ for -, which calls record for each row.

# shellcheck source=scripts/lib/packages.sh
. "$lib_srcdir/scripts/lib/packages.sh"

begun=$SECONDS
round=1
figure=''
figures=()
footnotes=()
missing=''
measured=''  # JSON, from which record_measured takes values
peer_name='' # of the peer in the rows that are recorded next
recorded_as='' # the name of a variant of dkv while it runs: "baseline", or a second storage

say() {
    printf '[%4ds] %s\n' "$((SECONDS - begun))" "$*" >&2
}

footnote() {
    [[ " ${footnotes[*]} " == *" $* "* ]] || footnotes+=("$*")
}

# What fails here leaves a figure unmeasured, which the table and the exit code say.
trouble() {
    local log
    say "could not measure: $*"
    missing="$missing${missing:+; }$* in round $round"
    for log in "$work"/n?.log; do
        [ ! -s "$log" ] || tail -n 5 "$log" | sed "s|^|    $(basename "$log"): |" >&2
    done
}

# choose_figures NAME,NAME...
choose_figures() {
    [ -n "$1" ] || refuse '--only needs names of figures: see --help'
    check_options count rounds
    check_options duration seconds
    IFS=, read -r -a figures <<<"$1"
    for figure in "${figures[@]}"; do
        declare -F "figure_${figure//-/_}" >/dev/null || refuse "there is no figure $figure: see --help"
    done
    [ -z "$json" ] || true 2>/dev/null >>"$json" || refuse "--json: cannot write $json"
}

run_rounds() {
    for ((round = 1; round <= rounds; round++)); do
        for figure in "${figures[@]}"; do "figure_${figure//-/_}"; done
    done
}

# in_turn A B...: all of them. Each round begins with the next one.
in_turn() {
    local skipped=$(((round - 1) % $#))
    echo "${@:skipped+1}" "${@:1:skipped}"
}

# record ROW WHO NUMBER [TARGET]: WHO is dkv or its peer. A target is "ratio" or "dkv", <= or >=, and a number.
record() {
    set -- "$1" "${recorded_as:-$2}" "${@:3}"
    if ! [[ $3 =~ ^-?[0-9][0-9.e+-]*$ ]]; then
        trouble "$1 on $2"
        return 1
    fi
    jq -cn --arg row "$1" --arg who "$2" --argjson value "$3" --arg target "${4:-}" --arg peer "$peer_name" \
        --argjson round "$round" --arg variant "$recorded_as" '$ARGS.named' >>"$work/results"
    say "round $round, $2: $1 = $3"
}

# record_measured ROW WHO JQ-EXPRESSION [TARGET]
record_measured() {
    record "$1" "$2" "$(jq -r "$3" <<<"$measured")" "${4:-}"
}

# The CPU time in microseconds of all nodes, and the bytes that they have written to the disk.
cluster_usage() {
    local pid
    for pid in "${pids[@]:1:nodes}"; do cat "/proc/$pid/stat" "/proc/$pid/io"; done |
        awk -v hz="$(getconf CLK_TCK)" 'NF > 15 { ticks += $14 + $15 } $1 == "write_bytes:" { bytes += $2 }
            END { printf "%.0f %.0f\n", ticks * 1e6 / hz, bytes }'
}

# On a slow virtual machine, an idle node takes 2% of a core.
is_idle() {
    local before after
    read -r before _ < <(cluster_usage)
    sleep 1
    read -r after _ < <(cluster_usage)
    ((after - before <= 100000))
}

# with_usage COMMAND...: leaves its JSON in $measured, with cpu_us and disk_bytes of all nodes for each request.
with_usage() {
    local cpu disk cpu_after disk_after
    read -r cpu disk < <(cluster_usage)
    measured=$("$@") || return 1
    read -r cpu_after disk_after < <(cluster_usage)
    measured=$(jq -c --argjson cpu $((cpu_after - cpu)) --argjson disk $((disk_after - disk)) \
        '.cpu_us = $cpu / .requests | .disk_bytes = $disk / .requests' <<<"$measured")
}

cluster_remove() {
    local i
    for ((i = 1; i <= nodes; i++)); do
        [ -z "${pids[i]:-}" ] || node_kill "$i"
    done
    rm -rf "$work"/n[0-9] "$work"/n[0-9].conf "$work"/n[0-9].log
    # The next measurement must not pay for this deletion.
    sync -f "$work"
}

# Prints the table and ends the script. $json names a file for all values; with $strict a missed target fails.
report() {
    local table
    touch "$work/results"
    table=$(jq -s --arg missing "$missing" -f "$bench_dir/figures.jq" "$work/results") || exit 1
    [ -z "$json" ] || printf '%s\n' "$table" >"$json"
    jq -r 'group_by(.head)[] | .[0].head, (.[0].head | gsub("[^|]+"; "---")), .[].markdown, ""' <<<"$table"
    echo "Medians of $rounds round(s) on $(nproc) CPUs. A ratio is dkv's figure divided by the other, within a round."
    [ "${#footnotes[@]}" = 0 ] || printf '%s\n' "${footnotes[@]}"
    if [ -n "$missing" ]; then
        echo "Not measured: $missing."
        exit 1
    fi
    if [ -n "$strict" ] && jq -e 'any(.met == false)' <<<"$table" >/dev/null; then
        echo "targets were missed" >&2
        exit 1
    fi
    exit 0
}
