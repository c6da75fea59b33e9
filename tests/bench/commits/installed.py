"""New nodes of an installed build on loopback, with its default settings."""
import contextlib
import re
import shutil
from pathlib import Path
from typing import Any, Iterator, Optional

from cgroup import Cgroup
from etcd_cluster import EtcdCluster, EtcdNode
from nodes import wait_for


class InstalledNode(EtcdNode):
    def spawn(self, command: list[str], **options: Any) -> None:
        super().spawn(self.cluster.cgroup.command(*command) if self.cluster.cgroup else command, **options)

    def check_running(self) -> None:
        assert self.process.poll() is None, self.process.fault()

    def is_ready(self) -> bool:
        self.check_running()
        return super().is_ready()

    def memory_mib(self, field: str) -> float:
        self.check_running()
        return int(re.search(field + r":\s*(\d+)", Path(f"/proc/{self.process.pid}/status").read_text())[1]) / 1024


class InstalledCluster(EtcdCluster):
    node_class = InstalledNode
    cgroup: Optional[Cgroup] = None

    def configuration(self, node: InstalledNode) -> str:
        return re.sub(r"(segment_size|election_timeout) = .*\n", "", super().configuration(node))

    def memory_mib(self, field: str) -> float:
        return max(node.memory_mib(field) for node in self.nodes)


@contextlib.contextmanager
def running(prefix: str, count: int, storage: str, cgroup: Optional[Cgroup] = None) -> Iterator[InstalledCluster]:
    cluster = InstalledCluster(count, storage)
    cluster.cgroup = cgroup
    try:
        for node in cluster.nodes:
            node.start(release=prefix)
        wait_for(lambda: all(node.is_ready() for node in cluster.nodes), "ready nodes")
        yield cluster
    finally:
        for node in cluster.nodes:
            node.kill()
        shutil.rmtree(cluster.directory)
