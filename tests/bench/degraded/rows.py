"""The conditions of the benchmark. An event is a function that runs in a thread beside the workload."""
import dataclasses
import random
from functools import partial
from typing import Callable, Optional

from testbed import pause
from workload import Workload

LEADER, FOLLOWER = 0, 2
EVENT_AT_S = 5
LARGE_DEADLINE_S = 30


def crash(load: Workload, silently: bool = False) -> None:
    load.sleep(EVENT_AT_S)
    leader = load.bed.find_leader() or load.bed.nodes[LEADER]
    if silently:
        load.bed.network.set(leader.number, loss=100)
    leader.kill()


power_off = partial(crash, silently=True)


def single_values(load: Workload) -> None:
    channel, choices = load.bed.nodes[LEADER].connect(), random.Random(load.seed)
    while load.sleep(3):
        load.send("large", channel, LARGE_DEADLINE_S, key=b"large", value=choices.randbytes(500_000)).exception()


def bulk_write(load: Workload) -> None:
    channel, choices = load.bed.nodes[FOLLOWER].connect(), random.Random(load.seed)
    load.sleep(2)
    for number in range(32):
        load.send("large", channel, LARGE_DEADLINE_S, key=b"large%d" % number, value=choices.randbytes(1 << 20))


def pauses(stop_s: float, run_s: float, node: Optional[int], load: Workload) -> None:
    while load.sleep(run_s):
        pause(stop_s, *(load.bed.nodes if node is None else [load.bed.nodes[node]]))


def starve_all(load: Workload) -> None:
    for node in load.bed.nodes:
        load.spawn(pauses, 0.27, 0.03, node.number, load)
        load.sleep(0.1)


def stall_disks(load: Workload) -> None:
    while load.sleep(EVENT_AT_S):
        load.bed.delay_syncs(3000)
        load.sleep(3)
        load.bed.delay_syncs(0)


def forget_connections(load: Workload) -> None:
    load.sleep(EVENT_AT_S)
    load.bed.network.set(forget=1)


@dataclasses.dataclass
class Row:
    title: str
    event: Optional[Callable[[Workload], None]] = None
    sync_ms: int = 0
    rtt_ms: int = 0
    mbit: int = 0
    queue_ms: int = 100
    faults: dict[str, int] = dataclasses.field(default_factory=dict)
    only: Optional[int] = None  # The conditions above hold for this node alone.
    nodes: int = 3
    tls: bool = False
    seconds: int = 25
    rate: int = 15
    deadline_s: int = 5

    def begin(self, load: Workload) -> None:
        bed = load.bed
        (bed if self.only is None else bed.nodes[self.only]).delay_syncs(self.sync_ms)
        bed.network.delay(self.rtt_ms, self.only)
        bed.network.limit(self.mbit, self.only, self.queue_ms)
        bed.network.set(self.only, **self.faults)
        if self.event:
            load.spawn(self.event, load)


ROWS = {
    "lan-crash": Row("LAN; crash", crash, seconds=10, rate=50),
    "lan-off": Row("LAN; power cut", power_off, seconds=10, rate=50),
    "sync300-crash": Row("syncs 300 ms; crash", crash, sync_ms=300),
    "follower400-crash": Row("a follower's syncs 400 ms; crash", crash, sync_ms=400, only=FOLLOWER),
    "rtt150-crash": Row("RTT 150 ms, syncs 100 ms; crash", crash, rtt_ms=150, sync_ms=100),
    "sync700": Row("syncs 700 ms", sync_ms=700),
    "sync700-off": Row("syncs 700 ms; power cut", power_off, sync_ms=700),
    "sync1000-off": Row("syncs 1 s; power cut", power_off, sync_ms=1000),
    "sync3000": Row("syncs 3 s, deadline 15 s", sync_ms=3000, deadline_s=15, seconds=30),
    "leader1500": Row("the leader's syncs 1.5 s", sync_ms=1500, only=LEADER),
    "stalls": Row("disks stall 3 s in 8", stall_disks),
    "rtt500-off": Row("RTT 500 ms; power cut", power_off, rtt_ms=500),
    "jitter": Row("RTT 100 to 700 ms", rtt_ms=100, faults={"jitter": 300}),
    "loss10": Row("RTT 30 ms, 10% loss", rtt_ms=30, faults={"loss": 10}),
    "values-loss": Row("RTT 80 ms, 2% loss; values", single_values, rtt_ms=80, faults={"loss": 2}),
    "values-thin": Row("4 Mbit/s; values", single_values, rtt_ms=30, mbit=4),
    "values-follower": Row("a follower at 1 Mbit/s; values", single_values, rtt_ms=30, mbit=1, only=FOLLOWER),
    "bulk": Row("30 Mbit/s; bulk", bulk_write, rtt_ms=2, mbit=30, queue_ms=20, seconds=30),
    "cpu-leader": Row("the leader runs 30 ms in 200", partial(pauses, 0.17, 0.03, LEADER)),
    "cpu-all": Row("each node runs 30 ms in 300", starve_all),
    "pause-leader": Row("the leader pauses 0.8 s in 4", partial(pauses, 0.8, 3.2, LEADER)),
    "pause-all": Row("all pause 2 s in 6", partial(pauses, 2, 4, None)),
    "resets": Row("1% of packets reset", rtt_ms=10, faults={"reset": 1}),
    "firewall": Row("a firewall forgets connections", forget_connections, rtt_ms=2),
    "five-crash": Row("5 nodes, RTT 150 ms, syncs 300 ms; crash", crash, rtt_ms=150, sync_ms=300, nodes=5),
    "five-values": Row("5 nodes, 8 Mbit/s; values", single_values, rtt_ms=30, mbit=8, nodes=5),
    "tls-values": Row("TLS, 4 Mbit/s; values", single_values, rtt_ms=30, mbit=4, tls=True),
    "tls-resets": Row("TLS, RTT 150 ms, 1% reset", rtt_ms=150, faults={"reset": 1}, tls=True),
    "tls-five-off": Row("TLS, 5 nodes, RTT 200 ms, 2% loss; power cut", power_off, rtt_ms=200, faults={"loss": 2},
                        nodes=5, tls=True),
}
