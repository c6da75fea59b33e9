"""In a cgroup of 256 MiB, a node slows or refuses its clients, and is not killed.

The test makes cgroups below its own, and removes them. With cgroup v2 they are beside its own.
"""
# needs: module:grpc module:etcd3 module:hpack plugin:lmdb plugin:tls
# stages: full:gcc
import contextlib
import itertools
import os
import random
import re
import resource
import signal
import subprocess
from pathlib import Path

from cgroup import LIMIT
from client import prefix
from leaks import Client
from limited import LimitedNode, limited, why_not
from memory_load import KEYS, LARGEST_TXN, MIB, VALUE
from messages import pb
from nodes import Tap, wait_for
from raw import Connection, framed
from small_client import small_client

WRITERS = {"rest_put": 60, "grpc_put": 60, "grpc_txn": 6, "gateway_put": 30}
READERS = {"rest_list": 100, "rest_get": 60, "rest_txn": 20, "grpc_list": 60, "grpc_get": 10, "gateway_list": 20}
WATCHERS = {"rest_watch": 140, "grpc_watch": 150, "gateway_watch": 40}
WORKERS = "[threads]\nworkers = 4\napply = on\n"
COMPARES = [{"key": b"big/%d" % key, "target": "VALUE", "result": "NOT_EQUAL", "value": b"x"} for key in range(3)]
REPLAYS = [{"key": b"big/", "range_end": b"big0%d" % number, "start_revision": 1} for number in range(5000)]
FLOODS = {"old_gets": ("Range", [framed(pb.RangeRequest(key=b"big/0", revision=15))] * 2500),
          "lists": ("Range", [framed(pb.RangeRequest(**prefix(b"big/"), limit=2))] * 2500),
          "compares": ("Txn", [framed(pb.TxnRequest(compare=COMPARES))] * 2500),
          "replays": ("Watch", [b"".join(framed(pb.WatchRequest(create_request=each)) for each in REPLAYS)])}


def fill(node: LimitedNode) -> None:
    for number in range(KEYS):
        node.put(f"big/{number}", VALUE)


def check_largest_requests(node: LimitedNode) -> None:
    node.call("Txn", LARGEST_TXN)
    wait_for(lambda: node.ask("PUT", "/kv/largest", VALUE).status in (201, 204), "a put of the largest value")
    wait_for(lambda: node.get("largest") == VALUE, "the largest value")


def test_the_limit_is_shown_and_outlasts_a_reload() -> None:
    with limited(1, "lmdb") as cluster:
        node = cluster.nodes[0]
        for namespace in [[]] + [["unshare", "--cgroup"]] * (os.getuid() == 0):
            command = [*namespace, os.environ["TEST_DKVD"], "--config", node.path + ".conf", "--dump-config"]
            dump = subprocess.check_output(node.cgroup.command(*command), text=True)
            assert re.search(r"overlay_max = \w+ +# default: from the memory limit of 256MiB", dump), dump
        node.cgroup.set_limit(4 * LIMIT)
        node.process.send_signal(signal.SIGHUP)
        log = Path(node.path + ".log")
        line = wait_for(lambda: re.search(r".*conf\.reloaded.*\n", log.read_text()))[0]
        assert "applied=-" in line and "needs_restart" not in line, line
        assert b"overlay_max = 16MiB" in node.ask("GET", "/config").body
        assert re.search(rf"node\.memory_limit.*{LIMIT}", log.read_text())
        assert b"\ndkv_memory_limit_bytes %d\n" % LIMIT in node.ask("GET", "/metrics").body


def test_alone(storage: str, conf: str = "") -> None:
    with limited(1, storage, conf) as cluster:
        node = cluster.nodes[0]
        fill(node)
        cluster.load("writers", [node], **WRITERS)
        cluster.load("readers", [node], **READERS)
        cluster.load("all", [node], **WATCHERS, **WRITERS, **READERS)
        cluster.load("deletes", [node], **WATCHERS, rest_delete=60, **WRITERS)
        cluster.load("a crowd", [node], rest_put=450, gateway_put=450)
        check_largest_requests(node)
        cluster.check("the largest requests")


def test_beside_quiet_connections(conf: str, hosts: int) -> None:
    """Another client must be served beside one that floods, but not beside many."""
    # On a busy machine, a handshake waits behind those of the load for longer than the default.
    conf += "[http]\nheader_timeout = 2m\n"
    with limited(1, "lmdb", conf, tls=True) as cluster, Client(cluster.nodes[0], "127.0.0.1", "") as quiet:
        cluster.hosts = hosts
        fill(quiet.node)
        quiet.open_quiet()
        cluster.check("quiet connections")
        with small_client(quiet.node) if hosts == 1 else contextlib.nullcontext(lambda: None) as await_round:
            cluster.load("all", cluster.nodes, await_round, **WATCHERS, **WRITERS, **READERS)
            cluster.load("deletes", cluster.nodes, await_round, **WATCHERS, rest_delete=60, **WRITERS)


def test_one_client_asks_thousands_of_times(name: str, requests: list[bytes]) -> None:
    with limited(1, "lmdb", tls=True) as cluster, Client(cluster.nodes[0], "127.0.0.100", "") as leaker:
        for number in range(340):
            leaker.node.put(*((f"big/{number % 20}", VALUE[:MIB]) if number < 40 else ("other", b"")))
        with small_client(leaker.node) as await_round:
            connection = leaker.grpc(window=0)
            for request in requests:
                leaker.open(connection, name, request, end=name != "Watch")
            connection.ping()
            for _ in range(10):
                await_round()
        cluster.check(name)


def test_a_long_event_does_not_wait_for_the_memory_of_data() -> None:
    with limited(1, "memory") as cluster, Connection(cluster.nodes[0].etcd) as connection:
        node = cluster.nodes[0]
        for number in itertools.takewhile(lambda _: node.cgroup.usage()[0] < LIMIT - 30 * MIB, itertools.count()):
            node.put(f"{number // 5}/{number}", VALUE)
        request = pb.WatchRequest(create_request={**prefix(b"0/"), "prev_kv": True})
        watch = connection.open("Watch", framed(request), end=False)
        connection.read_until(watch.messages)
        # The node keeps the limit of its start, and the kernel cannot kill it at the edge.
        node.cgroup.set_limit(2 * LIMIT)
        node.ask("DELETE", "/kv/?prefix=0/")
        connection.read_until(lambda: len(watch.messages()) == 2)
        assert [event.prev_kv.value == VALUE for event in watch.messages()[1].events] == [True] * 5


def test_small_keys_all_over_a_large_tree() -> None:
    """The values are random, so that they stay large. A rewrite leaves full pages, which each new key splits."""
    generator = random.Random(1)

    def put_all(numbers: list[int], size: int, batch: int, suffix: bytes = b"") -> None:
        for start in range(0, len(numbers), batch):
            puts = [{"request_put": {"key": b"%08d" % n + suffix, "value": generator.randbytes(size)}}
                    for n in numbers[start:start + batch]]
            node.call("Txn", framed(pb.TxnRequest(success=puts)))

    with limited(1, "lmdb", "[cluster]\nmax_txn_ops = 10000\n[snapshot]\nlog_size = 4GiB\n") as cluster:
        node = cluster.nodes[0]
        put_all(list(range(180_000)), 1280, 4000)
        put_all(generator.sample(range(180_000), 60_000), 1, 4000, b"/a")
        cluster.check("scattered writes")
        node.call("Defragment", framed(pb.DefragmentRequest()))
        put_all(generator.sample(range(180_000), 60_000), 100, 10_000, b"/b")
        cluster.check("the largest transactions into full pages")


def test_a_long_log_is_replayed() -> None:
    with limited(1, "lmdb", "[snapshot]\nlog_size = 4GiB\n") as cluster:
        node = cluster.nodes[0]
        fill(node)
        fill(node)
        node.kill()
        os.rename(node.path + "/store", node.path + ".store")
        cluster.start()
        wait_for(lambda: node.get("big/99") == VALUE, "the last value")
        cluster.check("a replay")


def test_leader_and_followers() -> None:
    with limited(3, "lmdb") as cluster:
        late = cluster.follower()
        check_largest_requests(cluster.leader())
        late.kill()
        fill(cluster.leader())
        cluster.load("writers on two nodes", [cluster.leader(), cluster.follower()], **WRITERS)
        leader = cluster.leader()
        late.start()
        cluster.load(f"{leader.name} leads, and {late.name} catches up", [leader, late],
                     **WATCHERS, **WRITERS, **READERS)
        check_largest_requests(late)
        cluster.load(f"{late.name} follows", [late], **WATCHERS, **WRITERS, **READERS)
        for node in cluster.nodes:
            check_largest_requests(node)
        cluster.check("the largest requests")


tap = Tap()
if reason := why_not():
    tap.skip("a memory limit", reason)
    tap.finish()
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
tap.run(test_the_limit_is_shown_and_outlasts_a_reload)
tap.run(test_alone, "lmdb", name="alone_on_lmdb")
tap.run(test_alone, "lmdb", WORKERS, name="alone_with_workers")
for who, hosts in ("one_client", 1), ("many_clients", 99):
    tap.run(test_beside_quiet_connections, "", hosts, name=f"quiet_connections_and_{who}_without_workers")
    tap.run(test_beside_quiet_connections, WORKERS, hosts, name=f"quiet_connections_and_{who}_with_workers")
if all(Path(os.environ["DKV_PLUGIN_PATH"], name).exists() for name in ("rocksdb.so", "cache.so")):
    tap.run(test_alone, "cache", '[storage "cache"]\nwraps = rocksdb\n', name="alone_on_cached_rocksdb")
for flood, call in FLOODS.items():
    tap.run(test_one_client_asks_thousands_of_times, *call, name="thousands_of_" + flood)
tap.run(test_a_long_event_does_not_wait_for_the_memory_of_data)
tap.run(test_small_keys_all_over_a_large_tree)
tap.run(test_a_long_log_is_replayed)
tap.run(test_leader_and_followers)
tap.finish()
