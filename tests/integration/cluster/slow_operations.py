"""An operator's tasks with default settings and TLS, on slow disks and on long, thin lines."""
# needs: module:grpc module:etcd3 namespace:net namespace:mount nsenter plugin:lmdb
# stages: full:gcc
import concurrent.futures
import contextlib
import shutil
import subprocess
import sys
import threading
import time
from typing import Iterator

from nodes import BUILDDIR, SRCDIR, Tap, equal, note, tests_of, wait_for

sys.path.append(SRCDIR + "/tests/bench/degraded")
from testbed import Server, Testbed  # noqa: E402


def dkvctl(node: Server, *words: str) -> bool:
    began = time.monotonic()
    done = subprocess.run([BUILDDIR + "/dkvctl", "--endpoints", f"https://{node.host}:8500", "--cacert", node.bed.ca,
                           *words], text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    note(f"{' '.join(words)}: {time.monotonic() - began:.1f} s {done.stdout if done.returncode else ''}")
    return done.returncode == 0


@contextlib.contextmanager
def writes(node: Server) -> Iterator[None]:
    def write() -> None:
        while not is_over.is_set():
            node.call("Put", 0.3, key=b"load", value=b"x")
            is_over.wait(0.1)

    is_over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            is_over.set()
        writer.result()


def empty(*nodes: Server) -> None:
    for node in nodes:
        node.kill()
        shutil.rmtree(node.path)
        open(node.path + ".log", "w").close()
    for node in nodes:
        node.start()


def await_event(node: Server, event: str) -> None:
    began = time.monotonic()
    wait_for(lambda: f"event={event}" in node.log(), f"{event} on {node.name}")
    note(f"{event}: {time.monotonic() - began:.1f} s")


def await_health(node: Server) -> None:
    wait_for(lambda: dkvctl(node, "status") or time.sleep(1), "a healthy cluster")


def operate(bed: Testbed, sync_ms: int) -> None:
    # A first start takes dozens of syncs, which would outlast the waits of a test.
    bed.delay_syncs(sync_ms // 10)
    empty(*bed.nodes)
    await_event(bed.nodes[0], "net.connected")
    bed.await_writes()
    leader = bed.leader()
    follower, lost = (node for node in bed.nodes if node is not leader)
    leader.delay_syncs(sync_ms)
    follower.delay_syncs(sync_ms)
    bed.await_writes()
    with writes(leader):
        empty(lost)
        await_event(leader, "members.asks_to_join")
        assert dkvctl(follower, "members", "replace", lost.name, "--yes")
        await_event(lost, "net.connected")
        lost.delay_syncs(sync_ms)
        await_event(leader, "members.promoted")
        await_health(follower)
        equal([dkvctl(follower, "health") for _ in range(5)], [True] * 5)
        assert dkvctl(leader, "leader", "transfer", follower.name)
        await_health(follower)
        began = time.monotonic()
        follower.stop()
        note(f"the stop of the leader: {time.monotonic() - began:.1f} s")
        assert "node.stopped_late" not in follower.log()
        assert "raft.stepped_down" in follower.log().partition("event=node.stopping")[2]


def test_syncs_of_three_seconds() -> None:
    with Testbed(tls=True) as bed:
        operate(bed, 3000)


def test_a_long_thin_line() -> None:
    with Testbed(tls=True) as bed:
        bed.network.delay(500)
        bed.network.limit(1)
        operate(bed, 0)


def test_emptied_nodes_wait_for_a_distant_member() -> None:
    with Testbed(tls=True) as bed:
        bed.network.delay(1200, 0)
        bed.delay_syncs(300)
        empty(*bed.nodes[1:])
        for node in bed.nodes[1:]:
            await_event(node, "node.joins_instead")


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
