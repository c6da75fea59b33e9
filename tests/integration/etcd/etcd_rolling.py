"""etcd's clients never repeat a write after a status, so a node that starts or stops must give none."""
# needs: module:grpc module:etcd3 module:hpack plugin:lmdb
import client
import nodes
import raw
from etcd_cluster import EtcdCluster
from etcd_restarts import END, THREADS, outcome
from nodes import equal

PATIENT = "[raft]\nelection_timeout = 1s\n[http]\nrequest_timeout = 2m\nbody_timeout = 2m\n"
REFUSED_STREAM = 7
PUT = {"key": b"k", "value": b"v"}
WRITES = [("Put", PUT), ("Txn", {"success": [{"request_put": PUT}]}), ("DeleteRange", {"key": b"other"}),
          ("LeaseGrant", {"TTL": 3600})]


def make_token(node, name):
    rules = [f"allow {right} *" for right in ("read", "write", "list")]
    return node.ask_settled("PUT", "/access/tokens/" + name, {"rules": rules}).json()["token"]


def begin(connection, token, name, fields):
    return connection.open(name, raw.framed(client.METHODS[name].request(**fields)), headers={"token": token})


def start_alone(cluster, node):
    """The node cannot catch up until the others start.  Returns a connection to it."""
    for each in cluster.nodes:
        if each.process:
            each.stop()
    node.start()
    outcome(node, "Status")
    return raw.Connection(node.etcd)


def test_calls_wait_for_the_tokens_of_a_starting_node():
    with EtcdCluster(3, "lmdb", PATIENT + THREADS, True) as cluster:
        node, other, _ = cluster.nodes
        token, revoked = make_token(node, "app"), make_token(node, "revoked")
        node.stop()
        other.ask_settled("DELETE", "/access/tokens/revoked")
        calls = WRITES + [("Range", {"key": b"k"}), ("RangeStream", {"key": b"k"}),
                          ("Authenticate", {"name": "app", "password": token})]
        with start_alone(cluster, node) as connection:
            streams = [begin(connection, token, *call) for call in calls]
            put = begin(connection, revoked, "Put", PUT)
            login = begin(connection, None, "Authenticate", {"name": "revoked", "password": revoked})
            connection.ping()
            cluster.start()
            # An election on a busy machine can leave the outcome of a write open.
            allowed = END, client.etcd_error(14, "request timed out")
            equal([(each.name, each.status()) for each in map(connection.finish, streams)
                   if each.status() not in allowed], [])
            equal(connection.finish(put).status(), client.etcd_error(16, "invalid auth token"))
            equal(connection.finish(login).status().code, 3)


def test_a_stopping_node_refuses_the_streams_that_it_has_not_begun():
    with EtcdCluster(2, "lmdb", PATIENT, True) as cluster:
        node = cluster.nodes[0]
        token = make_token(node, "app")
        with start_alone(cluster, node) as connection:
            streams = [connection.open("Put", end=False, headers={"token": cluster.token})]
            streams += [begin(connection, token, *call) for call in WRITES]
            connection.ping()
            node.process.terminate()
            for stream in map(connection.finish, streams):
                equal((stream.status(), stream.reset), (None, REFUSED_STREAM))
        equal(node.process.wait(nodes.PATIENCE_S), 0)
        node.process = None
        cluster.start()
        equal(node.get("k"), None)


if __name__ == "__main__":
    tap = nodes.Tap()
    for test in nodes.tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
