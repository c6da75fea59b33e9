"""The leases that `ttl` makes, which live in the storage: their ids, their end, and what they are spared."""
# needs: redis-server plugin:redis plugin:lmdb plugin:rocksdb
import json

import dkvctl
from mixed_cluster import redis
from nodes import WORK, Cluster, Node, Tap, equal, tests_of, wait_for

SOCKET = WORK + "/redis.socket"
STORAGES = {"memory": "", "trie": "", "lmdb": "", "rocksdb": "", "redis": f'[storage "redis"]\nserver = {SOCKET}\n',
            "cache": '[storage "cache"]\nwraps = lmdb\n'}


def write(node: Node, path: str) -> str:
    answer = node.ask_settled("PUT", "/kv/" + path, "x")
    assert answer.status < 300, answer.body
    return answer.headers["Dkv-Lease"]


def keys_of(node: Node, lease: str) -> list[str] | None:
    answer = node.ask_settled("GET", f"/leases/{lease}")
    return answer.json()["keys"] if answer.status == 200 else None


def count_stored(node: Node) -> int:
    return node.ask("GET", "/node").json()["keys"]


def put_sessions(node: Node, count: int, ttl: str) -> None:
    for first in range(0, count, 100):
        puts = [{"put": {"key": f"{ttl}/{i}", "value": "x", "ttl": ttl}} for i in range(first, first + 100)]
        equal(node.ask_settled("POST", "/txn", {"then": puts}).status, 200)


def check_ids_and_expiry(storage: str) -> None:
    with Cluster(1, storage, STORAGES[storage]) as cluster:
        node, = cluster.nodes
        write(node, "first?ttl=1h")
        alone, shared = write(node, "alone?ttl=1h"), write(node, "shared?ttl=1h")
        write(node, "beside?lease=" + shared)
        put_sessions(node, 1200, "1s")
        node.stop()
        cluster.start()
        equal((keys_of(node, alone), keys_of(node, shared)), (["alone"], ["beside", "shared"]))
        for lease in alone, shared:
            equal(node.ask_settled("POST", f"/leases/{lease}/renew").json()["ttl_ms"], 3600_000)
            assert node.ask_settled("DELETE", "/leases/" + lease).status < 300
            equal(node.ask_settled("POST", f"/leases/{lease}/renew").status, 404)
        wait_for(lambda: count_stored(node) == 1, "the end of the sessions")


def test_sessions_take_no_room_from_locks_and_receipts() -> None:
    with Cluster(1, conf="[cluster]\nmax_deadlines = 2\n") as cluster:
        node, = cluster.nodes
        put_sessions(node, 100, "1h")
        wait_for(lambda: node.ask_settled("POST", "/lock/job?ttl=1h", "x").status == 200, "the lock")
        equal(node.ask_settled("PUT", "/kv/flag", "x", {"Idempotency-Key": "once"}).status, 201)
        equal(node.ask_settled("POST", "/lock/other?ttl=1h", "x").status, 429)
        write(node, "further?ttl=1h")


def test_the_results_of_a_transaction_agree_with_its_conditions() -> None:
    """The put moves the clock past deadlines before a sweep does, and a follower evaluates the answer again."""
    def is_gone(key: str) -> bool:
        ops = [{"get": {"key": key}}, {"get": {"prefix": "code/"}}, {"put": {"key": "other", "value": "", "ttl": "1h"}}]
        answer = node.ask_settled("POST", "/txn", {"if": [{"key": key, "exists": True}], "then": ops, "else": ops})
        assert "results" in answer.json(), answer.body
        got, listed, _ = (key in json.dumps(result) for result in answer.json()["results"])
        equal((got, listed), (answer.json()["succeeded"],) * 2, str(answer.body))
        return not got

    with Cluster(3, "lmdb") as cluster:
        node = cluster.follower()
        write(node, "other?ttl=1h")
        keys = [f"code/{i:02}" for i in range(50)]
        puts = [{"put": {"key": key, "value": "x", "ttl": f"{300 + 20 * i}ms"}} for i, key in enumerate(keys)]
        equal(node.ask_settled("POST", "/txn", {"then": puts}).status, 200)
        for key in keys:
            while not is_gone(key):
                pass


def test_a_restored_backup_ends_its_keys() -> None:
    with Cluster(1, "lmdb") as cluster:
        node, = cluster.nodes
        backup = cluster.directory + "/backup"
        lease = write(node, "long?ttl=1h")
        put_sessions(node, 100, "3s")
        dkvctl.run(cluster.nodes, "snapshot", "save", backup)
        dkvctl.run(cluster.nodes, "snapshot", "restore", "--yes", backup)
        wait_for(lambda: count_stored(node) == 1, "the end of the sessions")
        equal(keys_of(node, lease), ["long"])


tap = Tap()
with redis(SOCKET):
    for name in STORAGES:
        tap.run(check_ids_and_expiry, name, name="ids_and_expiry_on_" + name)
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
