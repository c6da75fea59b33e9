"""A key with a TTL counts a stop and the age of a backup, and one wrong clock ends no key.

A long stop of three nodes is a restart with all clocks ahead.
"""
# needs: plugin:lmdb cc
import json
import os
import time
import unittest.mock

import dkvctl
from clocks import HOUR_S, YEAR_S, shifted_clock
from nodes import Cluster, Node, Tap, equal, tests_of, wait_for

CONF = "[raft]\nelection_timeout = 1s\n"
HELD = "lock", "granted"


def restart(cluster: Cluster, *shifts_s: int) -> Node:
    for node in cluster.nodes:
        node.kill()
    for node, shift_s in zip(cluster.nodes, shifts_s):
        with unittest.mock.patch.dict(os.environ, shifted_clock(shift_s)):
            node.start()
    cluster.start()
    return cluster.leader()


def fill(node: Node) -> None:
    node.put("code", "482913", "?ttl=1h")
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

        node = restart(cluster, *[3 * HOUR_S] * 3)
        await_hours_left(node, [0, 2, 1, 1])
        dkvctl.run(cluster.nodes, "snapshot", "restore", "--yes", "--end-locks", backup)
        wait_for(lambda: hours_left(node)[:2] == [0, 2], "the age of the backup")
        equal(round(left_s(node, "granted") / HOUR_S), 1)


def test_a_single_node_counts_a_stop_but_does_not_believe_a_clock_that_was_set() -> None:
    with Cluster(1, "lmdb", CONF) as cluster:
        node = cluster.leader()
        fill(node)
        wait_for(lambda: os.path.exists(node.path + "/CLOCK"))
        before_s = left_s(node, "code") - left_s(node, "granted")
        node.kill()
        time.sleep(4)
        cluster.start()
        wait_for(lambda: left_s(node, "code") - left_s(node, "granted") < before_s - 2, "the counted stop")
        for shift_s in YEAR_S, 0, -2 * HOUR_S, 0:
            equal(hours_left(restart(cluster, shift_s)), [1, 5, 1, 1])


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
