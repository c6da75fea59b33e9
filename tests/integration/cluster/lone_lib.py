"""Nodes that begin as clusters of one, and whose lists of peers then change."""
import json
import shutil
import subprocess

import dkvctl
from nodes import Cluster, Node, equal, wait_for


class Single(Node):
    lines = ""  # They replace cluster.peers.

    def wipe(self) -> None:
        self.kill()
        shutil.rmtree(self.path)


class Singles(Cluster):
    """The nodes start in turn, so n1 is the oldest cluster."""
    node_class = Single

    def configuration(self, node: Single) -> str:
        text = super().configuration(node).replace(f"peers = {self.peers}", node.lines)
        return text if node.lines else text.replace(f"listen = {node.peer}\n", "")

    def start(self) -> None:
        for node in self.nodes:
            if not node.process:
                node.start()
            wait_for(lambda: node.is_ready() and view(node).get("identity"), "a single node")

    def restart(self, nodes: list[Single], peers: list[Single], key: str = "peers", bootstrap: str = "all") -> None:
        for node in nodes:
            if node.process:
                node.stop()  # A kill could tear the log's end, which counts as a write.
        for node in nodes:
            node.lines = f"bootstrap = {bootstrap}\n{key} = " + ", ".join(f"{p.name}={p.peer}" for p in peers)
            node.start()


def view(node: Node) -> dict:
    try:
        return node.ask("GET", "/node").json()
    except OSError:
        return {}


def conflict(node: Node) -> dict:
    return view(node).get("conflict") or {}


def expect_fence(node: Node) -> None:
    wait_for(lambda: conflict(node).get("fenced"), "a fence on " + node.name)
    equal(node.ask("POST", "/lock/job?ttl=5m", node.name).status, 503)
    assert not node.is_ready()


def expect_wait(node: Node) -> None:
    """The node has given up its own cluster, and is in no other yet."""
    wait_for(lambda: view(node), "an answer of " + node.name)
    equal(view(node).get("identity"), None)
    assert not node.is_ready()


def expect_one_cluster(nodes: list[Node]) -> None:
    def agree() -> bool:
        identities = {view(node).get("identity") for node in nodes}
        return len(identities) == 1 and None not in identities and all(node.is_ready() for node in nodes)
    wait_for(agree, "one cluster")
    nodes[0].put("shared", "value")
    for node in nodes:
        equal(node.get("shared"), b"value")


def expect_advice(nodes: list[Node], words: str, without: str) -> None:
    """With these nodes as its endpoints, dkvctl status comes to advise or warn of that."""
    def is_given() -> bool:
        result = subprocess.run(dkvctl.command(nodes, "status", "-o", "json"), env=dkvctl.environment(),
                                capture_output=True)
        report = json.loads(result.stdout or "{}")
        advice = " ".join(report.get("warnings", []) + report.get("next_steps", []))
        return words in advice and without not in advice
    wait_for(is_given, "the advice: " + words)


def let_in(member: Node, joiner: Node) -> None:
    wait_for(member.is_ready)
    wait_for(lambda: member.ask("POST", "/cluster/members", {"name": joiner.name}).status == 200, "its request")
    expect_one_cluster([member, joiner])
