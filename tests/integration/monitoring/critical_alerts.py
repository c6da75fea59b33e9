"""promtool evaluates the shipped rules on the series of real nodes, and the critical alerts follow the cluster."""
# needs: promtool plugin:lmdb
# stages: gcc
import functools
import json
import random
import re
import subprocess
from pathlib import Path

from nodes import SRCDIR, WORK, Cluster, Tap, equal, tests_of, wait_for

RULES = Path(SRCDIR, "contrib/monitoring/alerts.yml")
USED = set(re.findall(r"dkv_\w+", RULES.read_text()))
# These stand in for the metrics of a target.
FAILED, VANISHED = "failed", "vanished"
GOOD_STEPS, STEPS = 4, 14


def scrape(node):
    lines = node.ask("GET", "/metrics").body.decode().splitlines()
    samples = (line.rsplit(" ", 1) for line in lines if line.startswith("dkv_"))
    return {series: value for series, value in samples if series.partition("{")[0] in USED}


def await_scrapes(nodes, condition):
    """Returns the metrics of the nodes, the leader first."""
    def attempt():
        scrapes = sorted(map(scrape, nodes), key=lambda metrics: metrics["dkv_raft_is_leader"], reverse=True)
        return condition(scrapes) and scrapes
    return wait_for(attempt, "the state of the nodes")


def count(scrapes, name):
    return sum(int(metrics[name]) for metrics in scrapes)


def is_healthy(scrapes):
    return count(scrapes, "dkv_takes_writes") == 1 and count(scrapes, "dkv_member_ok") == len(scrapes)


def is_full(scrapes):
    names = "dkv_raft_has_leader", "dkv_raft_is_leader", "dkv_takes_writes", "dkv_member_ok"
    return [count(scrapes, name) for name in names] == [len(scrapes), 1, 0, 0]


@functools.cache
def record():
    """The metrics of three nodes: healthy, with full storages, and of the last one that runs."""
    with Cluster(3, "lmdb", "[raft]\nelection_timeout = 1s\n") as cluster:
        nodes = cluster.nodes
        for i in range(20):
            nodes[0].put(str(i), random.Random(i).randbytes(500000))
        healthy = await_scrapes(nodes, is_healthy)
        nodes[1].stop()
        nodes[2].stop()
        alone, = await_scrapes(nodes[:1], lambda s: count(s, "dkv_raft_has_leader") + count(s, "dkv_member_ok") == 0)
        nodes[0].stop()
        # Writes cannot fill all three, because they are refused once two are full.
        cluster.conf += '[storage "lmdb"]\nmap_size = 8MiB\n'
        cluster.start()
        return healthy, await_scrapes(nodes, is_full), alone


def series_of(labels, before, after):
    """A target with one state for two minutes, and then with another."""
    def samples(state):
        return {} if state == VANISHED else {"up": "0"} if state == FAILED else {**state, "up": "1"}

    first, then = samples(before), samples(after)
    for series in {**first, **then}:
        name, _, own = series.rstrip("}").partition("{")
        selector = ",".join(filter(None, [own, *(f'{key}="{value}"' for key, value in labels.items())]))
        values = [first.get(series, "_")] * GOOD_STEPS
        values += [then[series]] * (STEPS - GOOD_STEPS) if series in then else ["stale"]
        yield {"series": f"{name}{{{selector}}}", "values": " ".join(values)}


def targets(before, after, host="n", **labels):
    return [series for i, states in enumerate(zip(before, after))
            for series in series_of({"job": "dkv", "instance": f"{host}{i}", **labels}, *states)]


def expect(series, *alerts, **labels):
    """Exactly these critical alerts fire at the end, each with the labels of the cluster."""
    selector = "".join(f',{key}="{value}"' for key, value in labels.items())
    question = {"expr": 'group by (alertname, job, namespace, dkv_cluster) '
                        '(ALERTS{severity="critical",alertstate="firing"})',
                "eval_time": f"{30 * (STEPS - 1)}s",
                "exp_samples": [{"labels": f'{{alertname="{name}"{selector}}}', "value": 1} for name in alerts]}
    path = Path(WORK, "test.yml")
    path.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "30s", "tests": [
        {"interval": "30s", "input_series": series, "promql_expr_test": [question]}]}))
    done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True)
    equal(done.returncode, 0, done.stdout + done.stderr)


def test_none_fires_while_writes_succeed_and_one_scrape_fails():
    healthy, _, _ = record()
    expect(targets(healthy, healthy))
    for i in 0, 1:
        for lost in FAILED, VANISHED:
            expect(targets(healthy, [*healthy[:i], lost, *healthy[i + 1:]]))


def test_no_node_runs():
    healthy, _, _ = record()
    for lost in FAILED, VANISHED:
        expect(targets(healthy, [lost] * 3), "DkvClusterDown", job="dkv")
        expect(targets(healthy, [lost] * 3, job="other"), "DkvClusterDown", job="other")
    expect(targets([FAILED] * 3, [FAILED] * 3), "DkvClusterDown", job="dkv")
    expect([], "DkvClusterDown")


def test_a_single_node():
    with Cluster(1) as cluster:
        single = await_scrapes(cluster.nodes, is_healthy)
    expect(targets(single, single))
    expect(targets(single, [FAILED]), "DkvClusterDown", job="dkv")


def test_a_majority_is_down():
    healthy, _, alone = record()
    expect(targets(healthy, [FAILED, alone, FAILED]), "DkvNoLeader", "DkvNoWrites", job="dkv")


def test_full_storages_also_when_the_leader_is_not_scraped():
    healthy, full, _ = record()
    expect(targets(healthy, full), "DkvNoWrites", job="dkv")
    expect(targets(healthy, [FAILED, *full[1:]]), "DkvNoWrites", job="dkv")
    expect(targets(healthy, [*full[:2], healthy[2]]), "DkvNoWrites", job="dkv")


def test_a_healthy_cluster_hides_no_other():
    healthy, full, _ = record()
    for label in "job", "namespace", "dkv_cluster":
        good, bad = targets(healthy, healthy, **{label: "good"}), {"job": "dkv", label: "bad"}
        expect(good + targets(healthy, [FAILED] * 3, **bad), "DkvClusterDown", **bad)
        expect(good + targets(healthy, [VANISHED] * 3, **bad, pod="p", host="b"), "DkvClusterDown", **bad)
        expect(good + targets(healthy, full, **bad), "DkvNoWrites", **bad)


def test_targets_that_get_other_labels_are_not_missed():
    healthy, _, _ = record()
    for old, new in ({}, {"dkv_cluster": "a"}), ({"dkv_cluster": "a"}, {}), ({"job": "a"}, {"dkv_cluster": "a"}):
        before = targets(healthy, [VANISHED] * 3, **old, version="1")
        after = targets([VANISHED] * 3, healthy, **new, version="2")
        expect(before + after)
        expect(before + after + targets(healthy[1:], [VANISHED], host="removed", **old))


def test_metric_relabeling_leaves_up_with_other_labels():
    healthy, _, _ = record()
    up = [each for each in targets(healthy, [*healthy[:2], FAILED], namespace="a") if each["series"].startswith("up{")]
    expect(up + [each for each in targets(healthy, healthy) if each["series"].startswith("dkv_")])


def test_a_cluster_may_span_several_values_of_the_label_cluster():
    healthy, full, _ = record()
    for state in FAILED, full[1]:
        expect(targets(healthy, healthy[:2], cluster="east") + targets(healthy[2:], [state], host="w", cluster="west"))


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
