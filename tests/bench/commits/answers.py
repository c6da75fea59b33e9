"""Prints the CPU time that one node spends on a large answer, without a memory limit and with some.

With --against, a second table compares each figure with that of an installed build.
"""
# needs: module:grpc module:etcd3 module:hpack plugin:lmdb
import argparse
import collections
import concurrent.futures
import contextlib
import dataclasses
import http.client
import random
import re
from functools import partial
from pathlib import Path
from typing import Callable, Iterator, Optional

import values
from cgroup import Cgroup
from client import Status, prefix
from comparison import Comparison, Row, Series, table
from installed import InstalledNode, running
from messages import pb
from nodes import PATIENCE_S, equal
from raw import Connection, framed

OK = Status(0, "")
VALUE_BYTES, KEYS = 1_000_000, 400
LIST_BYTES = KEYS * values.LARGE_BYTES
NO_LIMIT = 0


def read_rest(path: str, node: InstalledNode, count: int) -> Iterator[int]:
    def read_pages(query: str) -> int:
        """A page ends after a mebibyte of values."""
        connection.request("GET", path + query)
        response = connection.getresponse()
        equal(response.status, 200)
        body = response.read()
        cursor = re.search(rb'"next":"([^"]*)"}$', body[-100:])
        return len(body) + (read_pages("&after=" + cursor[1].decode()) if cursor else 0)

    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=PATIENCE_S)) as connection:
        for _ in range(count):
            yield read_pages("")


def read_grpc(keys: dict[str, bytes], node: InstalledNode, count: int) -> Iterator[int]:
    with Connection(node.etcd) as connection:
        for _ in range(count):
            stream = connection.call("Range", framed(pb.RangeRequest(**keys)))
            equal(stream.status(), OK)
            connection.grant(0, len(stream.data))
            yield len(stream.data)
            stream.data.clear()


@dataclasses.dataclass
class Workload:
    """`read` makes so many requests on one connection, and yields the length of each answer."""
    name: str
    read: Callable[[InstalledNode, int], Iterator[int]]
    least_bytes: int

    def run(self, node: InstalledNode, clients: int, count: int) -> None:
        with concurrent.futures.ThreadPoolExecutor(clients) as pool:
            shortest = min(pool.map(lambda _: min(self.read(node, count)), range(clients)))
        assert shortest >= self.least_bytes, f"{self.name}: an answer has only {shortest} bytes"


WORKLOADS = [
    Workload("REST get of 1 MB", partial(read_rest, "/kv/one"), VALUE_BYTES),
    Workload("gRPC get of 1 MB", partial(read_grpc, {"key": b"one"}), VALUE_BYTES),
    Workload("REST list of 2 MB, JSON", partial(read_rest, "/kv/?prefix=json/"), LIST_BYTES),
    Workload("REST list of 2 MB, random", partial(read_rest, "/kv/?prefix=random/"), LIST_BYTES),
    Workload("gRPC list of 2 MB, JSON", partial(read_grpc, prefix(b"json/")), LIST_BYTES),
    Workload("gRPC list of 2 MB, random", partial(read_grpc, prefix(b"random/")), LIST_BYTES),
]


def fill(node: InstalledNode) -> None:
    node.put("one", random.Random(1).randbytes(VALUE_BYTES))
    puts = [{"request_put": {"key": b"%s/%d" % (folder, key), "value": make(key, 0)}}
            for folder, make in ((b"json", values.similar), (b"random", values.incompressible)) for key in range(KEYS)]
    with Connection(node.etcd) as connection:
        for first in range(0, len(puts), 100):
            equal(connection.call("Txn", framed(pb.TxnRequest(success=puts[first:first + 100]))).status(), OK)


@contextlib.contextmanager
def filled_node(build: Optional[str], limit_mib: int, name: str) -> Iterator[InstalledNode]:
    with contextlib.ExitStack() as stack:
        cgroup = None
        if limit_mib != NO_LIMIT:
            cgroup = stack.enter_context(Cgroup(name).made())
            cgroup.set_limit(limit_mib << 20)
        node = stack.enter_context(running(build, 1, "lmdb", cgroup)).nodes[0]
        fill(node)
        yield node


def cpu_us_per_answer(workload: Workload, node: InstalledNode, options: argparse.Namespace) -> float:
    count = max(options.requests // options.clients, 1)
    workload.run(node, options.clients, 2)
    before = node.cpu_us()
    workload.run(node, options.clients, count)
    return (node.cpu_us() - before) / (count * options.clients)


def measure(builds: list[Optional[str]], limits: list[int], options: argparse.Namespace) -> dict[tuple, Series]:
    """All nodes take each workload back to back, so that they meet the machine in the same state."""
    series = collections.defaultdict(Series)
    with contextlib.ExitStack() as stack:
        nodes = collections.deque()
        for build in builds:
            for limit in limits:
                nodes.append((build, limit, stack.enter_context(filled_node(build, limit, str(len(nodes))))))
        for _ in range(options.rounds):
            nodes.rotate()
            for workload in WORKLOADS:
                for build, limit, node in nodes:
                    series[build, limit, workload.name].figures.append(cpu_us_per_answer(workload, node, options))
    return series


def row_of(workload: Workload, limit_mib: int) -> Row:
    return Row(f"{workload.name}, {f'{limit_mib} MiB' if limit_mib != NO_LIMIT else 'no limit'}, µs")


def main() -> None:
    parser = argparse.ArgumentParser("tests/python.sh tests/bench/commits/answers.py", description=__doc__)
    parser.add_argument("--against", metavar="PREFIX", help="an installed build to compare with")
    parser.add_argument("--limits", metavar="MIB", type=int, nargs="*", default=[256, 512], help="default: 256 512")
    for name, default in ("rounds", 11), ("requests", 24), ("clients", 1):
        parser.add_argument("--" + name, type=int, default=default, help="default: %(default)s")
    options = parser.parse_args()
    builds = {None: "this tree", **({options.against: Path(options.against).name} if options.against else {})}
    limits = [NO_LIMIT, *options.limits]
    series = measure(list(builds), limits, options)
    for build, name in builds.items() if options.limits else ():
        print(table(name, "without a limit", (
            Comparison(row_of(each, limit), series[build, limit, each.name], series[build, NO_LIMIT, each.name])
            for limit in options.limits for each in WORKLOADS)), end="\n\n")
    if options.against:
        print(table(*builds.values(), (
            Comparison(row_of(each, limit), *(series[build, limit, each.name] for build in builds))
            for limit in limits for each in WORKLOADS)))


main()
