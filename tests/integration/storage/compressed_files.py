"""Text is compressed in the log and the history, and reads back whole. --make-sample writes the sample."""
# needs: plugin:lmdb
# stages: full:gcc full:asan
import glob
import json
import pathlib
import random
import shutil
import subprocess
import sys

from nodes import SRCDIR, Cluster, Tap, equal, tests_of, wait_for
from purge import SECRET, await_done, folders, zstd_frames

SAMPLE = SRCDIR + "/tests/integration/samples/data_compressed_1.tar.xz"
WINDOW = "[history]\nmax_size = 256KiB\n"
SIZES = [5000, 5000, 5000, 30, 700, 2100, 5000, 13000] * 5


def document(number, size):
    rng = random.Random(number)
    rows = [{"name": f"worker-{int(rng.random() * 1e5)}", "ready": True} for _ in range(size // 40 + 1)]
    return json.dumps(rows).encode()


def write(node, values):
    """Puts and transactions take turns. The key `revisions` lists those of the values."""
    revisions = []
    for number, value in enumerate(values):
        if number % 2:
            equal(node.ask_settled("POST", "/txn", {"then": [{"put": {"key": "k", "value": value.decode()}}]}).status,
                  200)
        else:
            node.put("k", value)
        revisions.append(int(node.ask_settled("GET", "/kv/k").headers["ETag"].strip('"')))
    node.put("revisions", json.dumps(revisions))


def check(node, values):
    for revision, value in zip(json.loads(node.get("revisions")), values, strict=True):
        assert node.ask_settled("GET", f"/kv/k?revision={revision}").body == value, (node.name, revision)


def is_compressed(node, folder, value):
    data = b"".join(pathlib.Path(path).read_bytes() for path in glob.glob(f"{node.path}/{folder}/*"))
    return value not in data and any(value in frame for frame in zstd_frames(data))


VALUES = [document(*pair) for pair in enumerate(SIZES)]


def test_a_node_that_was_away_or_lost_its_history_has_every_value():
    values = VALUES + [document(1, 400_000), document(2, 2_000_000), random.Random(1).randbytes(9000), b"last"]
    with Cluster(3, "lmdb", WINDOW) as cluster:
        away = cluster.follower()
        first, second = (node for node in cluster.nodes if node is not away)
        first.put("k", "first")
        away.kill()
        write(first, values)
        second.stop()
        assert is_compressed(second, "wal", values[1]) and is_compressed(second, "history", values[7])
        shutil.rmtree(second.path + "/history")
        cluster.start()
        for node in cluster.nodes:
            check(node, values)


def test_a_purge_removes_compressed_values():
    with Cluster(1, "lmdb") as cluster:
        node, = cluster.nodes
        write(node, [VALUES[0] + SECRET, b"harmless"])
        wait_for(lambda: {"wal", "history"} <= folders(node.path))
        assert is_compressed(node, "history", SECRET)
        node.ask_settled("POST", "/purge")
        await_done(node)
        equal(folders(node.path), set())


def test_the_sample_opens():
    for lost in [], ["history", "store"]:
        cluster = Cluster(1, "lmdb", WINDOW)
        node, = cluster.nodes
        subprocess.run(["tar", "-C", cluster.directory, "--no-same-owner", "-xJf", SAMPLE], check=True)
        assert is_compressed(node, "wal", VALUES[0]) and is_compressed(node, "history", VALUES[0])
        for folder in lost:
            shutil.rmtree(f"{node.path}/{folder}")
        with cluster:
            check(node, VALUES)


def make_sample():
    with Cluster(1, "lmdb", WINDOW) as cluster:
        write(cluster.nodes[0], VALUES)
        cluster.nodes[0].stop()
        subprocess.run(["tar", "-C", cluster.directory, "--numeric-owner", "-ScJf", SAMPLE, "n1"], check=True)


if sys.argv[1:] == ["--make-sample"]:
    make_sample()
else:
    tap = Tap()
    for test in tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
