# shellcheck shell=bash disable=SC2034,SC2154,SC2317
# The figure of peers.sh for a store of real size. Its client is etcd/values.go.

values_rows=(peak get list past files put-1000 put-200 replace delete)

# values_wants ROW...: true if --rows matches any of them.
values_wants() {
    local name
    for name; do [[ $name =~ ${rows:-.} ]] && return 0; done
    return 1
}

values_check_options() {
    values_wants "${values_rows[@]}" || refuse "--rows matches none of: ${values_rows[*]}"
    ((values_keys >= 100)) || refuse 'values needs at least 100 --keys'
}

# A row must not pay for the work of an earlier one.
values_pause() {
    wait_for 120 is_idle || { say "the nodes of $store have not become idle" && return 1; }
    sync -f "$work"
}

# The puts of peak always run, because the other rows need a history and a log that has been reused.
values_prepare() {
    instruct fill || return 1
    filled_revision=$(jq .revision <<<"$measured")
    footnote "The store of values has $values_keys keys and $(jq '.bytes / 1e5 | round / 10' <<<"$measured") MB."
    values_pause && instruct peak || return 1
    values_wants peak || return 0
    record_measured 'peak: puts a second' "$store" .per_second 'ratio >= 2' &&
        record_measured 'peak: p99 of puts, ms' "$store" .p99_ms
}

# For each page, etcd counts all the keys that follow, so one list of a million takes about ten minutes or more.
values_can_list() {
    [ "$store" = etcd ] && ((values_keys > 300000)) || return 0
    footnote 'etcd does not list more than 300,000 keys here, because its time grows with their square.'
    return 1
}

# values_read ROW DESCRIPTION TARGET
values_read() {
    values_wants "$1" || return 0
    values_pause && instruct "$1" && record_measured "$1: $2" "$store" .per_second "ratio >= $3" &&
        record_measured "$1: CPU of all nodes for a key, µs" "$store" .cpu_us
}

values_lists() {
    values_wants list past && values_can_list || return 0
    values_read list 'keys a second' 1.1 && values_read past 'keys a second in lists at an old revision' 1
}

values_settle() {
    values_wants files put-1000 put-200 || return 0
    ((settle > 60 && ${values_window%.*} + 0 >= 60)) ||
        footnote 'With so short a --settle or --disk-seconds, commits once a minute are not counted properly.'
    nap "$settle"
}

values_files() {
    values_wants files || return 0
    record 'files: MiB of a node' "$store" \
        "$(du -skc "$work"/n[123] | awk 'END { print $1 / 3 / 1024 }')" 'ratio <= 0.8' &&
        record 'files: anonymous memory of a node, MiB' "$store" $(($(memory_kib RssAnon "${pids[@]:1:3}") / 1024))
}

# values_puts RATE
values_puts() {
    local row=put-$1
    values_wants "$row" || return 0
    instruct puts "$1" || return 1
    if jq -e ".per_second < 0.95 * $1" <<<"$measured" >/dev/null; then
        say "$store did not keep up with $1 puts a second"
        return 1
    fi
    jq -e '.idle_disk_bytes <= 0.03 * .disk_bytes' <<<"$measured" >/dev/null ||
        footnote "The disk was also written to without load, so the bytes of $row in round $round are too high."
    record_measured "$row: disk bytes of a node for a put" "$store" .disk_bytes 'ratio <= 1' &&
        record_measured "$row: CPU of a node for a put, µs" "$store" .cpu_us 'ratio <= 0.4' &&
        record_measured "$row: p99 of puts, ms" "$store" .p99_ms
}

values_answers_past() {
    [[ $(store_curl "${endpoints[$1]}" /v3/kv/range -d "{\"key\":\"AA==\",\"revision\":$filled_revision}") == \
        *'"header"'* ]]
}

# In an idle cluster, etcd's new node may stay at "too many requests" after its snapshot.
values_answers_after_put() {
    store_curl "$endpoint" /v3/kv/put -m 1 -d '{"key":"cHJvYmU="}' >/dev/null
    answers_reads "$1"
}

# dkv fetches the history after the snapshot, while etcd's snapshot contains it. So there are two times.
values_replace() {
    local node start serving complete
    values_wants replace || return 0
    values_pause && wait_for 60 find_leader || return 1
    node=$((leader % 3 + 1))
    node_kill "$node"
    wipe "${work:?}/n$node" && mkdir -m 700 "$work/n$node" || return 1
    # etcd refuses to change its members until they have been connected for five seconds.
    nap 5
    start=$(date +%s%3N)
    replace_member "$node" restart_node && wait_for 120 values_answers_after_put "$node" || return 1
    serving=$(date +%s%3N)
    wait_for "$patience" values_answers_past "$node" || return 1
    complete=$(date +%s%3N)
    # One answer does not show that the new node has the whole history.
    ! values_can_list || instruct verify-past || return 1
    record 'replace: until the node votes and answers, ms' "$store" $((serving - start)) 'ratio <= 1' &&
        record 'replace: until it answers at the old revision, ms' "$store" $((complete - start))
}

values_delete() {
    local before after
    values_wants delete || return 0
    values_pause && wait_for 60 find_leader && read -r before _ < <(cluster_usage) &&
        instruct delete "$endpoint" || return 1
    jq -e '.timed_out | not' <<<"$measured" >/dev/null ||
        footnote "The delete of ${recorded_as:-$store} timed out in round $round, and then took effect."
    # The CPU time includes lmdb's commit, which begins once the writes have paused for a second.
    nap 1
    values_pause && read -r after _ < <(cluster_usage) &&
        record_measured 'delete: CPU of all nodes for a key, µs' "$store" "$((after - before)) / .keys" &&
        record_measured "delete: $(jq .keys <<<"$measured") large keys and the next put, ms" "$store" \
            '.seconds * 1000' 'ratio <= 1.5' && instruct verify
}

values_measure() {
    local term filled_revision
    term=$(status 1 .raftTerm) && values_prepare &&
        values_read get 'keys a second' 4 && values_lists &&
        values_settle && values_files && values_puts 1000 && values_puts 200 &&
        values_replace && instruct verify && values_delete || return 1
    [ "$(status 1 .raftTerm)" = "$term" ] || footnote "${recorded_as:-$store} had an election in round $round."
}

values_on_store() {
    local rc=0 patience=600 earlier
    touch "$work/results"
    earlier=$(stat -c %s "$work/results")
    open_client values -keys "$values_keys" -warmup "${warmup}s" -duration "${values_seconds}s" \
        -window "${values_window}s" -settle "$settle" -pids "${pids[1]},${pids[2]},${pids[3]}" "${endpoints[@]}"
    values_measure || rc=1
    stop_client
    # Writes are checked only at the end, so no figure of a failed run counts.
    ((rc == 0)) || truncate -s "$earlier" "$work/results"
    return "$rc"
}

figure_values() {
    # Nothing is compacted, so etcd keeps two versions of each key in half-empty pages.
    local etcd_quota=$((etcd_quota + values_keys * 20000))
    [ -n "$grpc_client" ] || refuse "${footnotes[0]}"
    on_both 3 values_on_store
}
