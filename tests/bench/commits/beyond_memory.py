"""Compares two installed builds on a store that is four times as large as the memory limit, on a slow disk.

Three nodes are filled once. In each round, each build starts on that data with an empty page cache. After the
scrub, the nodes get a shared limit on reads a second, and a few keys are overwritten while each row is timed.
"""
# needs: module:grpc module:etcd3 plugin:lmdb
import argparse
import base64
import collections
import concurrent.futures
import contextlib
import http.client
import json
import os
import random
import sys
import threading
import time
from pathlib import Path
from typing import Any, Callable, Iterator

import values
from cgroup import LIMIT, Cgroup
from comparison import Comparison, Row, Series, table
from disk_bytes import write
from installed import InstalledCluster, InstalledNode, running
from limited_disk import IoCgroup
from nodes import PATIENCE_S, equal

BATCH, GETS, CALLERS, LISTED_SHARE = 100, 20000, 8, 4
PUT_PAUSE_S, UNLIMITED_IOPS = 0.05, 10**8


class LimitedNode(InstalledNode):
    cgroups: tuple = ()

    def spawn(self, command: list[str], **options: Any) -> None:
        for cgroup in self.cgroups:
            command = cgroup.command(*command)
        super().spawn(command, **options)


def name_of(key: int) -> str:
    return f"objects/{key % LISTED_SHARE}/{key:08}"


def fill(node: InstalledNode, keys: int) -> None:
    """The order is random, because sorted keys would leave a tidier tree than users have."""
    order = random.Random(1).sample(range(keys), keys)
    for first in range(0, keys, BATCH):
        puts = [{"put": {"key": name_of(key), "value_b64": base64.b64encode(values.incompressible(key, 0)).decode()}}
                for key in order[first:first + BATCH]]
        write(node, [json.dumps({"then": puts})])


@contextlib.contextmanager
def response_to(connection: http.client.HTTPConnection, path: str) -> Iterator[http.client.HTTPResponse]:
    connection.request("GET", path)
    with connection.getresponse() as response:
        equal(response.status, 200, path)
        yield response


def connect(node: InstalledNode) -> contextlib.closing:
    return contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=PATIENCE_S))


def get_random_keys(node: InstalledNode, keys: int) -> None:
    def call(caller: int) -> None:
        with connect(node) as connection:
            for key in random.Random(caller).choices(range(keys), k=GETS // CALLERS):
                with response_to(connection, "/kv/" + name_of(key)) as response:
                    equal(response.read(), values.incompressible(key, 0))

    with concurrent.futures.ThreadPoolExecutor(CALLERS) as pool:
        list(pool.map(call, range(CALLERS)))


def list_a_prefix(node: InstalledNode, keys: int) -> None:
    count, page = 0, {"next": ""}
    with connect(node) as connection:
        while page.get("next") is not None:
            after = page["next"] and "&after=" + page["next"]
            with response_to(connection, "/kv/?prefix=objects/0/" + after) as response:
                page = json.load(response)
            count += sum("value_b64" in item for item in page["items"])
    equal(count, len(range(0, keys, LISTED_SHARE)))


def read_a_backup(node: InstalledNode, keys: int) -> None:
    with connect(node) as connection, response_to(connection, "/snapshot") as response:
        assert sum(map(len, iter(lambda: response.read(1 << 20), b""))) > keys * values.LARGE_BYTES


WORKLOADS: dict[str, Callable[[InstalledNode, int], None]] = {
    f"{GETS:,} gets, s": get_random_keys,
    "listing a quarter of the keys, s": list_a_prefix,
    "a backup, s": read_a_backup,
}


@contextlib.contextmanager
def overwriting(node: InstalledNode, keys: int) -> Iterator[None]:
    """The values stay the same, so that the reads can check them."""
    def put() -> None:
        choices = random.Random()
        while not is_over.wait(PUT_PAUSE_S):
            key = choices.randrange(keys)
            equal(node.ask("PUT", "/kv/" + name_of(key), values.incompressible(key, 0)).status, 204)

    is_over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(put)
        try:
            yield
        finally:
            is_over.set()
        writer.result()


def scrub_results(cluster: InstalledCluster) -> set[str]:
    return {node.ask("GET", "/node").json()["storage_check"]["result"] for node in cluster.nodes}


def restart_cold(cluster: InstalledCluster, build: str) -> None:
    for node in cluster.nodes:
        node.stop()
    for path in filter(Path.is_file, Path(cluster.directory).rglob("*")):
        with path.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    cluster.start_installed(build)
    while (results := scrub_results(cluster)) != {"ok"}:
        assert "failed" not in results, "a scrub has failed"
        time.sleep(1)


def terms(cluster: InstalledCluster) -> set[int]:
    return {node.ask("GET", "/node").json()["term"] for node in cluster.nodes}


def measure(options: argparse.Namespace) -> dict[tuple[str, str], Series]:
    series: dict[tuple[str, str], Series] = collections.defaultdict(Series)
    builds = collections.deque(options.builds)
    InstalledCluster.node_class = LimitedNode
    with contextlib.ExitStack() as stack:
        disk = stack.enter_context(IoCgroup().made())
        memories = [stack.enter_context(Cgroup(str(number)).made()) for number in range(3)]
        cluster = stack.enter_context(running(builds[1], 3, "lmdb"))
        fill(cluster.leader(), options.keys)
        for node, memory in zip(cluster.nodes, memories):
            node.cgroups = disk, memory
        for _ in range(options.rounds):
            builds.rotate()
            for build in builds:
                disk.limit_reads(UNLIMITED_IOPS)
                restart_cold(cluster, build)
                disk.limit_reads(options.iops)
                leader, before = cluster.leader(), terms(cluster)
                for name, workload in WORKLOADS.items():
                    with overwriting(leader, options.keys):
                        began = time.monotonic()
                        workload(leader, options.keys)
                        series[build, name].figures.append(time.monotonic() - began)
                    print(f"{build}: {name}: {series[build, name].figures[-1]:.1f}", file=sys.stderr)
                equal(terms(cluster), before, f"an election on {build}")
    return series


def main() -> None:
    parser = argparse.ArgumentParser("tests/python.sh tests/bench/commits/beyond_memory.py", description=__doc__)
    parser.add_argument("builds", metavar="PREFIX", nargs=2, help="the newer build, and the older one")
    for name, default in ("rounds", 3), ("keys", 4 * LIMIT // values.LARGE_BYTES + 1), ("iops", 4000):
        parser.add_argument("--" + name, type=int, default=default, help="default: %(default)s")
    options = parser.parse_args()
    series = measure(options)
    print(table(*(Path(build).name for build in options.builds), (
        Comparison(Row(name), *(series[build, name] for build in options.builds)) for name in WORKLOADS)))
    print("No election occurred.")


main()
