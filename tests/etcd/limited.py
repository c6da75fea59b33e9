"""Clusters whose nodes each run in a cgroup of 256 MiB."""
import contextlib
import json
import os
import threading
import time
from typing import Any, Callable, Iterator

from cgroup import LIMIT, Cgroup
from client import Status
from etcd_cluster import EtcdCluster, EtcdNode
from memory_load import MIB, Load
from nodes import is_sanitized, note, wait_for
from raw import Connection

LOAD_S = float(os.environ.get("LOAD_SECONDS", 15))


class LimitedNode(EtcdNode):
    cgroup: Cgroup
    peak = (0, 0)

    def spawn(self, command: list[str], **options: Any) -> None:
        super().spawn(self.cgroup.command(*command), **options)

    def call(self, name: str, request: bytes) -> None:
        def succeeds() -> bool:
            with Connection(self.etcd) as connection:
                return connection.call(name, request).status() == Status(0, "")
        wait_for(succeeds, name)


class LimitedCluster(EtcdCluster):
    node_class = LimitedNode
    hosts = 99

    def measure(self, is_over: threading.Event) -> None:
        while not is_over.wait(0.02):
            for node in self.nodes:
                node.peak = max(node.peak, node.cgroup.usage(), key=sum)

    def check(self, what: str) -> None:
        note(what + ": " + ", ".join(f"{n.name} {n.peak[0] // MIB} + {n.peak[1] // MIB} MiB" for n in self.nodes))
        for node in self.nodes:
            assert not node.process or node.process.poll() is None, f"{node.name} was killed"
            assert sum(node.peak) < LIMIT, f"{node.name} exceeds the limit with its sockets"
            node.peak = (0, 0)

    def load(self, what: str, nodes: list[LimitedNode], at_end: Callable = lambda: None, **clients: int) -> None:
        with contextlib.ExitStack() as stack:
            loads = [stack.enter_context(Load(node, self.hosts)) for node in nodes]
            for load in loads:
                load.start(**clients)
            time.sleep(LOAD_S)
            wait_for(lambda: all(load.has_answers() or load.node.process.poll() for load in loads), "answers")
            at_end()
        self.check(what)
        for load in loads:
            note(json.dumps(load.results))


@contextlib.contextmanager
def limited(count: int, storage: str, conf: str = "", **options: bool) -> Iterator[LimitedCluster]:
    cluster, is_over = LimitedCluster(count, storage, conf, **options), threading.Event()
    with contextlib.ExitStack() as stack:
        for node in cluster.nodes:
            node.cgroup = stack.enter_context(Cgroup(node.name).made())
            node.cgroup.count_sockets()
        meter = threading.Thread(target=cluster.measure, args=(is_over,))
        meter.start()
        stack.callback(meter.join)
        stack.callback(is_over.set)
        yield stack.enter_context(cluster)


def why_not() -> str:
    try:
        with Cgroup("probe").made() as cgroup:
            cgroup.count_sockets()
            return "a sanitizer needs more memory" if is_sanitized() else ""
    except OSError as error:
        return f"no memory cgroup can be made: {error}"
