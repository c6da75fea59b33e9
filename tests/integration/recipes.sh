#!/bin/bash
# The programs of docs/recipes.md, as they stand there, while nodes are killed and programs paused.
#
# It is about the clients' programs, which sanitizers do not see.
# stages: gcc
# shellcheck disable=SC2317
# shellcheck source=tests/integration/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/integration/manual.sh
. "$(dirname "$0")/manual.sh"
need_tool python3 jq
ask_plainly=1

cluster_new 3 memory
cluster_start
manual_read docs/recipes.md
for program in dkv config leader register enqueue worker counter; do
    manual_text 1 "$program.py"
    printf %s "${text/TTL = 10/TTL = 2}" >"$work/$program.py"
done
export NODES=${http[1]},${http[2]},${http[3]}
wait_for 60 all_ready || give_up "the cluster starts"

declare -A running=()
# run NAME PROGRAM ARGUMENT...: in the background, with its output in $work/NAME.log.
run() {
    python3 -S "$work/$2.py" "${@:3}" >"$work/$1.log" 2>&1 </dev/null &
    running[$1]=$!
    lib_tests_pids+=($!)
}

last_line_is() { [ "$(tail -n 1 "$work/$1.log")" = "$2" ]; }
has_printed() { grep -q "$2" "$work/$1.log"; }
count_is() { look 1 "/kv/?count=1&prefix=$1" && find_in_look count && [ "$found" = "$2" ]; }
counter_has_passed() { look 1 /kv/counter && [ "$look_status" = 200 ] && [ "$look_body" -ge "$1" ]; }
reports() { look 1 /kv/report && [[ $look_body = *" $1" ]]; }

put_settled 1 config/mode $'"calm" \xff' || give_up "a setting is stored"
run config config config/
run discovery config services/web/
run web register web web1:80
run a leader a
check "a candidate becomes leader" wait_for 60 reports a
run b leader b
check "a registered service is discovered" \
    wait_for 60 last_line_is discovery '{"services/web/web1:80": "web1:80"}'
check "the configuration is listed" wait_for 60 last_line_is config '{"config/mode": "\"calm\" \udcff"}'

# A worker that has died has left its claim on the first job.
put_settled 1 queue/jobs/0 abandoned || give_up "a job is stored"
put_settled 1 'queue/claims/0?ttl=2s' '' || give_up "a claim is stored"
run worker1 worker
run worker2 worker
run enqueue enqueue job{1..19}
run counter1 counter counter 30
run counter2 counter counter 30
wait_for 60 counter_has_passed 5 || give_up "the counters run"
for round in 1 2; do
    victim=$(leader) || give_up "there is a leader"
    node_kill "$victim"
    put_settled $((victim % 3 + 1)) config/mode "round $round" || give_up "a setting is changed"
    node_start "$victim"
    wait_for 60 all_ready || give_up "n$victim returns"
done

for name in enqueue counter1 counter2; do check "$name ends well" wait "${running[$name]}"; done
is "each number is given once" "$(seq 60)" "$(sort -n "$work"/counter[12].log)"
check "and the counter has counted no retry" is_stored 1 counter 60
check "the queue becomes empty" wait_for 60 count_is queue/ 0
ask_settled 1 GET '/kv/?prefix=results/'
is "each job has one result" "ABANDONED $(echo JOB{1..19})" "$(jq -r '[.items[].value] | join(" ")' "$work/body")"
check "the configuration follows through the failures" \
    wait_for 60 last_line_is config '{"config/mode": "round 2"}'

run reports config report
kill -STOP "${running[a]}" "${running[web]}"
check "another candidate takes over from a paused leader" wait_for 60 reports b
check "a paused service is removed" wait_for 60 last_line_is discovery '{}'
wait_for 60 has_printed reports ' b"' || give_up "the reports are followed"
kill -CONT "${running[a]}" "${running[web]}"
check "the former leader finds out" wait_for 60 has_printed a 'no longer leads'
check "the service registers again" \
    wait_for 60 last_line_is discovery '{"services/web/web1:80": "web1:80"}'
check "no report has an older fence than the one before" sort -c -s -n -t '"' -k 4,4 "$work/reports.log"
is "no program has failed" "" "$(grep -l Traceback "$work"/*.log)"
manual_finish
