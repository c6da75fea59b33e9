"""A key with a TTL counts a stop and the age of a backup, and one wrong clock ends no key.

A long stop of three nodes is a restart with all clocks ahead.
"""
# needs: plugin:lmdb cc
import contextlib
import http.client
import json
import os
import re
import shutil
import time
import unittest.mock
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import dkvctl
import lone_node
from clocks import HOUR_S, YEAR_S, shifted_clock
from etcd_cluster import EtcdCluster, EtcdNode
from nodes import PATIENCE_S, Cluster, Node, Tap, equal, tests_of, wait_for

CONF = "[raft]\nelection_timeout = 1s\n"
HELD = "lock", "granted"
CODE_TTL_S = HOUR_S + 1


def restart(cluster: Cluster, *shifts_s: int) -> Node:
    for node in cluster.nodes:
        node.kill()
    for node, shift_s in zip(cluster.nodes, shifts_s):
        with unittest.mock.patch.dict(os.environ, shifted_clock(shift_s)):
            node.start()
    cluster.start()
    return cluster.leader()


def fill(node: Node) -> None:
    node.put("code", "482913", f"?ttl={CODE_TTL_S}s")
    node.put("session", "cart", "?ttl=5h")
    node.put("granted", "", "?lease=" + node.ask_settled("POST", "/leases", {"ttl": "1h"}).json()["id"])
    equal(node.ask_settled("POST", "/lock/lock?ttl=1h").status, 200)


def left_s(node: Node, key: str) -> float:
    answer = node.ask_settled("GET", "/kv/" + key)
    return int(answer.headers["Dkv-Expires-In"]) / 1000 if answer.status == 200 else 0


def hours_left(node: Node) -> list[int]:
    """An expiry shows that the leader has decided on the downtime."""
    node.put("mark", "", "?ttl=100ms")
    wait_for(lambda: node.get("mark") is None)
    return [round(left_s(node, key) / HOUR_S) for key in ("code", "session", *HELD)]


def await_hours_left(node: Node, wanted: list[int]) -> None:
    wait_for(lambda: hours_left(node) == wanted, f"{wanted} hours")


def test_three_nodes_count_a_stop_and_a_backup_and_outvote_one_clock() -> None:
    with Cluster(3, "lmdb", CONF) as cluster:
        fill(cluster.leader())
        equal(hours_left(restart(cluster, YEAR_S, 0, 0)), [1, 5, 1, 1])
        equal(hours_left(restart(cluster, 0, -YEAR_S, 0)), [1, 5, 1, 1])
        backup = cluster.directory + "/backup"
        dkvctl.run(cluster.nodes, "snapshot", "save", backup)
        since = cluster.leader().ask_settled("GET", "/kv/code").headers["Dkv-Revision"]

        node = restart(cluster, 2 * HOUR_S, 2 * HOUR_S, YEAR_S)
        await_hours_left(node, [0, 3, 1, 1])
        line = node.ask("GET", "/watch?key=code&since=" + since, lines=2).body.splitlines()[1]
        equal(json.loads(line)["events"], [{"type": "delete", "key": "code", "expired": True}])
        log = Path(node.path + ".log")
        wait_for(lambda: re.search(r"downtime.keys_ended.* downtime_ms=7\d{6} keys=1\b", log.read_text()), "the line")

        node = restart(cluster, *[3 * HOUR_S] * 3)
        await_hours_left(node, [0, 2, 1, 1])
        dkvctl.run(cluster.nodes, "snapshot", "restore", "--yes", "--end-locks", backup)
        wait_for(lambda: hours_left(node)[:2] == [0, 2], "the age of the backup")
        equal(round(left_s(node, "granted") / HOUR_S), 1)


def etcd_count(node: EtcdNode, **fields: object) -> int:
    def attempt() -> list[int]:
        with contextlib.closing(http.client.HTTPConnection(node.etcd, timeout=PATIENCE_S)) as connection:
            connection.request("POST", "/v3/kv/range", json.dumps({"key": "Y29kZQ==", **fields}))
            response = connection.getresponse()
            return [int(json.load(response).get("count", 0))] if response.status == 200 else []
    return wait_for(attempt, "an answer to a range")[0]


def first_events(node: Node, query: str) -> list[object]:
    def attempt() -> list[bytes]:
        answer = node.ask("GET", "/watch?initial=1&" + query, lines=2)
        return answer.body.splitlines() if answer.status == 200 else []
    return list(json.loads(wait_for(attempt, "a watch")[1])["events"])


ASSERT_ABSENT = (
    lambda node: equal(first_events(node, "prefix=code"), []),
    lambda node: equal([lease for lease in node.ask_settled("GET", "/leases").json()["leases"]
                        if lease["ttl_ms"] == CODE_TTL_S * 1000], []),
    lambda node: equal(node.get("code"), None),
    lambda node: equal(node.ask_settled("GET", "/kv/?prefix=code").json()["items"], []),
    lambda node: equal(etcd_count(node), 0),
    lambda node: equal(node.ask_settled("POST", "/kv/code?touch=1").status, 404),
    lambda node: equal(node.ask_settled("PUT", "/kv/code?lease=keep", "other").status, 404),
    lambda node: equal(node.ask_settled("POST", "/txn", {
        "if": [{"key": "code", "exists": True}], "then": [{"delete": {"key": "used"}}]}).json()["succeeded"], False))


def assert_first_requests_miss_the_code(cluster: Cluster) -> None:
    """The requests wait for the election."""
    with ThreadPoolExecutor(len(cluster.nodes) * len(ASSERT_ABSENT)) as pool:
        requests = []
        for node in cluster.nodes:
            with unittest.mock.patch.dict(os.environ, shifted_clock(2 * HOUR_S)):
                node.start()
            wait_for(node.listens)
            requests += [pool.submit(check, node) for check in ASSERT_ABSENT]
        for request in requests:
            request.result()
    equal(cluster.leader().get("session"), b"cart")


def test_no_request_finds_an_expired_key_after_a_stop_a_restore_or_a_start_from_a_backup() -> None:
    with EtcdCluster(3, "lmdb", CONF) as cluster:
        fill(cluster.leader())
        backup = cluster.directory + "/backup"
        dkvctl.run(cluster.nodes, "snapshot", "save", backup)
        cluster.stop()
        assert_first_requests_miss_the_code(cluster)

        with ThreadPoolExecutor() as pool:
            restore = pool.submit(dkvctl.run, cluster.nodes, "snapshot", "restore", "--yes", "--end-locks", backup)
            while not restore.done():
                equal([node.get("code") for node in cluster.nodes], [None] * 3)
            restore.result()
        equal([node.get("code") for node in cluster.nodes], [None] * 3)

        cluster.stop()
        for node in cluster.nodes:
            shutil.rmtree(node.path)
        cluster.conf += f"[backup]\nrestore_from = {backup}\n"
        assert_first_requests_miss_the_code(cluster)


def test_a_range_of_etcd_waits_for_many_expired_keys() -> None:
    with EtcdCluster(1, "lmdb", CONF) as cluster:
        node = cluster.leader()
        for first in range(0, 10000, 125):
            puts = [{"put": {"key": f"code{first + i}", "value": "", "ttl": "1h"}} for i in range(125)]
            equal(node.ask_settled("POST", "/txn", {"then": puts}).status, 200)
        cluster.stop()
        with unittest.mock.patch.dict(os.environ, shifted_clock(2 * HOUR_S)):
            node.start()
        wait_for(node.listens)
        equal(etcd_count(node, range_end="AA==", count_only=True), 0)


def test_a_single_node_counts_a_freeze_and_believes_its_clock_at_a_start() -> None:
    with Cluster(1, "lmdb", CONF) as cluster:
        node = cluster.leader()
        fill(node)
        node.put("brief", "", "?ttl=1s")
        node.pause()
        time.sleep(1.5)
        node.resume()
        equal(node.get("brief"), None)
        equal(hours_left(restart(cluster, -HOUR_S)), [1, 5, 1, 1])
        equal(hours_left(restart(cluster, HOUR_S)), [0, 3, 1, 1])


def test_a_survivor_that_is_recovered_alone_counts_the_outage() -> None:
    with Cluster(3, "lmdb", CONF) as cluster:
        node = cluster.leader()
        fill(node)
        for each in cluster.nodes:
            each.kill()
        with unittest.mock.patch.dict(os.environ, shifted_clock(2 * HOUR_S)):
            code, report = lone_node.dkvd("--recover-alone", node.path)
            equal(code, 0, report)
            node.start()
        wait_for(node.listens)
        equal([round(left_s(node, key) / HOUR_S) for key in ("code", "session", "granted")], [0, 3, 1])


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
