"""New nodes of an installed build on loopback, with its default settings."""
import contextlib
import re
import shutil
from pathlib import Path
from typing import Any, Iterator, Optional, Protocol

from etcd_cluster import EtcdCluster, EtcdNode
from nodes import wait_for


class Cgroup(Protocol):
    def command(self, *words: str) -> list[str]:
        """Returns a command that runs these words in the cgroup."""


class InstalledNode(EtcdNode):
    def spawn(self, command: list[str], **options: Any) -> None:
        super().spawn(self.cluster.cgroup.command(*command) if self.cluster.cgroup else command, **options)

    def check_running(self) -> None:
        assert self.process.poll() is None, self.process.fault()

    def is_ready(self) -> bool:
        self.check_running()
        return super().is_ready()

    def cpu_us(self) -> float:
        threads = Path(f"/proc/{self.process.pid}/task").iterdir()
        return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) / 1000

    def memory_mib(self, field: str) -> float:
        self.check_running()
        return int(re.search(field + r":\s*(\d+)", Path(f"/proc/{self.process.pid}/status").read_text())[1]) / 1024


class InstalledCluster(EtcdCluster):
    node_class = InstalledNode
    cgroup: Optional[Cgroup] = None

    def configuration(self, node: InstalledNode) -> str:
        return re.sub(r"(segment_size|election_timeout) = .*\n", "", super().configuration(node))

    def start_installed(self, prefix: str) -> None:
        for node in self.nodes:
            node.start(release=prefix)
        wait_for(lambda: all(node.is_ready() for node in self.nodes), "ready nodes")

    def memory_mib(self, field: str) -> float:
        return max(node.memory_mib(field) for node in self.nodes)


@contextlib.contextmanager
def running(prefix: str, count: int, storage: str, cgroup: Optional[Cgroup] = None,
            conf: str = "") -> Iterator[InstalledCluster]:
    cluster = InstalledCluster(count, storage, conf)
    cluster.cgroup = cgroup
    try:
        cluster.start_installed(prefix)
        yield cluster
    finally:
        for node in cluster.nodes:
            node.kill()
        shutil.rmtree(cluster.directory)
