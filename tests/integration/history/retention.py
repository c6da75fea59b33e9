"""What compactions and history.retain hide, on every node, and what history.undo keeps."""
# needs: plugin:lmdb
import base64
import signal

from etcd_cluster import EtcdCluster
from nodes import Cluster, equal, wait_for
from purge import FAST, SECRET, ctl, etcd, holders, join, log_of, main, restart, serves

KEY = base64.b64encode(b"key").decode()


def revision_of(node):
    return node.ask_settled("GET", "/revision").json()["revision"]


def put_and_delete(node):
    node.put("key", SECRET)
    revision = revision_of(node)
    node.ask_settled("DELETE", "/kv/key")
    return revision


def check_hidden(node, revision):
    assert not serves(node)
    for path in (f"/kv/key?revision={revision}", f"/kv/?revision={revision}",
                 f"/history/key?revision={revision}", f"/watch?key=key&since={revision - 1}"):
        equal(node.ask_settled("GET", path, lines=1).status, 410, path)


def test_short_a_compaction_binds_present_and_future_nodes():
    with Cluster(2, conf=FAST + "[history]\nundo = 1h\n") as cluster:
        revision = put_and_delete(cluster.nodes[0])
        cluster.nodes[0].put("other", "1")
        assert serves(cluster.nodes[1])
        ctl(cluster, "compact", "--revision", str(revision_of(cluster.nodes[0])), "--yes")
        for node in cluster.nodes:
            check_hidden(node, revision)
        check_hidden(join(cluster), revision)
        cluster.nodes[1].kill()
        cluster.start()
        check_hidden(cluster.nodes[1], revision)


def test_short_retain_binds_an_idle_cluster():
    with Cluster(2, conf=FAST + "[history]\nretain = 2s\n") as cluster:
        revision = put_and_delete(cluster.nodes[0])
        for node in cluster.nodes:
            wait_for(lambda: not serves(node) and not holders(node.path + "/history"))
            check_hidden(node, revision)
        check_hidden(join(cluster), revision)


def test_short_retain_binds_a_node_that_starts_without_a_leader():
    with Cluster(2, "lmdb", FAST) as cluster:
        node = cluster.nodes[0]
        revision = put_and_delete(node)
        node.put("other", "1")
        assert serves(node)
        for each in cluster.nodes:
            each.stop()
        cluster.conf += "[history]\nretain = 1ms\n"
        node.start()
        wait_for(lambda: log_of(node).count("node.started") == 2)
        equal(node.ask("GET", f"/kv/key?revision={revision}&consistency=stale").status, 410)


def test_etcd_clients_can_watch_from_a_header_after_retain():
    with EtcdCluster(1, conf="[history]\nretain = 1s\n") as cluster:
        node = cluster.nodes[0]
        revision = put_and_delete(node)
        wait_for(lambda: not serves(node) and revision_of(node) > revision + 1)
        read = {"key": KEY, "revision": revision}
        assert b"compacted" in etcd(node, "kv/range", **read).body
        assert b"compacted" in etcd(node, "kv/txn", success=[{"request_range": read}]).body
        now = node.ask("GET", "/revision").json()
        assert now["oldest_revision"] < now["revision"], now


def test_etcd_compactions_leave_the_history_for_undo():
    with EtcdCluster(1, "lmdb", "[history]\nundo = 1h\n") as cluster:
        node = cluster.nodes[0]

        def compact_a_deletion():
            revision = put_and_delete(node)
            node.put("other", "1")
            compacted = revision_of(node)
            equal(etcd(node, "kv/compaction", revision=compacted).status, 200)
            restart(cluster)
            assert b"compacted" in etcd(node, "kv/range", key=KEY, revision=revision).body
            assert b"compacted" in etcd(node, "kv/compaction", revision=compacted).body
            watch = etcd(node, "watch", lines=2, create_request={"key": KEY, "start_revision": revision})
            assert f'"compact_revision":"{compacted}"'.encode() in watch.body, watch.body
            equal(node.ask("GET", f"/kv/key?revision={revision}").body, SECRET)
            return revision, compacted

        revision, compacted = compact_a_deletion()
        ctl(cluster, "compact", "--revision", str(compacted), "--yes")
        check_hidden(node, revision)
        revision, _ = compact_a_deletion()
        ctl(cluster, "revert", "key", "--revision", str(revision), "--yes")
        equal(node.get("key"), SECRET)
        cluster.conf = "[history]\nundo = 1s\n"
        with open(node.path + ".conf", "w") as conf:
            conf.write(cluster.configuration(node))
        node.process.send_signal(signal.SIGHUP)
        wait_for(lambda: node.ask("GET", f"/kv/key?revision={revision}").status == 410)


main(globals(), "short", "etcd")
