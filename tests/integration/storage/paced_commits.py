"""Maintenance that meets a paced commit of lmdb lets writes pass, and makes the commit hurry if it has to wait."""
# needs: cc plugin:lmdb
import contextlib
import os
import subprocess
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Iterator
from unittest import mock

from etcd_cluster import EtcdCluster, EtcdNode
from nodes import PATIENCE_S, SRCDIR, WORK, Tap, equal, tests_of, wait_for

PRELOAD = WORK + "/held_commit.so"
# Only a compaction of the log asks for a commit.
CONF = ('[snapshot]\nlog_size = 128KiB\nkeep_size = 4KiB\ncatch_up_size = 128KiB\n'
        '[storage "lmdb"]\ncommit_interval = 1h\n')
background = ThreadPoolExecutor()


class HeldNode(EtcdNode):
    @property
    def trace(self) -> Path:
        return Path(self.path + ".held")

    def start(self) -> None:
        asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        with mock.patch.dict(os.environ, LD_PRELOAD=PRELOAD, HELD_COMMIT=str(self.trace), ASAN_OPTIONS=asan):
            super().start()

    def rests(self) -> bool:
        return "r" in self.trace.read_text()[-2:]

    def hurries(self) -> bool:
        return self.trace.read_text().endswith("www")


class HeldCluster(EtcdCluster):
    node_class = HeldNode


@contextlib.contextmanager
def committing(*nodes: HeldNode) -> Iterator[None]:
    """Meanwhile each of the nodes is in a commit, for which the compaction of its log waits."""
    def all_commit() -> bool:
        nodes[0].put("filler", os.urandom(20_000))
        return all(node.trace.read_text() for node in nodes)

    for node in nodes:
        node.trace.touch()
    try:
        wait_for(all_commit, "commits")
        wait_for(lambda: all(node.rests() for node in nodes), "commits that rest")
        yield
    finally:
        for node in nodes:
            node.trace.unlink()


def check_writes_pass(node: HeldNode) -> None:
    value = os.urandom(8)
    node.put("key", value)
    equal(node.get("key"), value)


def test_any_defragmentation_lets_writes_pass(cluster: HeldCluster) -> None:
    node = cluster.leader()
    with committing(node):
        url = f"http://{node.etcd}/v3/maintenance/defragment"
        call = background.submit(urllib.request.urlopen, url, b"{}", PATIENCE_S)
        wait_for(node.hurries)
        check_writes_pass(node)
    equal(call.result().status, 200)


def test_any_purge_lets_writes_pass(cluster: HeldCluster) -> None:
    node = cluster.leader()
    with committing(*cluster.nodes):
        assert node.ask_settled("POST", "/purge").json()["revision"] > 0
        wait_for(lambda: any(member.hurries() for member in cluster.nodes), "the member that purges first")
        check_writes_pass(node)
    wait_for(lambda: node.ask_settled("GET", "/purge").json()["done"], "the purge")


def test_any_backup_passes_the_commit_and_its_restore_hurries_it(cluster: HeldCluster) -> None:
    node = cluster.leader()
    with committing(*cluster.nodes):
        node.put("key", "saved")
        backup = node.ask_settled("GET", "/snapshot").body
        check_writes_pass(node)
        restore = background.submit(node.ask_settled, "PUT", "/snapshot", backup)
        for member in cluster.nodes:
            wait_for(member.hurries)
    equal(restore.result().status, 200)
    for member in cluster.nodes:
        equal(member.get("key"), b"saved")


def test_any_stop_hurries_the_commit(cluster: HeldCluster) -> None:
    node = cluster.leader()
    with committing(node):
        stop = background.submit(node.stop)
        wait_for(node.hurries)
        for other in set(cluster.nodes) - {node}:
            check_writes_pass(other)
    stop.result()


def test_a_snapshot_for_a_follower_hurries_the_commit(cluster: HeldCluster) -> None:
    cluster.start()
    behind = cluster.follower()
    behind.stop()
    others = [node for node in cluster.nodes if node is not behind]
    # After these compactions, the log of both lacks what the follower needs.
    for _ in range(3):
        with committing(*others):
            pass
    with committing(*others):
        behind.start()
        wait_for(lambda: any(node.hurries() for node in others), "the leader")
        others[0].put("key", "latest")
    equal(behind.get("key"), b"latest")


subprocess.run(["cc", "-shared", "-fPIC", "-o", PRELOAD, SRCDIR + "/tests/integration/harness/held_commit.c"],
               check=True)
tap = Tap()
for count, apply_thread in [(1, "off"), (3, "on")] if os.environ.get("TEST_FULL") else [(1, "off")]:
    with HeldCluster(count, "lmdb", CONF + f"[threads]\napply = {apply_thread}\n") as shared:
        for test in tests_of(dict(globals()), "any" if count == 1 else ""):
            tap.run(test, shared, name=f"{test.__name__}_in_a_cluster_of_{count}")
tap.finish()
