"""A storage that cannot scan joins a cluster that has used no transaction or lease."""
# needs: plugin:lmdb
# stages: full:gcc full:asan
import os
import time
from datetime import datetime, timezone
from pathlib import Path

from mixed_cluster import MixedCluster, log_of, must
from nodes import PATIENCE_S, Tap, equal, tests_of, wait_for

WITHOUT_SCAN = {"storage.plugin": "limited", 'storage "limited".wraps': "lmdb", 'storage "limited".scan': "no"}
COMPACTING = {"cluster.value_max": "16KiB", "wal.segment_size": "128KiB", "snapshot.log_size": "64KiB",
              "snapshot.keep_size": 0}
TXN = {"then": [{"put": {"key": "txn", "value": "v"}}]}


def two_nodes(settings=()):
    return MixedCluster(2, {"cluster.auto_join": "yes", **dict(settings)}, {"n3": WITHOUT_SCAN}, tokens=True)


def assert_refuses_transactions(node):
    for path, body in ("/txn", TXN), ("/leases", {"ttl": "1h"}):
        equal(node.ask_settled("POST", path, body).status, 501)


def assert_writes_have_times(node):
    node.put("timed", "old")
    time.sleep(0.3)
    between = datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"
    time.sleep(0.3)
    node.put("timed", "new")
    revision = must(node, "GET", "/revision?time=" + between).json()["revision"]
    equal(must(node, "GET", f"/kv/timed?revision={revision}").body, b"old")


def test_it_joins_by_the_log_and_keeps_transactions_off_until_it_leaves():
    with two_nodes() as cluster:
        first = cluster.nodes[0]
        first.put("compressed", "v" * 10000)
        joiner = cluster.start_joining()
        cluster.start()
        equal(joiner.get("compressed"), b"v" * 10000)
        for leader in joiner, first:
            wait_for(lambda: first.ask("POST", "/cluster/leader", {"name": leader.name}).status == 200)
            assert_writes_have_times(first)
            assert_refuses_transactions(first)
        cluster.absent.add("n3")
        cluster.restart()
        assert_refuses_transactions(first)
        cluster.absent.clear()
        cluster.start()
        cluster.await_agreement()
        joiner.stop()
        must(first, "DELETE", "/cluster/members/n3")
        must(first, "POST", "/txn", TXN)


def test_it_joins_by_a_snapshot():
    with two_nodes(COMPACTING) as cluster:
        for i in range(60):
            cluster.nodes[0].put(f"key{i}", os.urandom(15000))
        joiner = cluster.start_joining()
        cluster.start()
        cluster.await_agreement()
        assert "event=snapshot." in log_of(joiner)


def test_one_with_keys_too_short_for_leases_joins_and_restarts():
    with two_nodes({"cluster.key_max": "500B"}) as cluster:
        cluster.own["n3"] = {**WITHOUT_SCAN, 'storage "limited".scan': "yes", 'storage "limited".key_max': "505B"}
        cluster.nodes[0].put("k" * 500, "old")
        joiner = cluster.start_joining()
        cluster.start()
        equal(joiner.get("k" * 500), b"old")
        joiner.stop()
        cluster.start()
        joiner.put("k" * 500, "new")
        assert_refuses_transactions(joiner)


def test_one_that_exits_before_it_votes_stops_no_transaction():
    with two_nodes(COMPACTING) as cluster:
        first, mood = cluster.nodes[0], Path(cluster.directory, "mood")
        mood.write_text("paused")
        cluster.own["n3"] = {**WITHOUT_SCAN, 'storage "limited".wraps': "moody", 'storage "moody".wraps': "lmdb",
                             'storage "moody".mood': mood}
        for i in range(60):
            first.put(f"key{i}", os.urandom(15000))
        joiner = cluster.start_joining()
        wait_for(lambda: "the restore is paused" in log_of(joiner))
        assert_refuses_transactions(first)
        joiner.kill()
        wait_for(lambda: first.ask("POST", "/txn", TXN).status == 200, "a transaction")


def test_it_is_refused_after_a_transaction():
    with two_nodes() as cluster:
        must(cluster.nodes[0], "POST", "/txn", TXN)
        cluster.restart()
        joiner = cluster.start_joining()
        wait_for(lambda: "backend that can hold leases" in log_of(joiner), "the refusal")
        joiner.process.terminate()
        joiner.process.wait(PATIENCE_S)
        must(cluster.nodes[0], "POST", "/txn", TXN)


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
