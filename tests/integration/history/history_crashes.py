"""The history outlasts a crash of all nodes on every backend."""
# needs: redis-server plugin:redis plugin:lmdb plugin:rocksdb
# ThreadSanitizer does not see the atomics of RocksDB, which was built without it.
# stages: full:gcc asan
import os

from mixed_cluster import log_of, redis
from nodes import WORK, Cluster, Tap, equal, wait_for

SOCKET = WORK + "/redis.socket"
CONF = "[history]\nundo = 1h\n[snapshot]\nlog_size = 1MiB\nkeep_size = 1MiB\n"


def crash_after_writes(cluster, values):
    node = cluster.nodes[0]
    for _ in range(10):
        value = b"%d" % len(values)
        node.put("key", value)
        values[node.ask_settled("GET", "/revision").json()["revision"]] = value
    for node in cluster.nodes:
        equal(node.get("key"), value)
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    for node in cluster.nodes:
        equal({at: node.ask_settled("GET", f"/kv/key?revision={at}").body for at in values}, values)


def has_snapshot(node):
    return any(name.endswith(".snap") for name in os.listdir(node.path + "/snap"))


def test_crashes(storage, count):
    conf = f'[storage "redis"]\nserver = {SOCKET}\n' if storage == "redis" else ""
    with Cluster(count, storage, CONF + conf) as cluster:
        node, values = cluster.nodes[0], {}
        crash_after_writes(cluster, values)
        for i in range(6):
            node.put(f"large/{i}", os.urandom(300_000))
        if storage in ("redis", "memory"):
            wait_for(lambda: has_snapshot(node), "a snapshot")
        crash_after_writes(cluster, values)
        node.stop()
        replays = log_of(node).count("history.replaying")
        cluster.start()
        assert log_of(node).count("history.replaying") <= replays, "a clean stop needs no replay"


def test_a_change_of_backend_after_a_crash_on_redis():
    for large_values in 0, 6:
        with Cluster(1, "redis", CONF + f'[storage "redis"]\nserver = {SOCKET}\n') as cluster:
            node = cluster.nodes[0]
            for i in range(large_values):
                node.put(f"large/{i}", os.urandom(300_000))
            wait_for(lambda: not large_values or has_snapshot(node), "a snapshot")
            cluster.storage = "lmdb"
            crash_after_writes(cluster, {})


tap = Tap()
with redis(SOCKET):
    tap.run(test_a_change_of_backend_after_a_crash_on_redis)
    for backend, members in ("redis", 1), ("redis", 3), ("memory", 1), ("lmdb", 1), ("rocksdb", 1):
        tap.run(test_crashes, backend, members, name=f"{members} on {backend}")
tap.finish()
