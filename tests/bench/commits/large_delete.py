"""The CPU time that one node takes to delete a prefix, and how it grows with the store."""
import random
import resource
import time

import values
from client import Status
from installed import InstalledNode, running
from messages import pb
from nodes import equal, wait_for
from raw import Connection, framed
from rounds import Figures

# So many keys make a file of more than 512 MiB, which lmdb reads in another way.
KEYS, BATCH = 70_000, 100
# lmdb commits once the writes have paused for a second.
IDLE_S, IDLE_CPU_US = 1.2, 20_000
OK = Status(0, "")


def fill(connection: Connection, count: int) -> None:
    keys = random.Random(1).sample(range(count), count)
    for first in range(0, count, BATCH):
        puts = [{"request_put": {"key": b"objects/%08d" % key, "value": values.incompressible(key, 0)}}
                for key in keys[first:first + BATCH]]
        stream = connection.call("Txn", framed(pb.TxnRequest(success=puts)))
        equal(stream.status(), OK)
        connection.grant(0, len(stream.data))


def is_idle(node: InstalledNode) -> bool:
    before = node.cpu_us()
    time.sleep(IDLE_S)
    return node.cpu_us() - before < IDLE_CPU_US


def ended_children_cpu_us() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return 1e6 * (usage.ru_utime + usage.ru_stime)


def delete_cpu_ms(storage: str, prefix: str, count: int) -> float:
    with running(prefix, 1, storage) as cluster:
        node = cluster.nodes[0]
        with Connection(node.etcd) as connection:
            fill(connection, count)
        wait_for(lambda: is_idle(node), "an idle node")
        before = ended_children_cpu_us() + node.cpu_us()
        equal(node.ask("DELETE", "/kv/?prefix=objects/").json()["deleted"], count)
        # A node that stops does all that it has deferred.
        node.stop()
        return (ended_children_cpu_us() - before) / 1000


def measure(storage: str, prefix: str) -> Figures:
    large = delete_cpu_ms(storage, prefix, KEYS)
    yield large
    yield large / delete_cpu_ms(storage, prefix, KEYS // 10)
