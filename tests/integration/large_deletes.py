"""A large delete is answered before it is applied, and no later request can tell."""
# needs: module:grpc module:etcd3 plugin:lmdb
import client
import nodes
from etcd_cluster import EtcdCluster
from nodes import equal

KEYS = client.prefix(b"k/")


def fill(grpc, count, size, batch):
    for first in range(0, count, batch):
        grpc.call("Txn", success=[{"request_put": {"key": b"k/%06d" % i, "value": bytes(size)}}
                                  for i in range(first, first + batch)])


def test_a_follower_shows_the_delete_that_it_has_answered():
    """The count exceeds 16 bits."""
    with EtcdCluster(3, "lmdb") as cluster, client.Grpc(cluster.follower().etcd) as grpc:
        fill(grpc, 66_000, 1, 125)
        answer = grpc.call("DeleteRange", **KEYS)
        assert grpc.call("Status").header.revision >= answer.header.revision
        equal(grpc.call("Range", key=b"k/065999", serializable=True).count, 0)
        equal(answer.deleted, 66_000)


def test_watches_and_the_history_get_every_step():
    """The steps end at their limit in bytes. The put waits for them, which takes seconds under a sanitizer."""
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


def test_a_stop_or_a_crash_after_the_answer_brings_no_key_back():
    with EtcdCluster(1, "lmdb") as cluster:
        for end in nodes.Node.stop, nodes.Node.kill:
            node = cluster.leader()
            with client.Grpc(node.etcd) as grpc:
                fill(grpc, 11_000, 1, 125)
            answer = node.ask("DELETE", "/kv/?prefix=k/")
            end(node)
            equal(answer.json()["deleted"], 11_000)
            cluster.start()
            equal(node.ask_settled("GET", "/kv/k/010999?consistency=stale").status, 404)


if __name__ == "__main__":
    tap = nodes.Tap()
    for test in nodes.tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
