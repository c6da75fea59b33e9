"""Prints the milliseconds from a crash of the leader, and from its partition, until a new put is acknowledged.

usage: tests/python.sh tests/bench/commits/pauses.py STORAGE
"""
# needs: module:grpc module:etcd3 namespace:net namespace:mount nsenter
import math
import sys
import time
from typing import Callable

from nodes import SRCDIR, exit_without_destructors, wait_for

sys.path.append(SRCDIR + "/tests/bench/degraded")
from testbed import Testbed  # noqa: E402
from workload import Workload  # noqa: E402


def pause_ms(load: Workload, fault: Callable[[], None]) -> float:
    def first_answer() -> float:
        return min((put.answered for put in load.of_kind("put") if put.sent > failed), default=math.inf)

    began = time.monotonic()
    fault()
    failed = time.monotonic()
    wait_for(lambda: first_answer() < math.inf, "a put after the fault")
    return 1000 * (first_answer() - began)


with Testbed(conf=f"[storage]\nplugin = {sys.argv[1]}") as bed:
    # The deadline is short, because the workload ends only after its requests to the old leader.
    with Workload(bed, rate=200, deadline_s=0.3) as workload:
        leader = bed.leader()
        print(pause_ms(workload, leader.kill))
        leader.start()
        bed.await_writes()
        leader = bed.leader()
        print(pause_ms(workload, lambda: bed.network.set(leader.number, loss=100)))
        bed.heal()
    for node in bed.running():
        node.kill()
exit_without_destructors(0)
