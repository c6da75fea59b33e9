"""Three small disks go from half full to full and back, and a dead node is replaced on the way."""
# needs: plugin:lmdb namespace:mount
# stages: full:gcc full:asan
import contextlib
import itertools
import os
import re
import shutil
import subprocess
import threading
import time

import dkvctl
from nodes import Tap, equal, note, tests_of, wait_for
from small_disks import MIB, SmallCluster

DISK_MIB = 192
# A node measures its disk every second.
MEASUREMENT_S = 5


class Operator:
    """Does what `dkvctl status` says, and nothing else."""

    def __init__(self, cluster):
        self.cluster, self.done = cluster, []

    def node(self, name):
        return next(node for node in self.cluster.nodes if node.name == name)

    def running(self):
        return [node for node in self.cluster.nodes if node.process]

    def start_empty(self, name):
        if not self.node(name).process:
            self.node(name).start()
            wait_for(self.node(name).answers, "the new node")

    def replace(self, name):
        dkvctl.run(self.running(), "members", "replace", name)

    def delete_keys(self):
        dkvctl.run(self.running(), "del", "--prefix", "bulk/")

    def free_space(self, name, mib):
        """Other files may have less. The node may also take as much again meanwhile, and then asks for it again."""
        self.node(name).free(min(int(mib) * MIB, os.path.getsize(self.node(name).path + "/filler")))
        measured = time.monotonic() + MEASUREMENT_S
        wait_for(lambda: self.node(name).missing_mib() != int(mib) or time.monotonic() > measured, "a new shortage")

    def defragment(self, name):
        answer = self.node(name).defragment()
        if answer != {}:
            self.node(name).free(int(re.search(r"free (\d+) MiB more", answer[1])[1]) * MIB)

    def step(self):
        """Follows the first advice that asks for more than waiting. True once there is none left."""
        status = self.cluster.status()
        remedies = [(r"Check that dkvd runs on (\w+)", self.start_empty),
                    (r'run "dkvctl members replace (\w+)"', self.replace),
                    (r"or delete keys; see", self.delete_keys),
                    (r"The disk of (\w+) .*`etcdctl defrag` would return", self.defragment),
                    (r"^(\w+) lacks (\d+) MiB of disk space", self.free_space)]
        acted = set()
        for (pattern, remedy), text in itertools.product(remedies, status["next_steps"] + status["warnings"]):
            if (match := re.search(pattern, text)) and acted <= {self.start_empty}:
                if text not in self.done:
                    note(text)
                self.done.append(text)
                remedy(*match.groups())
                acted.add(remedy)
        return status["health"] == "healthy" and not acted

    def follow_status(self):
        self.done.clear()
        wait_for(self.step, "a healthy cluster")
        return "\n".join(self.done)


@contextlib.contextmanager
def steady_writer(node):
    """Gives the keys whose puts were acknowledged."""
    acknowledged, has_ended = [], threading.Event()

    def write():
        for i in itertools.count():
            if has_ended.wait(0.05):
                return
            if node.ask("PUT", f"/kv/steady/{i}", f"steady/{i}").status in (201, 204):
                acknowledged.append(f"steady/{i}")
    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield acknowledged
    finally:
        has_ended.set()
        thread.join()


def lose(node):
    """The files of other programs stay."""
    node.kill()
    shutil.rmtree(node.path + "/data")


def test_following_the_status_leads_from_half_full_to_full_and_back():
    with SmallCluster(3, DISK_MIB, has_etcd=True) as cluster:
        first, _, last = cluster.nodes
        operator = Operator(cluster)
        first.fill("kept/", 50)
        kept = {f"kept/{i}": first.get(f"kept/{i}") for i in range(50)}
        for node in cluster.nodes:
            node.leave_free(DISK_MIB * MIB // 2)
        equal(operator.follow_status(), "")

        with steady_writer(first) as acknowledged:
            for batch in itertools.count():
                first.fill(f"bulk/{batch}/", 20)
                # Disks fill slowly. At full speed this one would be full before its next measurement.
                time.sleep(0.2)
                if all(node.missing_mib() for node in cluster.nodes):
                    break
            status = cluster.status()
            equal(status["health"], "healthy", status)

            lose(last)
            wait_for(lambda: cluster.status()["health"] != "healthy", "the loss")
            done = operator.follow_status()
            assert "members replace n3" in done and "lacks" in done, done
            assert not any("snapshot.failed" in node.log() for node in cluster.nodes)

            # A full node can win some space back before status is asked, so the disks may have to fill again.
            for batch in range(10):
                first.fill_disk(f"bulk/last/{batch}/")
                operator.step()
                if any("delete keys" in text for text in operator.done[len(done.splitlines()):]):
                    break
            else:
                raise AssertionError(f"status never advises deletes: {operator.done}")
            operator.follow_status()
            wait_for(lambda: operator.step() and all(node.percent_used() < 65 for node in cluster.nodes), "the space")
            count = len(acknowledged)
            wait_for(lambda: len(acknowledged) > count, "another write")

        note(f"{len(acknowledged)} writes; in use: {[round(node.percent_used()) for node in cluster.nodes]} %")
        for node in cluster.nodes:
            node.kill()
        cluster.start()
        for node in cluster.nodes:
            equal([key for key in acknowledged if node.get(key) != key.encode()], [])
            equal([key for key, value in kept.items() if node.get(key) != value], [])


@contextlib.contextmanager
def outrunning_the_stopped_follower(cluster):
    """Yields the leader for writes. Until it has compacted its log, the follower would catch up without a snapshot."""
    def log_base():
        with open(leader.path + "/data/wal/base", "rb") as file:
            return int.from_bytes(file.read()[56:64], "little")

    leader = cluster.leader()
    applied = leader.info()["applied_index"]
    yield leader
    wait_for(lambda: log_base() > applied + 1, "the compaction")


def test_a_follower_keeps_its_history_if_only_the_file_would_fit_without_it():
    with SmallCluster(3, 512, conf="[snapshot]\ncatch_up_size = 0\n") as cluster:
        leader, follower = cluster.leader(), cluster.follower()
        for _ in range(350):
            leader.fill("setting", 1)
        wait_for(lambda: follower.info()["history"]["disk_bytes"] > 25 * MIB, "files of the history")
        # A start can free some of the log.
        follower.stop()
        cluster.start()
        follower.stop()
        with outrunning_the_stopped_follower(cluster) as leader:
            leader.fill("data/", 1000)
        follower.leave_free(68 * MIB)
        follower.start()
        wait_for(lambda: follower.log().count("lacks") > 1 or "history.disk_full" in follower.log(), "two offers")
        assert "history.disk_full" not in follower.log()
        wait_for(follower.missing_mib, "the warning")


def follower_that_needs_a_snapshot(cluster, count, size, versions=60):
    """Gives it stopped, and the path of a value that only the files of its history have."""
    leader, follower = cluster.leader(), cluster.follower()
    leader.put("setting", "good")
    earlier = f"/kv/setting?revision={leader.info()['revision']}"
    for _ in range(versions):
        leader.fill("setting", 1)
    leader.put("setting", "bad")
    wait_for(lambda: follower.info()["history"]["disk_bytes"] > versions * 70_000, "files of the history")
    follower.stop()
    cluster.start()
    follower.stop()
    if count > 0:
        with outrunning_the_stopped_follower(cluster) as leader:
            leader.fill("data/", count, size)
    return follower, earlier


def test_a_follower_keeps_its_history_if_the_pages_of_a_snapshot_would_not_fit():
    """The file has 40 MiB, and its values take half as much again in pages."""
    with SmallCluster(3, 320, conf="[snapshot]\ncatch_up_size = 0\n") as cluster:
        follower, earlier = follower_that_needs_a_snapshot(cluster, 7500, 5500)
        follower.leave_free(60 * MIB)
        follower.start()
        wait_for(lambda: follower.log().count("for its data") > 1 or "restore_failed" in follower.log(), "two offers")
        assert "history.disk_full" not in follower.log() and "restore_failed" not in follower.log()
        follower.free(wait_for(follower.missing_mib, "the warning") * MIB)
        wait_for(lambda: "snapshot.installed" in follower.log(), "the installation")
        assert "history.disk_full" not in follower.log() and "restore_failed" not in follower.log()
        wait_for(lambda: follower.ask_settled("GET", earlier).body == b"good", "the history")


def test_a_snapshot_is_installed_where_it_barely_fits():
    with SmallCluster(3, 320, conf="[snapshot]\ncatch_up_size = 0\n") as cluster:
        follower, _ = follower_that_needs_a_snapshot(cluster, 400, 100_000)
        follower.leave_free(70 * MIB)
        follower.start()
        wait_for(lambda: "snapshot.installed" in follower.log(), "the installation")


def test_the_log_that_a_snapshot_replaces_counts_as_free():
    """File and pages take 40 MiB each, and fit only with the 40 MiB of the follower's log."""
    with SmallCluster(3, 320, conf="[snapshot]\ncatch_up_size = 0\n[history]\ndisk_size = 0\n") as cluster:
        follower, usual = cluster.follower(), cluster.configuration
        follower.stop()
        cluster.configuration = lambda node: usual(node).replace("log_size = 2MiB", "log_size = 64MiB")
        cluster.start()
        leader = cluster.leader()
        for _ in range(360):
            leader.fill("setting", 1)
        leader.put("setting", "last")
        equal(follower.get("setting"), b"last")
        follower.stop()
        with outrunning_the_stopped_follower(cluster) as leader:
            leader.fill("data/", 400)
        follower.leave_free(50 * MIB)
        follower.start()
        wait_for(lambda: "snapshot.installed" in follower.log(), "the installation")


def test_a_follower_asks_for_space_on_the_own_disk_of_its_storage():
    """The history is larger than what is missing, but on the other disk."""
    with SmallCluster(3, 320, conf="[snapshot]\ncatch_up_size = 0\n") as cluster:
        follower, earlier = follower_that_needs_a_snapshot(cluster, 300, 100_000, versions=300)
        store = follower.path + "/data/store"
        shutil.copytree(store, store + ".copy")
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=20m,mode=700", "none", store], check=True)
        shutil.copytree(store + ".copy", store, dirs_exist_ok=True)
        follower.start()
        wait_for(lambda: "for its data" in follower.log(), "a refusal")
        missing = wait_for(follower.missing_mib, "the warning")
        subprocess.run(["mount", "-o", f"remount,size={20 + missing}m", store], check=True)
        wait_for(lambda: "snapshot.installed" in follower.log(), "the installation")
        wait_for(lambda: follower.ask_settled("GET", earlier).body == b"good", "the history")


def test_a_follower_on_rocksdb_gives_up_its_history_for_a_file_that_then_fits():
    """The file has 40 MiB, and its values take next to nothing in the storage."""
    with SmallCluster(3, 320, "rocksdb", "[snapshot]\ncatch_up_size = 0\n") as cluster:
        follower, _ = follower_that_needs_a_snapshot(cluster, 0, 0, versions=350)
        with outrunning_the_stopped_follower(cluster) as leader:
            for i in range(400):
                leader.put(f"data/{i}", "x" * 100_000)
        follower.leave_free(30 * MIB)
        follower.start()
        wait_for(lambda: "snapshot.installed" in follower.log(), "the installation")
        assert "history.disk_full" in follower.log()


def test_status_advises_no_deletes_that_cannot_reach_a_full_follower():
    with SmallCluster(3, 256, conf="[history]\ndisk_size = 0\n", has_etcd=True) as cluster:
        leader, follower = cluster.leader(), cluster.follower()
        follower.leave_free(0)
        # This is more than the follower's reserves, and what it is sent beyond its log.
        leader.fill("bulk/", 700)
        step = f"Free disk space on {follower.name}, where deleting keys no longer helps"
        wait_for(lambda: step in " ".join(cluster.status()["next_steps"]), "the advice")
        assert "or delete keys" not in " ".join(cluster.status()["next_steps"])
        dkvctl.run([leader], "del", "--prefix", "bulk/")
        Operator(cluster).follow_status()


tap = Tap()
for test in tests_of(dict(globals())):
    if "rocksdb" in test.__name__ and not os.path.exists(os.environ["DKV_PLUGIN_PATH"] + "/rocksdb.so"):
        tap.skip(test.__name__, "the plugin rocksdb is not built")
    else:
        tap.run(test)
tap.finish()
