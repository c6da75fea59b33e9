#!/bin/bash
# contrib/monitoring against a real Prometheus that scrapes three nodes, all on loopback.
# shellcheck disable=SC2317 # check and wait_for call the functions
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"

need_tool prometheus promtool jq curl
contrib=$lib_srcdir/contrib/monitoring
ask_plainly=1

quietly() {
    "$@" >"$work/output" 2>&1 && return 0
    sed 's/^/# /' "$work/output"
    return 1
}

cluster_new 3 lmdb
etcd=127.0.0.1:$(free_ports 1)
printf '[etcd]\nlisten = %s\n' "$etcd" >>"$work/n1.conf"
check "the configuration for compose is valid" quietly promtool check config "$contrib/prometheus.yml"
check "the rules pass their unit tests" quietly promtool test rules "$contrib/alerts_test.yml"
while read -r _ _ alert; do
    grep -q "alertname: $alert\$" "$contrib/alerts_test.yml" &&
        grep -q "| .$alert. |" "$lib_srcdir/docs/monitoring.md" || echo "$alert"
done < <(grep -e '- alert:' "$contrib/alerts.yml") >"$work/lacking"
is "every alert has a test and a row in the manual" "" "$(<"$work/lacking")"

# With a certificate, an archive and a backup schedule, n1 has every metric.
"$lib_srcdir/scripts/make-certs" "$work/certs" n1 n2 n3 >"$work/certs.log" 2>&1 || give_up "certificates are made"
for i in 1 2 3; do
    printf '[peer]\ntransport = tls\n[transport "tls"]\ncert = %s\nkey = %s\nca = %s\n' \
        "$work/certs/n$i.pem" "$work/certs/n$i.key" "$work/certs/ca.pem" >>"$work/n$i.conf"
    printf '[archive]\nurl = file://%s\nencrypt = no\n' "$work/archive" >>"$work/n$i.conf"
done
mkdir "$work/archive"
printf '[backup]\ninterval = 5s\n' >>"$work/n1.conf"
cluster_start
wait_for 60 all_ready || give_up "the cluster starts"
put_settled 1 key value || give_up "a write succeeds"
# The range without a key fails.
for body in '{"key":"a2V5"}' '{}'; do
    curl -s -m 120 -o /dev/null -d "$body" "http://$etcd/v3/kv/range"
done
while read -r name; do
    check "$name has a panel" grep -q "$name" "$contrib/dashboard.json"
    check "$name has an alert" grep -q "$name" "$contrib/alerts.yml"
done < <(get "${http[1]}" /metrics | awk '$2 == "TYPE" && $3 ~ /^dkv_etcd_/ { print $3 }')
for i in 1 2 3; do
    get "${http[i]}" /metrics >"$work/metrics"
    check "n$i is clean under promtool check metrics" quietly promtool check metrics <"$work/metrics"
done
while read -r kind; do
    grep -q "^| .$kind. |" "$lib_srcdir/docs/monitoring.md" || echo "$kind"
done < <(sed -n 's/^dkv_warnings.*kind="\([^"]*\)".*/\1/p' "$work/metrics") >"$work/lacking"
is "every kind of warning has a row in the manual" "" "$(<"$work/lacking")"

server=127.0.0.1:$(free_ports 1)
cat >"$work/prometheus.yml" <<TEXT
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: ["$contrib/alerts.yml"]
scrape_configs:
  - job_name: dkv
    static_configs:
      - targets: ["${http[1]}", "${http[2]}", "${http[3]}"]
TEXT
prometheus --config.file="$work/prometheus.yml" --storage.tsdb.path="$work/tsdb" \
    --web.listen-address="$server" >"$work/prometheus.log" 2>&1 </dev/null &
lib_tests_pids+=($!)

# finds QUERY: it is valid and has a result.
finds() {
    [[ $(curl -s -m 30 --data-urlencode "query=$1" "http://$server/api/v1/query") == *'"value":'* ]] && return 0
    nap 0.5
    return 1
}

rules_are_evaluated() {
    get "$server" /api/v1/rules | jq -e '[.data.groups[].rules[].health] | length > 0 and all(. == "ok")' >/dev/null
}

wait_for 60 finds 'count(count_over_time(dkv_build_info[1m]) > 2) == 3' || give_up "Prometheus scrapes all nodes"
check "every rule is evaluated without an error" wait_for 60 rules_are_evaluated
while read -r name; do
    check "the rules' $name is scraped" wait_for 60 finds "$name"
done < <(grep -oE '(dkv|process)_[a-z_]+' "$contrib/alerts.yml" | grep -vx dkv_cluster | sort -u)
while read -r query; do
    query=${query//\$job/dkv}
    check "the dashboard finds $query" wait_for 60 finds "${query//\$__rate_interval/1m}"
done < <(jq -r '.panels[].targets[].expr' "$contrib/dashboard.json")
check "no member is reported down" finds 'absent(ALERTS{alertname="DkvMemberDown",alertstate="firing"})'

node_kill 3
check "DkvMemberDown fires for the node that was killed" \
    wait_for 120 finds "ALERTS{alertname=\"DkvMemberDown\",alertstate=\"firing\",instance=\"${http[3]}\"}"
check "its peers report it too" finds 'count(ALERTS{alertname="DkvPeerDisconnected",peer="n3"}) == 2'
check "the cluster is not reported down" finds 'absent(ALERTS{alertname="DkvClusterDown"})'
node_kill 1
node_kill 2
check "DkvClusterDown fires when no node runs" \
    wait_for 180 finds 'ALERTS{alertname="DkvClusterDown",alertstate="firing",job="dkv"}'
finish
