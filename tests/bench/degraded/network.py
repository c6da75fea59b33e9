"""A network namespace for each node, joined by the switch of tests/blackbox.

The switch carries Ethernet frames, so the kernel's TCP meets the delay, the queues and the loss. Clients have a cable
of their own to each node. The caller must be in a private network namespace. Nodes are numbered from 0.
"""
import itertools
import subprocess
import threading
from typing import Optional, Sequence

from nodes import BUILDDIR, equal

PROGRAMS = BUILDDIR + "/tests/blackbox/"
PIPES = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}


def peer_host(node: int) -> str:
    return f"198.18.0.{node + 1}"


def client_host(node: int) -> str:
    return f"198.19.{node}.1"


def mac(node: int) -> str:
    return f"02:00:00:00:00:{node:02x}"


def ip(commands: Sequence[str], inside: Sequence[str] = ()) -> None:
    subprocess.run([*inside, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


class Network:
    def __init__(self, count: int) -> None:
        self.nodes, self.lock = range(count), threading.Lock()
        # Each holds a namespace until its input ends.
        self.holders = [subprocess.Popen(["unshare", "--net", "sh", "-c", "echo ready; exec cat"], **PIPES)
                        for _ in self.nodes]
        for node in self.nodes:
            equal(self.holders[node].stdout.readline(), "ready\n")
            self.connect(node)
        self.switch = subprocess.Popen([PROGRAMS + "switch", *(f"port{node}" for node in self.nodes)], **PIPES)
        equal(self.switch.stdout.readline(), "ready\n")

    def inside(self, node: int) -> list[str]:
        """The prefix of a command that runs in the node's namespace."""
        return ["nsenter", f"--net=/proc/{self.holders[node].pid}/ns/net"]

    def connect(self, node: int) -> None:
        pid = self.holders[node].pid
        ip([f"link add port{node} type veth peer name peers address {mac(node)} netns {pid}",
            f"link set port{node} arp off up",
            f"link add node{node} type veth peer name clients netns {pid}",
            f"address add 198.19.{node}.2/24 dev node{node}",
            f"link set node{node} up"])
        subprocess.run([*self.inside(node), PROGRAMS + "fault", "checksums", "peers"], check=True)
        ip([*(f"link set {name} up" for name in ("lo", "peers", "clients")),
            f"address add {client_host(node)}/24 dev clients",
            f"address add {peer_host(node)}/24 dev peers noprefixroute",
            # Most distributions use CUBIC. The machine may have BBR, which hardly reacts to loss.
            "route add 198.18.0.0/24 dev peers congctl cubic",
            *(f"neighbour add {peer_host(other)} lladdr {mac(other)} dev peers" for other in self.nodes)],
           self.inside(node))

    def close(self) -> None:
        self.switch.communicate()
        ip([f"link delete {name}{node}" for node in self.nodes for name in ("port", "node")])
        for holder in self.holders:
            holder.communicate()

    def ask(self, command: str) -> str:
        with self.lock:
            print(command, file=self.switch.stdin, flush=True)
            return self.switch.stdout.readline().strip()

    def set(self, node: Optional[int] = None, **faults: int) -> None:
        """Sets faults of the switch in both directions, for the links of one node or for all."""
        pairs = ["* *"] if node is None else [f"{node} *", f"* {node}"]
        for pair, (fault, value) in itertools.product(pairs, faults.items()):
            equal(self.ask(f"set {pair} {fault} {value}"), "ok")

    def delay(self, round_trip_ms: int, node: Optional[int] = None) -> None:
        self.set(node, delay=round_trip_ms // 2)

    def limit(self, mbit: int, node: Optional[int] = None, queue_ms: int = 100) -> None:
        """A node's line has this rate in each direction, for all its peers together."""
        for port in self.nodes if node is None else [node]:
            equal(self.ask(f"line {port} {mbit * 1000} {queue_ms}"), "ok")

    def received_bytes(self, node: int) -> int:
        return int(self.ask(f"received {node}"))

    def heal(self) -> None:
        equal(self.ask("heal"), "ok")
