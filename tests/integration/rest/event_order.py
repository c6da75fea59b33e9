"""The events of a transaction follow its operations on etcd's API, and its keys on the REST API."""
# needs: module:grpc module:etcd3 plugin:lmdb
import json
import urllib.request

from client import Grpc
from grpc_cluster import GrpcCluster
from nodes import Tap, equal, wait_for

# The values make the revision longer than one fragment.
KEYS, VALUE = ["app/green", "app/blue/1", "app/blue/2", "app/done", "app/a"], "x" * 450_000


def check_rest(node, revision):
    # On a busy machine a heartbeat may come before the events.
    with urllib.request.urlopen(f"{node.url}/watch?prefix=app/&previous=1&since={revision - 1}") as stream:
        events = wait_for(lambda: json.loads(stream.readline()).get("events"), "the events")
    equal([event["key"] for event in events], sorted(KEYS))
    changes = node.ask_settled("GET", f"/history/?prefix=app/&keys=1&since={revision - 1}").json()["changes"]
    equal([change["key"] for change in changes], sorted(KEYS))


def watch(client, revision=0):
    stream = client.watch(key=b"app/", range_end=b"app0", prev_kv=True, start_revision=revision)
    assert stream.receive().created
    return stream


def check_etcd(stream):
    equal([event.kv.key.decode() for event in stream.receive().events], KEYS)
    stream.close()


def test_each_api_has_its_order_live_and_from_the_history(node):
    node.put("app/blue/2", VALUE)
    node.put("app/blue/1", VALUE)
    puts = [{"request_put": {"key": key.encode(), "value": VALUE.encode()}} for key in KEYS if "blue" not in key]
    delete = {"request_delete_range": {"key": b"app/blue/", "range_end": b"app/blue0"}}
    with Grpc(node.etcd) as client:
        live = watch(client)
        revision = client.call("Txn", success=[puts[0], delete, *puts[1:]]).header.revision
        check_etcd(live)
        check_etcd(watch(client, revision))
    check_rest(node, revision)
    node.stop()
    node.cluster.start()
    with Grpc(node.etcd) as client:
        check_etcd(watch(client, revision))
    check_rest(node, revision)


tap = Tap()
with GrpcCluster(tap, 1, "lmdb", "") as cluster:
    tap.run(test_each_api_has_its_order_live_and_from_the_history, cluster.nodes[0])
tap.finish()
