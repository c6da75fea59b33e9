"""A header names the last revision that changed a key. It never falls, and can be read and watched from.

The sample has an ADVANCE in its log, and a state of version 15. --make-sample writes it.
"""
# needs: module:grpc module:etcd3 plugin:lmdb
# stages: gcc full:asan
import os
import shutil
import subprocess
import sys

from client import etcd_error
from etcd_cluster import EtcdCluster, EtcdNode
from etcd_restarts import GET, LOCAL_CALLS, THREADS, outcome, revision_of, watch
from mixed_cluster import back_up_and_restore, grant, log_of, must
from nodes import SRCDIR, Node, Tap, equal, tests_of, wait_for
from purge import await_done

SAMPLE = SRCDIR + "/tests/integration/samples/data_advance.tar.xz"
FAST = "[raft]\nelection_timeout = 1s\n"
FUTURE = etcd_error(11, "mvcc: required revision is a future revision")
LOST_SWAP = {"compare": [{"key": b"absent", "target": "VERSION", "version": 1}],
             "success": [{"request_put": {"key": b"k"}}], "failure": [{"request_range": GET}]}
CALLS = [("Range", {"key": b"k"}), ("Txn", LOST_SWAP), ("DeleteRange", {"key": b"absent"}),
         ("LeaseGrant", {"TTL": 600}), ("LeaseLeases", {}), *LOCAL_CALLS]


def change(node: EtcdNode) -> int:
    """No record has the revision of this delete, and it is not the last change in the history."""
    node.put("k", "")
    revision = revision_of(node, "DeleteRange", key=b"k")
    grant(node)
    return revision


def check_exact(cluster: EtcdCluster, revision: int) -> None:
    for node in cluster.nodes:
        for name, fields in CALLS + [("Range", {**GET, "revision": revision})]:
            equal(revision_of(node, name, **fields), revision, name)
        equal(watch(node, start_revision=revision).receive().events[0].kv.mod_revision, revision)


def check_advanced(cluster: EtcdCluster, lost: int) -> None:
    """A watch that lacks an event must learn of it, so the header has to move on."""
    streams = []
    for node in cluster.nodes:
        revision = revision_of(node, "Range", key=b"k")
        assert revision_of(node, "Range", **GET, revision=revision) >= revision > lost
        streams.append(watch(node, start_revision=revision))
        assert watch(node, start_revision=lost).receive().canceled
    revision = revision_of(node, "Put", key=b"k")
    for stream in streams:
        equal(stream.receive().events[0].kv.mod_revision, revision)


def test_calls_that_change_no_key() -> None:
    with EtcdCluster(1, "lmdb", "[etcd]\nprogress_interval = 1s\n") as cluster:
        node, = cluster.nodes
        revision = change(node)
        for name, fields in (("LeaseGrant", {"ID": 7, "TTL": 600}), ("LeaseKeepAlive", {"ID": 7}),
                             ("LeaseRevoke", {"ID": 7}), ("Compact", {"revision": revision})):
            equal(revision_of(node, name, **fields), revision, name)
        check_exact(cluster, revision)
        equal(outcome(node, "Txn", **LOST_SWAP).responses[0].response_range.header.revision, revision)
        equal(watch(node, progress_notify=True).receive().header.revision, revision)

        assert must(node, "GET", "/revision").json()["revision"] > revision
        early = {**GET, "revision": revision + 1}
        equal(outcome(node, "Range", **early), FUTURE)
        equal(outcome(node, "Txn", success=[{"request_put": {"key": b"k"}}, {"request_range": early}]), FUTURE)
        equal(outcome(node, "Compact", revision=revision + 1), FUTURE)
        check_exact(cluster, revision)


def test_stops_and_crashes() -> None:
    for count, storage in (1, "lmdb"), (1, "trie"), (3, "lmdb"):
        with EtcdCluster(count, storage, FAST + THREADS) as cluster:
            for end in Node.stop, Node.kill:
                revision = change(cluster.leader())
                for node in cluster.nodes:
                    end(node)
                cluster.start()
                check_exact(cluster, revision)


def test_a_snapshot() -> None:
    with EtcdCluster(3, "trie", FAST + "[snapshot]\nlog_size = 4KiB\nkeep_size = 0\ncatch_up_size = 0\n") as cluster:
        def keeps_the_revision() -> bool:
            """On a busy machine the history can arrive too late."""
            node.stop()
            installed = log_of(node).count("snapshot.installed")
            revision = change(cluster.leader())
            for _ in range(100):
                grant(cluster.leader())
            cluster.start()
            return (revision_of(node, "Range", key=b"k") == revision
                    and log_of(node).count("snapshot.installed") > installed)

        node = cluster.follower()
        wait_for(keeps_the_revision)
        check_exact(cluster, revision_of(node, "Range", key=b"k"))


def test_the_history_loses_the_last_change() -> None:
    def compact(node: EtcdNode) -> None:
        must(node, "POST", f"/compact?revision={must(node, 'GET', '/revision').json()['revision']}")

    def purge(node: EtcdNode) -> None:
        must(node, "POST", "/purge")
        await_done(node)

    def remove_files(node: EtcdNode) -> None:
        node.stop()
        shutil.rmtree(node.path + "/history")
        cluster.start()

    with EtcdCluster(1, "lmdb") as cluster:
        node, = cluster.nodes
        for lose in compact, purge, back_up_and_restore, remove_files:
            revision = change(node)
            lose(node)
            check_advanced(cluster, revision)
            check_exact(cluster, change(node))


def test_a_running_watch_learns_of_a_header_without_an_event() -> None:
    with EtcdCluster(1, "lmdb", "[etcd]\nprogress_interval = 100ms\n") as cluster:
        node, = cluster.nodes
        stream = watch(node, start_revision=change(node) + 1, progress_notify=True)
        must(node, "POST", "/purge")
        revision = revision_of(node, "Range", key=b"k")
        wait_for(lambda: stream.receive().header.revision >= revision)
        await_done(node)
        back_up_and_restore(node)
        wait_for(lambda: stream.receive().canceled)


def test_the_last_change_expires() -> None:
    with EtcdCluster(1, "lmdb", "[history]\nretain = 6s\n") as cluster:
        node, = cluster.nodes
        revision = change(node)
        granted = must(node, "GET", "/revision").json()["revision"]
        wait_for(lambda: revision_of(node, "Range", **GET) > granted)
        past = f"/kv/k?revision={revision - 1}"
        if os.environ.get("TEST_FULL"):
            equal(node.ask("GET", past).status, 200, "the header moves on before the expiry")
        wait_for(lambda: node.ask("GET", past).status == 410)
        check_advanced(cluster, revision)


def test_the_sample_opens_also_from_its_log() -> None:
    for lost in [], ["history", "store"]:
        cluster = EtcdCluster(1, "lmdb")
        node, = cluster.nodes
        subprocess.run(["tar", "-C", cluster.directory, "--no-same-owner", "-xJf", SAMPLE], check=True)
        for folder in lost:
            shutil.rmtree(f"{node.path}/{folder}")
        with cluster:
            check_exact(cluster, int(must(node, "GET", "/kv/k").headers["ETag"].strip('"')))


def make_sample() -> None:
    with EtcdCluster(1, "lmdb") as cluster:
        node, = cluster.nodes
        node.put("k", "")
        must(node, "DELETE", f"/leases/{grant(node)}")
        node.stop()
        subprocess.run(["tar", "-C", cluster.directory, "--numeric-owner", "-ScJf", SAMPLE, "n1"], check=True)


if sys.argv[1:] == ["--make-sample"]:
    make_sample()
else:
    tap = Tap()
    for test in tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
