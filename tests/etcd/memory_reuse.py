"""In a cgroup of 256 MiB, a large answer takes the memory of the last one instead of new pages."""
# needs: module:grpc module:etcd3 module:hpack plugin:lmdb
# stages: full:gcc
import os
import random
from pathlib import Path

from client import Status, prefix
from limited import LimitedNode, limited, why_not
from messages import pb
from nodes import Tap, equal
from raw import Connection, framed

ANSWERS = 40


def page_faults(node: LimitedNode) -> int:
    return int(Path(f"/proc/{node.process.pid}/stat").read_text().rpartition(")")[2].split()[7])


def rest_get(node: LimitedNode) -> int:
    return len(node.get("one"))


def rest_list(node: LimitedNode) -> int:
    return len(node.ask_settled("GET", "/kv/?prefix=many/").body)


def grpc_list(node: LimitedNode) -> int:
    with Connection(node.etcd) as connection:
        stream = connection.call("Range", framed(pb.RangeRequest(**prefix(b"many/"))))
        equal(stream.status(), Status(0, ""))
        return len(stream.data)


def test_large_answers_reuse_memory() -> None:
    generator = random.Random(1)
    with limited(1, "lmdb") as cluster:
        node = cluster.nodes[0]
        node.put("one", generator.randbytes(1_000_000))
        for number in range(400):
            node.put(f"many/{number}", generator.randbytes(5000))
        for read in rest_get, rest_list, grpc_list:
            assert read(node) >= 1_000_000
            before = page_faults(node)
            pages = sum(read(node) for _ in range(ANSWERS)) // os.sysconf("SC_PAGE_SIZE")
            faults = page_faults(node) - before
            assert faults < pages / 4, f"{read.__name__}: {faults} page faults for answers of {pages} pages"


tap = Tap()
if reason := why_not():
    tap.skip("a memory limit", reason)
else:
    tap.run(test_large_answers_reuse_memory)
tap.finish()
