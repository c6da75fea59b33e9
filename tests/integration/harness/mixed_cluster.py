"""A cluster in which each node has its own settings, and in which no node may exit."""
import collections
import contextlib
import os
import subprocess

from nodes import Cluster, equal, wait_for


class MixedCluster(Cluster):
    """`common` and `own[name]` map "section.key" to a value.  `absent` names nodes that do not start."""

    def __init__(self, count, common=(), own=(), absent=(), tokens=False):
        super().__init__(count, tokens=tokens)
        self.common, self.own, self.absent = dict(common), dict(own), set(absent)
        if absent:
            self.common.setdefault("cluster.bootstrap", "yes")

    def configuration(self, node):
        settings = {"node.name": node.name, "node.data_dir": node.path, "cluster.peers": self.peers,
                    "peer.listen": node.peer, "http.listen": f"127.0.0.1:{node.port}", "log.format": "text",
                    "http.request_timeout": "2m", "raft.disk_stall_timeout": "2m", "storage.plugin": "lmdb",
                    **self.common, **self.own.get(node.name, {})}
        sections = collections.defaultdict(str)
        for name, value in settings.items():
            section, key = name.split(".")
            if value is not None:
                sections[section] += f"{key} = {value}\n"
        return "".join(f"[{section}]\n{lines}" for section, lines in sections.items()) + self.conf

    def running(self):
        nodes = [node for node in self.nodes if node.process]
        for node in nodes:
            assert node.process.poll() is None, f"{node.name} has exited with {node.process.returncode}"
        return nodes

    def start(self):
        for node in self.nodes:
            if not node.process and node.name not in self.absent:
                node.start()
        wait_for(lambda: all(node.is_ready() for node in self.running()), "ready nodes")

    def restart(self, crash=False):
        for node in self.running():
            if not crash:
                node.process.terminate()
                equal(node.process.wait(), 0)
            node.kill()
        self.start()

    def await_agreement(self):
        def states():
            views = [node.ask_settled("GET", "/node").json() for node in self.running()]
            return {(view["applied_index"], view["digest"]) for view in views}
        wait_for(lambda: len(states()) == 1, "equal digests")
        for node in self.running():
            assert "storage.damaged" not in log_of(node), f"{node.name} agrees only after a repair"


@contextlib.contextmanager
def redis(socket, *options):
    with subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", socket, "--save", "",
                           "--dir", os.path.dirname(socket), *options], stdout=subprocess.DEVNULL) as server:
        try:
            wait_for(lambda: os.path.exists(socket), "Redis")
            yield
        finally:
            server.kill()


def log_of(node):
    with open(node.path + ".log", errors="replace") as log:
        return log.read()


def must(node, method, path, body=None, **options):
    answer = node.ask_settled(method, path, body, **options)
    assert answer.status < 300, (method, path[:60], answer.status, answer.body)
    return answer


def once():
    """Headers with which a write can be repeated after a change of leader."""
    return {"Idempotency-Key": os.urandom(8).hex()}


def grant(node):
    return must(node, "POST", "/leases", {"ttl": "1h"}).json()["id"]


def back_up_and_restore(node):
    must(node, "PUT", "/snapshot?locks=end", must(node, "GET", "/snapshot").body)
