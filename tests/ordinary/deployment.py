"""The clusters of this suite: of this build or the release in RELEASE, with or without a memory limit."""
import contextlib
import os
import re

import nodes
from cgroup import LIMIT, Cgroup
from etcd_cluster import EtcdCluster, EtcdNode
from nodes import equal

IS_FULL = bool(os.environ.get("TEST_FULL"))
RELEASE = os.environ.get("RELEASE")
# Every time-out is this long, so that no request fails because the machine is busy.
PATIENCE_S = int(os.environ.get("TEST_PATIENCE", nodes.PATIENCE_S))
PATIENCE = f"{PATIENCE_S}s"
TIMEOUTS = "[http]\n" + "".join(f"{kind}_timeout = {PATIENCE}\n" for kind in ("request", "header", "body", "write"))


class ReleaseNode(EtcdNode):
    cgroup = None
    # Requests may fail at this node.
    is_down = False

    def start(self, release=RELEASE):
        super().start(release)

    def spawn(self, command, **options):
        super().spawn(self.cgroup.command(*command) if self.cgroup else command, **options)

    def number(self, setting):
        return int(re.search(rf"^{setting} = (\d+)", self.ask("GET", "/config").body.decode(), re.MULTILINE)[1])


class ReleaseCluster(EtcdCluster):
    node_class = ReleaseNode

    def is_healthy(self):
        answer = self.nodes[0].ask("GET", "/cluster")
        return answer.status == 200 and all(member["state"] == "ok" for member in answer.json()["members"])


class Setup:
    """`limits` are lines of the section [http]."""

    def __init__(self, name, limits="", has_memory_limit=False):
        self.name, self.limits, self.has_memory_limit = name, limits, has_memory_limit

    @contextlib.contextmanager
    def cluster(self, count, conf=""):
        cluster = ReleaseCluster(count, "lmdb", TIMEOUTS + self.limits + conf)
        with contextlib.ExitStack() as stack:
            for node in cluster.nodes if self.has_memory_limit else []:
                node.cgroup = stack.enter_context(Cgroup(node.name).made())
            stack.enter_context(cluster)
            if self.has_memory_limit:
                metrics = cluster.nodes[0].ask("GET", "/metrics").body.decode()
                equal(re.findall(r"^dkv_memory_limit_bytes (\d+)", metrics, re.MULTILINE), [str(LIMIT)])
            yield cluster
