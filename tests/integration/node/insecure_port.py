"""With peer.insecure, the peer port opens only on the node's own address, if the machine has it."""
# needs: ip namespace:net namespace:mount
import contextlib
import signal
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

from nodes import WORK, Cluster, Node, Tap, equal, tests_of, wait_for

PRIVATE, PUBLIC, LATE, ABSENT = "192.0.2.1", "198.51.100.1", "203.0.113.1", "203.0.113.9"
PORT = 8300


class Unlisted(Cluster):
    """Its one node has no peer.listen."""

    def configuration(self, node: Node) -> str:
        return super().configuration(node).replace(f"listen = {node.peer}\n", "insecure = yes\n")


def ip(words: str) -> None:
    subprocess.run(["ip", *words.split()], check=True)


def open_addresses() -> list[str]:
    def is_open(address: str) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((address, PORT)) == 0
    return [address for address in (PRIVATE, PUBLIC, LATE) if is_open(address)]


def start(node: Node) -> None:
    node.start()
    wait_for(node.listens, "the start")


def log_of(node: Node) -> str:
    return Path(node.path + ".log").read_text()


@contextlib.contextmanager
def running(own: str, others: str = "") -> Iterator[Node]:
    cluster = Unlisted(1)
    cluster.peers = f"n1={own}:{PORT}{others}"
    start(cluster.nodes[0])
    try:
        yield cluster.nodes[0]
    finally:
        cluster.nodes[0].stop()


def test_an_address_or_name_of_the_machine_is_the_only_one() -> None:
    for own in PRIVATE, "private.test":
        with running(own) as node:
            equal(wait_for(open_addresses), [PRIVATE])
            node.process.send_signal(signal.SIGHUP)
            wait_for(lambda: "reload" in log_of(node), "the reload")
            assert "peer.listen" not in log_of(node), log_of(node)


def test_a_node_behind_nat_or_without_its_name_starts_and_warns() -> None:
    for own in ABSENT, "unknown.test":
        with running(own) as node:
            equal(wait_for(open_addresses), [PRIVATE, PUBLIC])
            assert "set peer.listen" in log_of(node), log_of(node)


def test_a_name_for_loopback_or_nothing_stands_for_the_network_of_the_members() -> None:
    for own in "debian.test", "unknown.test":
        with running(own, ", n2=192.0.2.2:8300"):
            equal(wait_for(open_addresses), [PRIVATE])
        with running(own, ", n2=198.18.0.2:8300"):
            equal(wait_for(open_addresses), [PRIVATE, PUBLIC])
    with running("unknown.test", ", n2=localhost:8301"):
        equal(wait_for(open_addresses), [PRIVATE, PUBLIC])


def test_an_address_that_comes_late_opens_no_other() -> None:
    ip(f"address add {LATE}/32 dev lo")
    with running(LATE) as node:
        wait_for(node.is_ready, "the first start")
        node.stop()
        ip(f"address delete {LATE}/32 dev lo")
        start(node)
        ip(f"address add {LATE}/32 dev lo")
        equal(wait_for(open_addresses), [LATE])
    ip(f"address delete {LATE}/32 dev lo")


ip("link add private type veth peer name public")
for interface, network in ("private", PRIVATE), ("public", PUBLIC):
    ip(f"address add {network}/24 dev {interface}")
    ip(f"link set {interface} up")
ip("route add 198.18.0.0/24 via 198.51.100.254")
for name, text in (("hosts", f"127.0.0.1 localhost\n127.0.1.1 debian.test\n{PRIVATE} private.test\n"),
                   ("nsswitch.conf", "hosts: files\n")):
    Path(WORK, name).write_text(text)
    subprocess.run(["mount", "--bind", Path(WORK, name), "/etc/" + name], check=True)
tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
