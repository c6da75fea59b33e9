# shellcheck shell=bash disable=SC2154,SC2317
# Runs the blocks of a page of the manual against nodes on loopback. Sourced after lib.sh.
#
# A comment before each fenced block of the page says what becomes of it:
#     <!-- run: NAME -->        the test must use it, with `on` or `manual_text`
#     <!-- not run: REASON -->
# Blocks of type `text` show output and need none. manual_finish fails for any other block, and for
# one that the test has not used. Paths and addresses are replaced by those of the test, and the
# functions at the end of this file take the place of systemd.

declare -A manual_blocks=() manual_unused=()
manual_faults=()
manual_node=0
manual_deadline=0

# manual_read PAGE [HEADING]: the whole page, or one of its sections.
manual_read() {
    local line number=0 label='' name='' indent='' is_inside=0 section=''
    while IFS= read -r line; do
        number=$((number + 1))
        [[ $line != '## '* ]] || section=${line#'## '}
        [[ $# = 1 || $section = "$2" ]] || continue
        if [[ $line =~ ^(\ *)(\`\`\`|~~~)(.*)$ ]]; then
            is_inside=$((!is_inside))
            indent=${BASH_REMATCH[1]} name=''
            [ "$is_inside" = 1 ] || continue
            if [[ $label = 'run: '?* && -z ${manual_unused[$label]:-} ]]; then
                name=${label#run: }
                manual_unused[$label]=$number
            elif [[ $label != 'not run: '?* && ${BASH_REMATCH[3]} != text ]]; then
                manual_faults+=("line $number: the block has neither a name of its own nor a reason")
            fi
            label=''
        elif [ "$is_inside" = 1 ]; then
            [ -z "$name" ] || manual_blocks[$name]+=${line#"$indent"}$'\n'
        elif [[ $line =~ ^\ *\<!--\ (.*)\ --\>$ ]]; then
            label=${BASH_REMATCH[1]}
        else
            [[ $line != '    '* ]] || manual_faults+=("line $number: an indented block; use a fence")
            label=''
        fi
    done <"$lib_srcdir/$1"
}

# manual_text NODE NAME: leaves in $text the block as it reads on that node.
manual_text() {
    local i
    text=${manual_blocks[$2]:-}
    [ -n "$text" ] || give_up "the page has a block named $2"
    unset "manual_unused[run: $2]"
    for i in "${!peer[@]}"; do text=${text//"10.0.0.$i:8300"/${peer[i]}}; done
    text=${text//localhost:8500/${http[$1]:-}}
    text=${text//= 8500/= ${http[$1]:-}}
    [[ ! $text =~ 10\.0\.0\.|localhost|/etc/|/usr/ ]] ||
        give_up "block $2 names an address or a path that the test cannot replace"
    text=${text//\/var\/lib\/dkv/$work/n$1}
    text=${text//\/var\/backups\/dkv/$work/backup-n$1}
}
text=

# manual_configure NODE NAME [OLD NEW]: adds the block to the node's configuration.
manual_configure() {
    manual_text "$1" "$2"
    [ $# = 2 ] || text=${text//"$3"/$4}
    printf %s "$text" >>"$work/n$1.conf"
}

# on NODE NAME [OLD NEW]: runs the block, and ends the test if a command fails. The output is left in
# $work/out. Never call it in a condition: bash then ignores the trap.
on() {
    local failed=''
    manual_text "$1" "$2"
    [ $# = 2 ] || text=${text//"$3"/$4}
    manual_node=$1 manual_deadline=$((SECONDS + lib_patience))
    trap 'failed=$BASH_COMMAND' ERR
    set -o pipefail
    eval "$text" >"$work/out" 2>&1
    set +o pipefail
    trap - ERR
    [ -n "$failed" ] || return 0
    sed 's/^/# /' "$work/out"
    give_up "block $2 on n$1: $failed"
}

# printed REGEX: the last block has printed such a line.
printed() {
    grep -qE -e "$1" "$work/out" && return 0
    sed 's/^/# /' "$work/out"
    return 1
}

manual_finish() {
    local label
    for label in "${!manual_unused[@]}"; do
        manual_faults+=("line ${manual_unused[$label]}: nothing uses the block \"$label\"")
    done
    for label in "${manual_faults[@]}"; do note "$label"; done
    is "every block of the page is run, or says why not" 0 "${#manual_faults[@]}"
    finish
}

# members_are NODE "n1:voter n2:joining": in order of names, and the leader counts as a voter.
members_are() {
    local rest roles=()
    look "$1" /cluster/members || return 1
    rest=${look_body//\"role\":\"leader\"/\"role\":\"voter\"}
    while [[ $rest =~ \"name\":\"([^\"]*)\"[^}]*\"role\":\"([a-z]*)\"(.*) ]]; do
        roles+=("${BASH_REMATCH[1]}:${BASH_REMATCH[2]}")
        rest=${BASH_REMATCH[3]}
    done
    [ "$(printf '%s\n' "${roles[@]}" | LC_ALL=C sort)" = "${2// /$'\n'}" ]
}

# --- what the commands of a page find in place of the system ---

manual_has_started() { look "$manual_node" /livez || ! kill -0 "${pids[manual_node]}" 2>/dev/null; }

# It is a function, so that the nodes are children of the test and end with it.
systemctl() {
    local n=$manual_node
    case $* in
    'stop dkvd') [ -z "${pids[n]:-}" ] || node_stop "$n" ;;
    'start dkvd' | 'enable --now dkvd')
        [ -n "${pids[n]:-}" ] || DKV_PEER_LISTEN=${peer[n]} node_start "$n"
        wait_for 60 manual_has_started && kill -0 "${pids[n]}"
        ;;
    daemon-reload) ;;
    'restart dkvd') systemctl stop dkvd && systemctl start dkvd ;;
    'reload dkvd') sudo -u dkv dkvd --check-config && kill -HUP "${pids[n]}" ;;
    *) return 1 ;;
    esac
}

sudo() {
    [ "$1 $2 $3" = '-u dkv dkvd' ] || return 1
    shift 3
    [[ $1 != --check-config && $1 != --health ]] || set -- "$@" --config "$work/n$manual_node.conf"
    "$DKVD" "$@"
}

journalctl() {
    case $* in
    '-u dkvd -o cat') cat "$work/n$manual_node.log" ;;
    '-u dkvd -p err -o cat') sed -nE '/ERROR|FATAL/p' "$work/n$manual_node.log" ;;
    *) return 1 ;;
    esac
}

# The loops of a page wait without end. The verdict goes past the block's redirection.
exec {manual_stdout}>&1
sleep() {
    [ "$manual_deadline" = 0 ] || [ "$SECONDS" -lt "$manual_deadline" ] ||
        give_up "n$manual_node becomes ready" >&"$manual_stdout"
    nap 0.2
}

# As an operator would, it repeats a request that met an election or a change that is under way.
curl() {
    local answer rc end=$((SECONDS + lib_patience))
    while :; do
        rc=0
        answer=$(command curl "$@") || rc=$?
        [[ $answer =~ \"status\":50[34] && $SECONDS -lt $end ]] || break
        nap 0.2
    done
    printf '%s\n' "$answer"
    return "$rc"
}

# It asks the node of the block, and gets a yes to its questions. As an operator would, it repeats a change
# whose outcome is unknown, and then takes "not found" for done.
dkvctl() {
    local rc=7 tries end=$((SECONDS + lib_patience))
    for ((tries = 0; rc == 7 && SECONDS < end; tries++)); do
        rc=0
        DKVCTL_ENDPOINTS=${http[manual_node]} DKVCTL_TIMEOUT=${lib_patience}s DKVCTL_YES=1 "$DKVCTL" "$@" || rc=$?
    done
    [[ $rc = 0 || ($rc = 3 && $tries -gt 1) || ($rc = 5 && $1 = status) ]]
}
