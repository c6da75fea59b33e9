"""A large delete goes in steps, lets others work between them, and ends once it has begun."""
# needs: module:grpc module:etcd3 plugin:lmdb
import socket
from concurrent.futures import ThreadPoolExecutor

import client
import nodes
from etcd_cluster import EtcdCluster
from nodes import equal, wait_for

KEYS = client.prefix(b"k/")


def fill(grpc, keys, size, batch):
    for first in range(0, keys, batch):
        grpc.call("Txn", success=[{"request_put": {"key": b"k/%06d" % i, "value": bytes(size)}}
                                  for i in range(first, first + batch)])


def count(node):
    return node.ask_settled("GET", "/kv/?prefix=k/&count=1").json()["count"]


def await_first_step(grpc, begin):
    watch = grpc.watch(key=b"k/000000")
    assert watch.receive().created
    begun = begin()
    assert watch.receive().events
    return begun


def test_a_delete_outlasts_the_leader_with_an_exact_count():
    with EtcdCluster(3, "lmdb") as cluster, ThreadPoolExecutor() as pool:
        leader, follower = cluster.leader(), cluster.follower()
        with client.Grpc(follower.etcd) as grpc:
            fill(grpc, 41_000, 1, 125)
            second_step = grpc.watch(key=b"k/010000")
            assert second_step.receive().created
            call = pool.submit(grpc.call, "DeleteRange", **KEYS)
            assert second_step.receive().events
            leader.kill()
            equal(call.result().deleted, 41_000)
            equal(grpc.call("Range", key=b"k/040999", serializable=True).count, 0)


def send_delete(node):
    connection = socket.create_connection(("127.0.0.1", node.port))
    connection.sendall(b"DELETE /kv/?prefix=k/ HTTP/1.1\r\nHost: localhost\r\n\r\n")
    return connection


def test_a_delete_outlasts_its_client():
    with EtcdCluster(1, "lmdb") as cluster, ThreadPoolExecutor() as pool:
        node = cluster.leader()
        with client.Grpc(node.etcd) as grpc:
            fill(grpc, 31_000, 1, 125)
            await_first_step(grpc, lambda: send_delete(node)).close()
            wait_for(lambda: count(node) == 0, "the end of the REST delete")
            fill(grpc, 31_000, 1, 125)
            with client.Grpc(node.etcd) as leaving:
                await_first_step(grpc, lambda: pool.submit(leaving.outcome, "DeleteRange", prev_kv=True, **KEYS))
            wait_for(lambda: count(node) == 0, "the end of DeleteRange")


def test_a_stopping_node_ends_the_delete():
    with EtcdCluster(1, "lmdb", "[threads]\nworkers = 2\n") as cluster:
        node = cluster.leader()
        with client.Grpc(node.etcd) as grpc:
            fill(grpc, 21_000, 1, 125)
            await_first_step(grpc, lambda: send_delete(node)).close()
        node.stop()
        cluster.start()
        equal(count(node), 0)


def test_watches_and_the_history_get_every_step():
    """The steps end at their limit in bytes, and each takes seconds under a sanitizer."""
    with EtcdCluster(1, "lmdb", "[threads]\nworkers = 2\napply = on\n[http]\nrequest_timeout = 2m\n") as cluster:
        with client.Grpc(cluster.leader().etcd) as grpc:
            fill(grpc, 68, 500_000, 2)
            before, earlier = grpc.revision(), grpc.watch(**KEYS)
            assert earlier.receive().created
            answer = grpc.call("DeleteRange", **KEYS)
            later = grpc.watch(**KEYS)
            assert later.receive().created
            grpc.call("Put", key=b"k/new")
            equal([event.kv.key for event in later.receive().events], [b"k/new"])
            events = []
            while len(events) < 68:
                events += earlier.receive().events
            equal((answer.deleted, events[67].kv.key), (68, b"k/000067"))
            assert events[66].kv.mod_revision < events[67].kv.mod_revision == answer.header.revision
            assert grpc.call("Range", key=b"k/000067", revision=before).kvs[0].value == bytes(500_000)


if __name__ == "__main__":
    tap = nodes.Tap()
    for test in nodes.tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
