"""With default settings, a cluster serves while its disks or lines are slow.

Progress is always demanded. Bounds on time, and on what a stall can cause, need TEST_FULL and no sanitizer.
"""
# needs: module:grpc module:etcd3 namespace:net namespace:mount nsenter plugin:lmdb
# stages: full:gcc full:asan
import os
import random
import re
import subprocess
import time

from nodes import Tap, equal, is_sanitized, note, tests_of, wait_for
from rows import FOLLOWER, LEADER, ROWS
from testbed import SHORT_LOG, SLOW_SYNC, Server, Testbed, pause
from workload import Workload

MB = 1_000_000


def at_most(value: float, bound: float, what: str) -> None:
    note(f"{what}: {value:.3g}")
    if os.environ.get("TEST_FULL") and not is_sanitized():
        assert value <= bound, f"{what} exceeds {bound}"


def endure(name: str, **bounds: float) -> dict[str, float]:
    """Runs a row of the benchmark."""
    row = ROWS[name]
    with Testbed(row.nodes) as bed:
        with Workload(bed) as load:
            row.begin(load)
            load.sleep(row.seconds)
        for node in bed.running():
            wait_for(lambda: node.call("Range", 30, key=b"read"), f"a read through {node.name}")
    figures = load.figures()
    for figure, bound in bounds.items():
        at_most(figures[figure], bound, f"{name}, {figure}")
    return figures


def fill(bed: Testbed, megabytes: int) -> None:
    choices = random.Random(1)
    for number in range(4 * megabytes):
        value = choices.randbytes(MB // 4)
        wait_for(lambda: bed.nodes[LEADER].call("Put", key=b"fill%d" % number, value=value), "a put")


def snapshots_begun(node: Server) -> int:
    return node.log().count("event=snapshot.receiving")


def test_a_leader_is_elected_on_slow_disks() -> None:
    for name in "sync300-crash", "follower400-crash", "rtt150-crash":
        endure(name, pause_s=8, terms=4)


def test_equally_slow_disks_keep_their_leader() -> None:
    for count in 1, 3:
        with Testbed(count) as bed, Workload(bed) as load:
            bed.delay_syncs(1200)
            load.sleep(15)
            bed.await_writes()
        assert load.median_ms("put") > 1200
        at_most(load.new_terms, 0, f"new terms of {count} nodes")


def test_leases_outlast_slow_syncs() -> None:
    endure("sync3000", lost=0, terms=0)


def test_large_values_keep_the_leader() -> None:
    for name in "values-thin", "values-loss":
        assert endure(name, terms=1)["large"] > 0


def test_leases_outlast_a_bulk_write() -> None:
    assert endure("bulk", lost=0, pause_s=5)["large"] > 0


def test_dead_connections_are_replaced() -> None:
    endure("firewall", lost=0, pause_s=5)


def test_a_distant_member_fills_the_line() -> None:
    rtt_ms = 300
    for source, conf in ("the log", ""), ("a snapshot", SHORT_LOG):
        with Testbed(conf=conf) as bed:
            node = bed.nodes[FOLLOWER]
            node.kill()
            fill(bed, 45)
            bed.network.delay(rtt_ms, FOLLOWER)
            node.start()
            # TCP's slow start is over by then.
            wait_for(lambda: bed.network.received_bytes(FOLLOWER) > 20 * MB, "the transfer")
            began = time.monotonic()
            wait_for(lambda: bed.network.received_bytes(FOLLOWER) > 40 * MB, "the transfer")
            at_most((time.monotonic() - began) * 1000 / rtt_ms, 14, f"round trips for 20 MB of {source}")
            bed.await_writes()
            equal(snapshots_begun(node) > 0, bool(conf))


def elect_twice_beside_a_snapshot(at_its_end: bool) -> None:
    with Testbed(conf=SHORT_LOG) as bed:
        leader, other, behind = bed.nodes
        behind.kill()
        fill(bed, 30)
        bed.network.limit(16, FOLLOWER)
        term = bed.term()
        behind.start()
        wait_for(lambda: bed.network.received_bytes(FOLLOWER) > 12 * MB, "a part of the snapshot")
        if at_its_end:
            # The receiver answers once it has the snapshot.
            term = bed.term()
        fill(bed, 1)
        leader.call("MoveLeader", targetID=other.call("Status").header.member_id)
        wait_for(bed.arrange, "n1 to lead again")
        if not at_its_end:
            at_most(bed.network.received_bytes(FOLLOWER) / MB, 30, "MB received before the second election")
        assert bed.term() > term and snapshots_begun(behind) > 0
        bed.await_writes()
        at_most(bed.network.received_bytes(FOLLOWER) / MB, 40, "MB received for a store of 30")


def test_a_snapshot_transfer_outlasts_an_election() -> None:
    elect_twice_beside_a_snapshot(at_its_end=False)


def test_elections_after_a_snapshot_cause_no_second_one() -> None:
    elect_twice_beside_a_snapshot(at_its_end=True)


def test_a_slow_member_is_named() -> None:
    def is_named() -> bool:
        load.sleep(1)
        command = [os.environ["TEST_DKVCTL"], "--endpoints", f"http://{bed.nodes[LEADER].host}:8500", "status"]
        return bool(re.search(r"Warning.*\bn3\b.*sync", subprocess.run(command, capture_output=True, text=True).stdout))

    with Testbed() as bed, Workload(bed) as load:
        assert not is_named()
        bed.nodes[FOLLOWER].delay_syncs(2000)
        wait_for(is_named, "a warning about n3")
        bed.heal()
        wait_for(lambda: not is_named(), "the end of the warning")


def test_leadership_leaves_a_distant_node() -> None:
    with Testbed() as bed:
        # After a pause another node leads, and not by an operator's transfer, which would be respected.
        wait_for(lambda: pause(2, bed.nodes[LEADER]) or not bed.nodes[LEADER].leads(), "an election")
        with Workload(bed) as load:
            distant = bed.leader()
            bed.network.delay(200, distant.number)
            wait_for(lambda: bed.leader() is not distant, "another leader")
            load.sleep(10)
    at_most(load.new_terms, 1, "new terms")


tap = Tap()
if subprocess.run([SLOW_SYNC, os.devnull, "true"]).returncode == 77:
    tap.skip("slow disks and lines", "seccomp cannot delay system calls here")
else:
    for test in tests_of(dict(globals())):
        tap.run(test)
tap.finish()
