"""A node whose log is compacted gets another backend. migration_long.py has all pairs and the mishaps."""
# needs: plugin:lmdb
import os
import random
import re
import shutil
import subprocess
from pathlib import Path

from nodes import Cluster, PATIENCE_S, Tap, equal, tests_of, wait_for
from purge import ctl

SHORT_LOG = "[snapshot]\nlog_size = 256KiB\nkeep_size = 0\n"
rng = random.Random(1)


def compacted_index(node):
    return int.from_bytes(Path(node.path, "wal/base").read_bytes()[56:64], "little")


class Moving(Cluster):
    """It starts with a compacted log, and remembers what was written."""

    def __init__(self, count=1, storage="lmdb", sections=""):
        super().__init__(count, storage, SHORT_LOG + "[raft]\nelection_timeout = 1s\n")
        self.node, self.sections, self.content = self.nodes[0], sections, {}
        self.mood = Path(self.directory, "mood")

    def configuration(self, node):
        return super().configuration(node) + self.sections

    def __enter__(self):
        super().__enter__()
        self.lease = self.node.ask_settled("POST", "/leases", {"ttl": "2h"}).json()["id"]
        self.node.put("leased", "held", "?lease=" + self.lease)
        equal(self.node.ask_settled("POST", "/access/users", {"name": "app"}).status, 204)
        self.past = {}
        self.write()
        return self

    def write(self):
        """Afterwards the log no longer continues any earlier copy."""
        before = self.state()["applied_index"]
        value = rng.randbytes(8)
        self.node.put("changing", value)
        self.past[self.node.ask_settled("GET", "/kv/changing").headers["ETag"].strip('"')] = value

        def is_compacted():
            for i in range(8):
                self.content[f"key{i}"] = rng.randbytes(150_000)
                self.node.put(f"key{i}", self.content[f"key{i}"])
            return all(compacted_index(node) > before + 2 for node in self.nodes)
        wait_for(is_compacted, "a compacted log")

    def state(self, node=None):
        return (node or self.node).ask("GET", "/node").json()

    def log(self):
        return Path(self.node.path + ".log").read_text()

    def await_log(self, text):
        wait_for(lambda: text in self.log(), text)

    def configure(self, storage, sections=""):
        for node in self.nodes:
            if node.process:
                node.stop()
            Path(node.path + ".log").write_text("")
        self.storage, self.sections = storage, sections

    def change(self, storage, sections=""):
        self.configure(storage, sections)
        self.start()
        self.check()

    def pause_copy(self, storage, sections=""):
        self.mood.write_text("paused")
        self.configure("moody", f'[storage "moody"]\nwraps = {storage}\nmood = {self.mood}\n' + sections)
        self.node.start()
        self.await_log("the restore is paused")

    def fails(self, code, storage, sections=""):
        self.configure(storage, sections)
        self.node.start()
        equal(self.node.process.wait(PATIENCE_S), code)
        self.node.process = None
        return self.log()

    def check_config(self, code):
        path = Path(self.directory, "check.conf")
        path.write_text(self.configuration(self.node))
        done = subprocess.run([os.environ["TEST_DKVD"], "--config", path, "--check-config"], text=True,
                              capture_output=True)
        equal(done.returncode, code, done.stderr)
        return done.stderr

    def check(self):
        for node in self.nodes:
            equal(self.state(node)["storage"], self.storage)
            for key, value in self.content.items():
                assert node.get(key) == value, key
            equal(node.get("leased"), b"held")
            equal(node.ask_settled("POST", f"/leases/{self.lease}/renew").status, 200)
            equal(node.ask_settled("GET", "/access/users/app").status, 200)
            for revision, value in self.past.items():
                equal(node.ask_settled("GET", f"/kv/changing?revision={revision}").body, value)


def lmdb_at(path):
    return f'[storage "lmdb"]\npath = {path}\n'


def test_to_memory_and_back_onto_the_stale_copy_and_to_another_path():
    with Moving() as cluster:
        old = cluster.node.path + "/store/lmdb"
        cluster.storage = "memory"
        assert "lmdb at " + old in cluster.check_config(0)
        cluster.change("memory")
        cluster.write()
        cluster.change("lmdb")
        cluster.write()
        cluster.change("lmdb", lmdb_at(cluster.directory + "/new"))
        cluster.await_log("storage.old_copy")
        assert "storage.copy_progress" in cluster.log() and "storage.copied" in cluster.log()
        shutil.rmtree(old)
        cluster.change("trie")
        cluster.await_log("storage.old_copy")
        cluster.node.kill()
        shutil.rmtree(cluster.directory + "/new")
        cluster.change("trie")


def test_an_interrupted_copy_and_a_missing_source_lose_nothing():
    with Moving() as cluster:
        old = cluster.node.path + "/store/lmdb"
        cluster.pause_copy("lmdb", lmdb_at(cluster.directory + "/new"))
        cluster.node.kill()
        os.rename(old, cluster.directory + "/away")
        for text in cluster.fails(70, "memory"), cluster.check_config(78):
            assert f"the data is in lmdb at {old}; put that back" in text, text
        os.rename(cluster.directory + "/away", old)
        cluster.change("memory")


def test_the_old_copy_is_needed_until_a_volatile_backend_has_a_snapshot():
    with Moving() as cluster:
        obstacle = cluster.node.path + "/snap/save.tmp"
        os.makedirs(obstacle + "/full")
        cluster.change("memory")
        cluster.await_log("snapshot.failed")
        assert "storage.old_copy" not in cluster.log()
        cluster.node.kill()
        shutil.rmtree(obstacle)
        cluster.change("memory")
        cluster.await_log("storage.old_copy")


def purge_as_advised(cluster, *expected):
    """Each purge fails until it has named all these paths, and it names no other."""
    left = set(expected)
    while left:
        named = set(re.findall(re.escape(cluster.directory) + r"\S*", ctl(cluster, "purge", "--yes", code=1)))
        assert named and named <= left, named
        left -= named
        for path in named:
            (shutil.rmtree if os.path.isdir(path) else os.remove)(path)
    assert "All members have purged" in ctl(cluster, "purge", "--yes")


def test_a_purge_names_only_the_files_of_former_backends():
    with Moving() as cluster:
        first, volume = cluster.node.path + "/store/lmdb", cluster.directory + "/volume"
        cluster.change("lmdb", lmdb_at(volume))
        cluster.await_log(f"lmdb at {first}/data.mdb")
        os.mkdir(volume + "/backup")
        shutil.copy(volume + "/data.mdb", volume + "/damaged.mdb")
        cluster.change("lmdb", lmdb_at(first + "/inside"))
        purge_as_advised(cluster, first + "/data.mdb", volume + "/data.mdb", volume + "/damaged.mdb")


def main(namespace):
    tap = Tap()
    for test in tests_of(dict(namespace)):
        tap.run(test)
    tap.finish()


if __name__ == "__main__":
    main(globals())
