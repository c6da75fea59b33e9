"""A data directory with SOFT_COMPACT and an unfinished PURGE opens. --make-sample writes it."""
# needs: plugin:lmdb
import os
import shutil
import subprocess
import sys

from etcd_cluster import EtcdCluster
from nodes import SRCDIR, Cluster, equal
from purge import SECRET, await_done, etcd, holders, main, serves

SAMPLE = SRCDIR + "/tests/integration/samples/data_purge_1.tar.xz"
UNDO = "[history]\nundo = 1h\n"


def revision_of(node, key):
    return int(node.ask_settled("GET", "/kv/" + key).headers["ETag"].strip('"'))


def test_short_the_state_and_the_entries_open():
    for lost in [], ["history", "store"]:
        cluster = Cluster(1, "lmdb", UNDO)
        node, = cluster.nodes
        subprocess.run(["tar", "-C", cluster.directory, "--no-same-owner", "-xJf", SAMPLE], check=True)
        for folder in lost:
            shutil.rmtree(f"{node.path}/{folder}")
        assert holders(node.path)
        with cluster:
            assert not serves(node)
            await_done(node)
            equal(holders(node.path), set())
            equal(node.ask_settled("GET", "/purge").json()["revision"], int(node.get("purged")))
            equal(node.get("key"), b"new")
            # The files may have outlived history.undo, but replayed changes are in memory.
            if lost:
                equal(node.ask("GET", f"/kv/key?revision={revision_of(node, 'purged')}").body, b"old")


def make_sample():
    """The archive is missing, so that the purge keeps the log."""
    cluster = EtcdCluster(1, "lmdb", UNDO)
    cluster.conf += f"[archive]\nurl = file://{cluster.directory}/file/archive\nencrypt = no\nrestore = no\n"
    os.mknod(cluster.directory + "/file")
    with cluster:
        node, = cluster.nodes
        node.put("key", SECRET)
        node.put("key", "old")
        node.put("purged", str(node.ask_settled("POST", "/purge").json()["revision"]))
        node.put("key", "newer")
        node.put("key", "new")
        equal(etcd(node, "kv/compaction", revision=revision_of(node, "key")).status, 200)
        node.stop()
        subprocess.run(["tar", "-C", cluster.directory, "--numeric-owner", "-ScJf", SAMPLE, "n1"], check=True)


if sys.argv[1:] == ["--make-sample"]:
    make_sample()
else:
    main(globals(), "short")
