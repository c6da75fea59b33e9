"""Mirrors of many keys on every backend, and the memory that they take."""
# needs: module:grpc module:etcd3 module:hpack plugin:lmdb redis-server
# stages: full:gcc full:asan
import concurrent.futures
import contextlib
import os
import random
import re
import subprocess
import threading
import time

from limited import limited, why_not
from mirrors import Mirror, fill, listed, revision_of
from nodes import WORK, Cluster, Tap, equal, note, wait_for


@contextlib.contextmanager
def changing(node, count):
    def write():
        choices = random.Random(1)
        while not is_over.wait(0.002):
            keys = [f"m/{i:06}" for i in choices.sample(range(count + count // 10), 20)]
            operations = [{"delete": {"key": key}} for key in keys[:5]]
            operations += [{"put": {"key": key, "value": str(choices.random())}} for key in keys[5:]]
            equal(node.ask_settled("POST", "/txn", {"then": operations}).status, 200)

    is_over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            is_over.set()
        writer.result()


def check_mirror(storage, count, conf="", nodes=1):
    with Cluster(nodes, storage, conf) as cluster:
        node = cluster.follower() if nodes > 1 else cluster.leader()
        fill(node, "m/", count, "v" * 20)
        equal(Mirror(node, "key=m/000007").sync(), {"m/000007": "v" * 20})
        with changing(cluster.leader(), count):
            started = time.monotonic()
            mirror = Mirror(node, "prefix=m/")
            mirror.sync()
            note(f"{len(mirror.keys)} keys in {time.monotonic() - started:.1f} s")
            wait_for(lambda: revision_of(node) > mirror.since + 1)
        equal(mirror.keys, listed(node, "m/", mirror.since))
        before = dict(mirror.keys)
        mirror.catch_up("m/")
        assert before.items() - mirror.keys.items(), "no key has changed meanwhile"


def check_redis():
    socket = WORK + "/redis.sock"
    with subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", socket, "--save", "", "--dir", WORK],
                          stdout=subprocess.DEVNULL) as server:
        try:
            wait_for(lambda: os.path.exists(socket))
            check_mirror("redis", 20_000, f'[storage "redis"]\nserver = {socket}')
        finally:
            server.terminate()


def test_readers_that_stop_take_bounded_memory():
    def heap_mib():
        with open(f"/proc/{node.process.pid}/status") as status:
            return int(re.search(r"RssAnon:\s*(\d+)", status.read())[1]) >> 10

    # Without a memory limit, malloc keeps the holes that large answers leave, and these can exceed the bound.
    is_limited = not why_not()
    conf = "[http]\nmax_bytes_in_flight = 2MiB\nwrite_timeout = 5m"
    with (limited if is_limited else Cluster)(1, "trie", conf) as cluster:
        node = cluster.nodes[0]
        fill(node, "m/", 300, "v" * 100_000)
        before = heap_mib()
        mirrors = [Mirror(node, "prefix=m/") for _ in range(40)]
        waiting = Mirror(node, "prefix=m/")
        waiting.until(lambda line: line == {"revision": 0, "events": []})
        note(f"41 mirrors of 30 MB take {heap_mib() - before} MiB")
        assert not is_limited or heap_mib() - before < 25
        for mirror in mirrors:
            mirror.response.close()
        waiting.catch_up("m/")
        # A node that stalls ends its watches, but one that is short of memory must not.
        assert set(waiting.interruptions) <= {"storage_away", "behind", "no_leader"}, waiting.interruptions
        equal(waiting.resets, ["initial"] * (1 + len(waiting.interruptions)))


def main():
    tap = Tap()
    tap.run(check_mirror, "lmdb", 200_000, name="200,000 changing keys")
    tap.run(check_mirror, "lmdb", 20_000, "[history]\nmax_size = 64KiB\n[threads]\nworkers = 2\napply = on", 3,
            name="on a follower with threads and a small history window")
    for storage in "memory", "trie", "rocksdb", "redis":
        if not os.path.exists(f"{os.environ['DKV_PLUGIN_PATH']}/{storage}.so"):
            tap.skip(storage, "the plugin is not built")
        elif storage != "redis":
            tap.run(check_mirror, storage, 20_000, name=storage)
        else:
            tap.run(check_redis, name=storage)
    tap.run(test_readers_that_stop_take_bounded_memory)
    tap.finish()


main()
