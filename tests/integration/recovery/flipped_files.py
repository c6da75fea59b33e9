"""A flipped bit in any kind of file of a data directory is harmless, repaired, or reported with the file's name.

TEST_SEED chooses the bits, and FLIPS says how many each kind gets.
"""
# needs: plugin:lmdb plugin:tls plugin:file
# stages: gcc full:asan
import os
import random
import re
import subprocess
from pathlib import Path

from etcd_cluster import EtcdCluster
from nodes import PATIENCE_S, WORK, Cluster, Tap, equal, tests_of, wait_for

FLIPS = int(os.environ.get("FLIPS", 5 if os.environ.get("TEST_FULL") else 1))
# The unit test datadir/test_state_file has EXISTS and REJOIN, which only a joining node has.
KINDS = ("FORMAT", "NODE", "IDENTITY", "PEERS", "URLS", "TRANSPORT", "CERTIFICATES", "ARCHIVE", "wal/vote",
         "STORAGE", "wal/*.seg", "snap/*.snap", "history/*", "backup/*", "restore/*", "store/lmdb/data.mdb")
VALUES = {f"key{i}": b"%d" % i * 40 for i in range(5)}


class FullCluster(EtcdCluster):
    """Only a node whose storage is in memory writes snapshots."""

    def __init__(self):
        os.mkdir(WORK + "/archive")
        super().__init__(3, "lmdb", f"[archive]\nurl = file://{WORK}/archive\nencrypt = no\n"
                         "[snapshot]\nlog_size = 64KiB\n[raft]\nelection_timeout = 1s", tls=True)

    def configuration(self, node):
        text = super().configuration(node)
        return text.replace("= lmdb", "= trie") if node.name == "n3" else text


def run(program, *arguments):
    return subprocess.run([os.environ[program], *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          errors="replace")


def log_of(node):
    return Path(node.path + ".log").read_text(errors="replace")


def files_of(node, kind):
    return sorted(path for path in Path(node.path).glob(kind) if path.suffix != ".tmp")


def flip(path, bit):
    with open(path, "r+b") as file:
        byte, = os.pread(file.fileno(), 1, bit // 8)
        os.pwrite(file.fileno(), bytes([byte ^ 1 << bit % 8]), bit // 8)


def choose_bit(path, chance):
    """Most of a segment or a database is unused, and zero."""
    start, end = chance.choice([used.span() for used in re.finditer(rb"[^\0]+", path.read_bytes())])
    return chance.randrange(8 * start, 8 * end)


def fill(cluster):
    """Returns a revision at which all keys had the value `old`."""
    node = cluster.leader()
    node.put("large", random.Random(1).randbytes(100_000))
    equal(node.ask_settled("PUT", "/snapshot", node.ask_settled("GET", "/snapshot").body).status, 200)
    for key in VALUES:
        node.put(key, "old")
    revision = node.ask_settled("GET", "/kv/" + key).headers["ETag"].strip('"')
    for key, value in VALUES.items():
        node.put(key, value)
    wait_for(lambda: node.ask("POST", "/archive/flush").status == 200, "the archive")
    node.stop()
    Path(node.path, "CERTIFICATES").write_text(f"revoked\t{'ab' * 32}\t01\n")
    cluster.start()
    return revision


def survives_flip(cluster, kind, revision, chance):
    node = wait_for(lambda: next((node for node in cluster.nodes if files_of(node, kind)), None), kind)
    node.stop()
    path = chance.choice(files_of(node, kind))
    bit = choose_bit(path, chance)
    flip(path, bit)
    check = run("TEST_DKVD", "--check-recovery", node.path)
    assert path.name in check.stdout or not kind.isupper(), check.stdout
    if kind == "backup/*":
        check = run("TEST_DKVCTL", "snapshot", "verify", path)
        assert check.returncode > 0 and path.name in check.stdout, check.stdout
    logged = len(log_of(node))
    node.start()
    wait_for(lambda: node.process.poll() is not None or node.is_ready(), f"a start with bit {bit} of {path}")
    if node.process.poll() is not None:
        assert node.process.wait() > 0 and path.name in log_of(node)[logged:], log_of(node)[logged:]
        flip(path, bit)
        node.start()
    cluster.start()
    wait_for(lambda: serves_all(node, revision), f"the data after bit {bit} of {path}")


def serves_all(node, revision):
    """During a repair the node may give no answer, but never a wrong one."""
    for key, value in VALUES.items():
        for query, wanted in ("", value), ("?revision=" + revision, b"old"):
            try:
                answer = node.ask("GET", f"/kv/{key}{query}")
            except OSError:
                return False
            if answer.status == 410 or answer.status >= 500:
                return False
            equal((answer.status, answer.body), (200, wanted))
    return True


def test_a_bit_flips_in_each_kind_of_file():
    chance = random.Random(os.environ.get("TEST_SEED", "1"))
    with FullCluster() as cluster:
        revision = fill(cluster)
        for kind in KINDS * FLIPS:
            survives_flip(cluster, kind, revision, chance)


def test_a_failed_write_of_the_file_node_is_logged_and_repeated():
    with Cluster(1, conf="[cluster]\nauto_join = yes") as cluster:
        node = cluster.nodes[0]
        obstacle = Path(node.path, "NODE.tmp", "obstacle")
        obstacle.mkdir(parents=True)
        cluster.start_joining()
        wait_for(lambda: re.search("node.file_not_written.*NODE", log_of(node)), "the log line")
        obstacle.rmdir()
        wait_for(lambda: "company = yes" in Path(node.path, "NODE").read_text(), "the next write")


def warnings_of(node):
    try:
        return " ".join(warning["text"] for warning in node.ask("GET", "/node").json()["warnings"])
    except OSError:
        return ""


def test_a_failed_repair_is_logged_warned_of_and_repeated():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        path, obstacle = Path(node.path, "NODE"), Path(node.path, "NODE.tmp", "obstacle")
        node.stop()
        intact = path.read_bytes()
        flip(path, 800)
        obstacle.mkdir(parents=True)
        cluster.start()
        wait_for(lambda: "cannot write its state file NODE" in warnings_of(node), "the warning")
        wait_for(lambda: re.search("node.file_not_written.*NODE", log_of(node)), "the log line")
        obstacle.rmdir()
        wait_for(lambda: path.read_bytes() == intact and "cannot write" not in warnings_of(node), "the repair")


def test_lost_lines_of_peers_are_reported():
    with Cluster(3) as cluster:
        node = cluster.nodes[0]
        path = Path(node.path, "PEERS")
        wait_for(lambda: path.exists() and path.read_text().count("\n") == 2, "both lines")
        for each in cluster.nodes:
            each.stop()
        first = path.read_text().splitlines(keepends=True)[0]
        path.write_text("")
        check = run("TEST_DKVD", "--check-recovery", node.path)
        node.start()
        equal((check.returncode, node.process.wait(PATIENCE_S)), (70, 70))
        assert "PEERS: it is empty" in check.stdout and "PEERS: it is empty" in log_of(node)

        path.write_text(first)
        node.start()
        wait_for(lambda: "refuses those members" in warnings_of(node), "the warning")
        cluster.start()
        wait_for(lambda: path.read_text().count("\n") == 2 and "refuses" not in warnings_of(node), "the repair")


def test_the_last_voter_may_have_an_empty_file_peers():
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        path = Path(node.path, "PEERS")
        node.stop()
        path.write_text("")
        equal(run("TEST_DKVD", "--check-recovery", node.path).returncode, 0)
        cluster.start()
        wait_for(lambda: not path.exists(), "its removal")
        assert "PEERS" not in warnings_of(node)


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
