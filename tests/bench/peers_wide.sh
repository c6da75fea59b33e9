# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# The wide table of peers.sh. Its rows are in etcd/wide_rows.go.

# wide_group GROUP: both stores run its rows in the same order, from an empty cluster on.
wide_group() {
    local IFS=,
    say "round $round, $store: $1"
    "$grpc_client" wide -group "$1" -rows "$rows" -duration "${wide_seconds}s" -warmup "${wide_warmup}s" \
        -pids "${pids[*]:1:nodes}" -ca "${certs:+$certs/ca.pem}" "${endpoints[@]}" |
        jq -c --arg who "$store" --arg peer "$peer_name" --argjson round "$round" \
            --arg mean_target 'ratio >= 3' '. + $ARGS.named' >>"$work/results"
}

figure_wide() {
    local groups group certs figure
    [ -n "$grpc_client" ] || return 0
    groups=$("$grpc_client" wide -rows "$rows" -list | cut -d / -f 1 | uniq)
    [ -n "$groups" ] || refuse "--rows matches no row: see $grpc_client wide -list"
    for group in $groups; do
        certs='' figure="wide, $group"
        if [ "$group" = tls ]; then
            certs=$work/certs
            [ -d "$certs" ] || "$lib_srcdir/scripts/make-certs" "$certs" n1 n2 n3 >/dev/null || exit 1
        fi
        on_both 3 wide_group "$group"
    done
    footnote "A row's name ends with its number of concurrent callers."
    footnote 'The mean leaves out logins, and reads far in the past.'
}
