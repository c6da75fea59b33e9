"""What clientv3's Mutex sends beside a long queue gets etcd's answers, and reads none of the other waiters."""
# needs: ETCD=etcd module:grpc module:etcd3 redis-server redis-cli plugin:redis
import os
import random
import re
import subprocess

from client import Grpc, prefix
from etcd_cluster import real_etcd
from grpc_cluster import GrpcCluster, numbered
from mixed_cluster import redis
from nodes import WORK, Tap, equal

SOCKET = WORK + "/redis.sock"


def by_creation(name: bytes, order: str, **fields: object) -> dict:
    return {**prefix(name), "sort_target": "CREATE", "sort_order": order, "limit": 1, **fields}


def join(client: Grpc, name: bytes, key: bytes, *later: dict) -> object:
    """The transaction of Mutex.Lock, and any further operations."""
    holder = {"request_range": by_creation(name, "ASCEND")}
    return client.call("Txn", compare=[{"key": key, "target": "CREATE", "create_revision": 0}],
                       success=[{"request_put": {"key": key, "value": key}}, holder, *later],
                       failure=[{"request_range": {"key": key}}, holder, *later])


def play(client: Grpc) -> list:
    """Returns what the ranges show. Revisions are counted from the beginning, and only where a key has changed."""
    dice, shown, revisions = random.Random(1), [], []

    def note(found: object) -> None:
        shown.append(([(kv.key, kv.value, revisions.index(kv.create_revision)) for kv in found.kvs],
                      found.count, found.more))

    def ask() -> dict:
        bounds = {name: dice.choice(revisions) for name in ("min_create_revision", "max_create_revision", "revision")
                  if dice.random() < 0.4}
        return by_creation(b"q/", dice.choice(["ASCEND", "DESCEND"]), keys_only=dice.random() < 0.2, **bounds)

    revisions.append(client.call("Put", key=b"q/first").header.revision)
    for _ in range(200):
        key, other = (b"q/%d" % dice.randrange(60) for _ in range(2))
        later = dice.choice([[], [], [{"request_range": ask()}], [{"request_delete_range": {"key": b"q/first"}}]])
        answer = join(client, b"q/", key, *later)
        if answer.succeeded:
            revisions.append(answer.header.revision)
        for step in answer.responses:
            note(step.response_range)
        note(client.call("Range", **ask()))
        note(client.call("Txn", success=[{"request_range": ask()}]).responses[0].response_range)
        if dice.random() < 0.5:
            client.call("DeleteRange", key=other)
    return shown


def test_answers(node: object) -> None:
    """the oldest and the newest key of a changing queue are those that etcd finds"""
    with real_etcd(os.environ["ETCD"]) as address, Grpc(address) as reference:
        wanted = play(reference)
    assert max(count for _, count, _ in wanted) > 32
    for got, want in zip(play(node.grpc), wanted, strict=True):
        equal(got, want)


def bytes_from_redis() -> int:
    stats = subprocess.check_output(["redis-cli", "-s", SOCKET, "info", "stats"], text=True)
    return int(re.search(r"total_net_output_bytes:(\d+)", stats)[1])


def cost_beside(node: object, count: int) -> int:
    """What the storage sends for a waiter that joins the queue and asks for its predecessor."""
    name, costs = b"lock-%04d/" % count, []
    node.put_all(numbered(name, count))
    for number in range(10):
        before = bytes_from_redis()
        revision = join(node.grpc, name, name + b"late-%d" % number).header.revision
        found = node.grpc.call("Range", **by_creation(name, "DESCEND", max_create_revision=revision - 1))
        equal(found.count, count + number + 1)
        costs.append(bytes_from_redis() - before)
    # The first waiter pays for the index, and the node may scrub its storage meanwhile.
    return min(costs)


def test_cost(node: object) -> None:
    """a waiter reads as much from the storage beside 3,000 others as beside 300"""
    few, many = cost_beside(node, 300), cost_beside(node, 3000)
    assert many < 1.5 * few, (few, many)


def main() -> None:
    tap = Tap()
    with redis(SOCKET), GrpcCluster(tap, 1, "redis", f'[storage "redis"]\nserver = {SOCKET}\n') as cluster:
        cluster.run([test_answers, test_cost])
    tap.finish()


main()
