"""The files of the history on real nodes.  With --make-sample it writes the sample of their format."""
# stages: gcc full:asan tsan
import contextlib
import datetime
import glob
import json
import os
import signal
import subprocess
import sys
import time

from mixed_cluster import back_up_and_restore, must
from nodes import BUILDDIR, SRCDIR, Cluster, Tap, equal, tests_of, wait_for
from purge import zstd_frames

SMALL_WINDOW = "[history]\nmax_size = 64KiB\ndisk_size = 16MiB\n"
SHORT_LOG = "[snapshot]\nlog_size = 16KiB\nkeep_size = 0\ncatch_up_size = 0\nchunk_size = 4KiB\n"
SAMPLE = SRCDIR + "/tests/integration/samples/data_history_%d.tar.xz"


def value(number):
    return f"<{number}>".encode().ljust(2000, b".")


def overwrite(node, numbers):
    """Returns the value of the key by revision."""
    return {int(node.ask_settled("PUT", "/kv/key", value(i)).headers["ETag"].strip('"')): value(i) for i in numbers}


def read(node, revision):
    return node.ask_settled("GET", f"/kv/key?revision={revision}")


def check(node, past):
    for revision, wanted in past.items():
        equal(read(node, revision).body, wanted)


def files(node):
    return sorted(glob.glob(node.path + "/history/*"))


def holds(path, text):
    for name in path, *glob.glob(path + "/**", recursive=True):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError, NotADirectoryError), open(name, "rb") as file:
            data = file.read()
            if any(text.encode() in content for content in (data, *zstd_frames(data))):
                return True
    return False


def flip(path):
    with open(path, "r+b") as file:
        file.seek(80)  # in the first block of changes
        file.write(b"!!!!")


def kill_after_commit(storage, conf=""):
    with Cluster(1, storage, conf + '[storage "lmdb"]\ncommit_interval = 1ms\n') as cluster:
        node, = cluster.nodes
        past = overwrite(node, range(20))
        wait_for(lambda: holds(node.path + "/store", "<19>"), "a commit")
        node.kill()
        cluster.start()
        check(node, past)


def test_lmdb_commits_only_what_the_history_has():
    kill_after_commit("lmdb")


def test_so_it_does_under_a_decorator():
    kill_after_commit("cache", '[storage "cache"]\nwraps = lmdb\n')


def test_peers_supply_a_lagging_a_damaged_and_a_new_node():
    with Cluster(3, "trie", SMALL_WINDOW + SHORT_LOG + "[cluster]\nauto_join = yes\n") as cluster:
        leader, follower = cluster.leader(), cluster.follower()
        past = overwrite(leader, range(20))
        follower.kill()
        # The log is compacted up to the second newest snapshot.
        for first in (20, 35, 50):
            past |= overwrite(leader, range(first, first + 15))
            wait_for(lambda: leader.ask("GET", "/node").json()["snapshot_index"] > max(past) - 12, "a snapshot")
        cluster.start()
        check(follower, past)
        assert holds(follower.path + ".log", "snapshot.installed")

        flip(files(leader)[2])
        check(leader, past)
        wait_for(lambda: holds(leader.path + ".log", "history.damaged"))

        new = cluster.start_joining()
        wait_for(new.is_ready)
        check(new, past)

        os.rename(follower.path + "/history", cluster.directory + "/removed")
        check(follower, past)
        for node in cluster.nodes:
            node.stop()


def test_a_member_that_is_down_does_not_hold_up_the_history_after_a_restore():
    with Cluster(3, "lmdb") as cluster:
        leader = cluster.leader()
        down, other = (node for node in cluster.nodes if node is not leader)
        leader.put("key", "old")
        down.kill()
        back_up_and_restore(leader)
        equal(leader.ask_settled("GET", "/history/key").status, 200)
        assert not holds(leader.path + ".log", "history.begins")

        # A start does not know that the history begins with a restore.
        other.stop()
        other.start()
        wait_for(other.is_ready)
        began = time.monotonic()
        equal(other.ask_settled("GET", "/history/key").status, 200)
        assert time.monotonic() - began < 30 or not os.environ.get("TEST_FULL")


def test_without_a_peer_the_floor_rises_above_damage():
    with Cluster(1, conf=SMALL_WINDOW) as cluster:
        node, = cluster.nodes
        past = overwrite(node, range(50))
        path = files(node)[1]
        after, through = map(int, os.path.basename(path).split("-"))
        flip(path)
        equal(read(node, after).status, 410)
        equal(read(node, min(past)).status, 410)
        check(node, {revision: past[revision] for revision in past if revision >= through})
        wait_for(lambda: holds(node.path + ".log", "history.gap"))


def test_a_compaction_purges_old_values():
    with Cluster(1) as cluster:
        node, = cluster.nodes
        past = overwrite(node, range(4))
        wait_for(lambda: holds(node.path + "/history", "<2>"))
        equal(node.ask_settled("POST", f"/compact?revision={max(past)}").status, 200)
        wait_for(lambda: not holds(node.path + "/history", "<1>"), "the purge")
        wait_for(lambda: holds(node.path + "/history", "<2>"))


def quiet_time():
    """A time that lies between the changes before and after it."""
    moment = time.time() + 0.11
    wait_for(lambda: time.time() > moment + 0.01)
    return datetime.datetime.fromtimestamp(moment, datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def undo_first_change(begin_history, compacts=False):
    with Cluster(1, "lmdb") as cluster:
        node, = cluster.nodes
        overwrite(node, range(2))
        begin_history(node)
        moment = quiet_time()
        revision, = overwrite(node, [2])
        if compacts:
            wait_for(lambda: holds(node.path + "/history", "<1>"))
            node.ask_settled("POST", f"/compact?revision={revision}")
            wait_for(lambda: not holds(node.path + "/history", "<0>"), "the purge")
        for _ in range(2):
            node.stop()
            cluster.start()
            answer = node.ask_settled("GET", "/kv/key?time=" + moment)
            equal(answer.body, value(1))


def test_a_time_before_the_first_change_after_an_upgrade():
    def start_without_files(node):
        node.stop()
        os.rename(node.path + "/history", node.path + ".removed")
        node.cluster.start()
    undo_first_change(start_without_files)


def test_a_time_before_the_first_change_after_a_restore():
    undo_first_change(back_up_and_restore)


def test_a_time_before_the_first_change_after_a_compaction():
    undo_first_change(lambda node: None, compacts=True)


def test_compacting_a_younger_history_succeeds():
    with Cluster(1) as cluster:
        node, = cluster.nodes
        overwrite(node, range(2))
        for age, wanted in ("1d", (0, b"0\n")), ("soon", (2, b"")):
            done = subprocess.run([BUILDDIR + "/dkvctl", "--endpoints", node.url, "compact", "--time", age, "--yes",
                                   "-o", "raw"], capture_output=True)
            equal((done.returncode, done.stdout), wanted)


def test_a_reload_sets_the_limits():
    def reload(conf):
        cluster.conf = "[history]\n" + conf
        with open(node.path + ".conf", "w") as file:
            file.write(cluster.configuration(node))
        node.process.send_signal(signal.SIGHUP)

    with Cluster(1) as cluster:
        node, = cluster.nodes
        past = overwrite(node, range(4))
        wait_for(lambda: files(node))
        reload("disk_size = 0")
        wait_for(lambda: not files(node))
        check(node, past)
        reload("retain = 1s")
        wait_for(lambda: read(node, min(past)).status == 410)
        equal(read(node, max(past)).body, value(3))
        node.stop()


def unpack(version):
    cluster = Cluster(1, "lmdb", tokens=True)
    subprocess.run(["tar", "-C", cluster.directory, "--no-same-owner", "-xJf", SAMPLE % version], check=True)
    return cluster


def changes(node):
    """Returns the revision, time and writer of each, the newest first."""
    return [[change.get(field) for field in ("revision", "time", "by_kind", "by")]
            for change in must(node, "GET", "/history/?prefix=&keys=1").json()["changes"]]


def test_files_of_format_1_open():
    with unpack(1) as cluster:
        node, = cluster.nodes
        last, _, kind, _ = changes(node)[0]
        equal(kind, None)
        check(node, {last - 19 + i: value(i) for i in range(20)})


def test_files_of_format_2_and_entries_of_version_5_open():
    for lost in [], ["history", "store"]:
        cluster = unpack(2)
        node, = cluster.nodes
        for folder in lost:
            os.rename(f"{node.path}/{folder}", f"{node.path}.{folder}")
        with cluster, open(cluster.directory + "/changes.json") as file:
            wanted = json.load(file)
            # A clock that is behind the sample's may void its times.
            if wanted[0][1] < quiet_time():
                equal(changes(node), wanted)
            equal([change[2:] for change in changes(node)], [change[2:] for change in wanted])
            check(node, {change[0]: value(19 - i) for i, change in enumerate(wanted[:20])})


def make_sample():
    with Cluster(1, "lmdb", SMALL_WINDOW, tokens=True) as cluster:
        node, = cluster.nodes
        node.put("brief", "", "?ttl=1s")
        wait_for(lambda: node.get("brief") is None)
        overwrite(node, range(20))
        with open(cluster.directory + "/changes.json", "w") as file:
            json.dump(changes(node), file)
        node.stop()
        subprocess.run(["tar", "-C", cluster.directory, "--numeric-owner", "-ScJf", SAMPLE % 2, "n1", "changes.json"],
                       check=True)


if sys.argv[1:] == ["--make-sample"]:
    make_sample()
else:
    tap = Tap()
    for test in tests_of(globals()):
        tap.run(test)
    tap.finish()
