"""Transactions whose ranges hold more than a response may. The node allows responses of 8 MiB."""
# needs: module:grpc module:etcd3
# stages: full:gcc full:asan
import json

from client import Gateway, Status, etcd_error, prefix
from grpc_cluster import GrpcCluster, created, numbered
from nodes import Tap, equal, tests_of

VALUE = b"v" * 50_000


def test_limits_and_filters(node):
    """a range in a transaction holds only what it returns"""
    node.put_all(numbered(b"q/", 1100), VALUE)
    last = node.put_all([b"q/00500"], VALUE)
    for fields, keys in (({"limit": 1}, [b"q/00000"]), ({"count_only": True}, []),
                         ({"limit": 2, "sort_order": "DESCEND"}, [b"q/01099", b"q/01098"]),
                         ({"min_mod_revision": last}, [b"q/00500"])):
        for writes in ([], [{"request_put": {"key": b"done"}}]):
            answer = node.grpc.call("Txn", success=[{"request_range": {**prefix(b"q/"), **fields}}] + writes)
            found = answer.responses[0].response_range
            equal([(kv.key, kv.value) for kv in found.kvs], [(key, VALUE) for key in keys])
            equal((found.count, found.more), (1100, "limit" in fields))


def test_sorted_in_turns(node):
    """ranges that take several turns to sort see the writes before them"""
    keys = numbered(b"s/", 6000)
    node.put_all(keys)
    read = {"request_range": {**prefix(b"s/"), "sort_order": "DESCEND"}}
    answer = node.grpc.call("Txn", success=[read, {"request_delete_range": prefix(b"s/00")}, read])
    for place, wanted in ((0, keys), (2, keys[1000:])):
        equal([kv.key for kv in answer.responses[place].response_range.kvs], wanted[::-1])


def test_too_large(node):
    """a write whose results do not fit says that it took effect, or is refused if it would remove them"""
    node.put_all(numbered(b"r/", 200), VALUE)
    read = {"request_range": prefix(b"r/")}
    written = Status(2, "dkv: the write took effect, but its results exceed etcd.max_response_bytes")
    equal(node.grpc.outcome("Txn", success=[read]), etcd_error(8, "too many requests"))
    equal(node.grpc.outcome("Txn", success=[read, {"request_put": {"key": b"new"}}]), written)
    equal(node.grpc.call("Range", key=b"new").count, 1)
    refused = etcd_error(8, "too many requests")
    equal(node.grpc.outcome("Txn", success=[read, {"request_delete_range": prefix(b"r/")}]), refused)
    equal(node.grpc.outcome("DeleteRange", **prefix(b"r/"), prev_kv=True), refused)
    equal(node.grpc.call("Range", **prefix(b"r/"), count_only=True).count, 200)
    equal(len(node.grpc.call("DeleteRange", **prefix(b"r/000"), prev_kv=True).prev_kvs), 100)


def test_too_large_in_steps(node):
    """a delete of several entries begins only if all its old records fit"""
    node.put_all(numbered(b"t/a", 10_100))
    node.put_all(numbered(b"t/b", 200), VALUE)
    equal(node.grpc.outcome("DeleteRange", **prefix(b"t/"), prev_kv=True), etcd_error(8, "too many requests"))
    equal(len(node.grpc.call("DeleteRange", **prefix(b"t/a"), prev_kv=True).prev_kvs), 10_100)
    equal(node.grpc.call("Range", **prefix(b"t/"), count_only=True).count, 200)


def test_long_json(node):
    """a long answer of POST /txn arrives whole"""
    node.put_all([b"json"], b"\1" * 100_000)
    status, body = node.rest("POST", "/txn", json.dumps({"then": [{"get": {"key": "json"}}] * 20}))
    equal(status, 200)
    equal([result["items"][0]["value"] for result in json.loads(body)["results"]], ["\1" * 100_000] * 20)


def test_long_revision(node):
    """a revision that takes several turns to encode arrives whole and in order, also from the past"""
    keys, value = numbered(b"w/", 5), b"\1" * 400_000
    since = node.put_all(keys, value)
    for is_past in (False, True):
        stream = created(node.grpc.watch(**prefix(b"w/"), prev_kv=True, start_revision=since + 1))
        with Gateway(f"127.0.0.1:{node.port}") as rest:
            rest.connection.request("GET", f"/watch?prefix=w/&previous=1&since={since}")
            revisions = filter(None, (json.loads(line)["events"] for line in rest.connection.getresponse()))
            if not is_past:
                node.grpc.call("DeleteRange", **prefix(b"w/"))
                node.put_all([b"w/next"])
            wanted = [(key, value) for key in keys]
            equal([(event["key"].encode(), event["previous"]["value"].encode()) for event in next(revisions)], wanted)
            equal([event["key"] for event in next(revisions)], ["w/next"])
        equal([(event.kv.key, event.prev_kv.value) for event in stream.receive().events], wanted)
        equal([event.kv.key for event in stream.receive().events], [b"w/next"])
        stream.close()


def main():
    tap = Tap()
    with GrpcCluster(tap, 1, "memory", "[etcd]\nmax_response_bytes = 8MiB") as cluster:
        cluster.run(tests_of(globals()))
    tap.finish()


main()
