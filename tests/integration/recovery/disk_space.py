"""A node knows beforehand whether a snapshot or a defragmentation fits on its disk."""
# needs: cc plugin:lmdb namespace:mount
# stages: full:gcc full:asan
import os
import shutil
import subprocess
from unittest import mock

import dkvctl
from nodes import SRCDIR, WORK, Tap, equal, is_sanitized, tests_of, wait_for
from small_disks import MIB, SmallCluster, value

ADVICE = "Free disk space for a snapshot on {}; the warnings say how much."
AUTO_JOIN = "[cluster]\nauto_join = yes\n"


def write_history(node, count):
    """Gives the path of a value that only the files of the history have."""
    node.put("setting", "good")
    path = f"/kv/setting?revision={node.info()['revision']}"
    for _ in range(count):
        node.fill("setting", 1)
    node.put("setting", "bad")
    wait_for(lambda: node.info()["history"]["disk_bytes"] > 0, "files of the history")
    return path


def restart(node):
    """The sizes of the files are then settled. Until the node has counted its data, it goes by the free space of up
    to a second ago, which a test is about to take."""
    node.stop()
    node.cluster.start()
    wait_for(lambda: node.info()["storage_check"]["result"] == "ok", "the count")


def has_joined(cluster):
    status = cluster.status()
    return status["health"] == "healthy" and status["voters"] == len(cluster.nodes)


def test_a_leader_that_lacks_space_says_how_much_and_keeps_its_history():
    with SmallCluster(1, 128, conf=AUTO_JOIN) as cluster:
        leader = cluster.nodes[0]
        leader.fill("data/", 300)
        earlier = write_history(leader, 30)
        restart(leader)
        equal(leader.missing_mib(), 0)
        leader.leave_free(14 * MIB)
        wait_for(leader.missing_mib, "the warning")
        equal(cluster.status()["health"], "healthy")
        assert leader.is_ready()

        cluster.start_joining()
        wait_for(lambda: "snapshot.lacks_space" in leader.log(), "the refusal")
        assert "snapshot.failed" not in leader.log()
        wait_for(lambda: cluster.status()["next_steps"] == [ADVICE.format("n1")], "the advice")
        equal(leader.ask_settled("GET", earlier).body, b"good")

        missing = leader.missing_mib()
        assert missing < 30, missing
        leader.free(missing * MIB)
        wait_for(lambda: has_joined(cluster), "the new voter")
        equal(leader.ask_settled("GET", earlier).body, b"good")
        wait_for(lambda: leader.missing_mib() == 0, "the end of the warning")


def test_a_snapshot_is_made_where_a_copy_of_the_pages_would_not_fit():
    with SmallCluster(1, 128, conf=AUTO_JOIN + "[history]\ndisk_size = 0\n") as cluster:
        leader = cluster.nodes[0]
        leader.fill("data/", 4000, 2100)
        restart(leader)
        leader.leave_free(13 * MIB)
        assert leader.info()["storage_bytes"] > 15 * MIB
        cluster.start_joining()
        wait_for(lambda: has_joined(cluster), "the new voter")
        assert "snapshot.lacks_space" not in leader.log()


def test_the_history_goes_if_that_lets_the_snapshot_fit():
    with SmallCluster(1, 192, conf=AUTO_JOIN) as cluster:
        leader = cluster.nodes[0]
        leader.fill("data/", 150)
        write_history(leader, 100)
        restart(leader)
        leader.leave_free(10 * MIB)
        cluster.start_joining()
        wait_for(lambda: has_joined(cluster), "the new voter")
        assert "history.disk_full" in leader.log() and "snapshot.failed" not in leader.log()


def snapshot_of_memory_on_a_full_disk():
    def snapshots():
        return node.log().count("snapshot.made")

    def write_unless_full():
        if "wal.full" not in node.log():
            node.ask_settled("PUT", "/kv/setting", value())

    def await_snapshots(total):
        wait_for(lambda: write_unless_full() or snapshots() >= total, "snapshots")

    with SmallCluster(1, 128, "memory", "[history]\ndisk_size = 0\n") as cluster:
        node = cluster.nodes[0]
        node.fill("kept/", 100)
        node.fill("junk/", 50)
        kept = node.get("kept/0")
        await_snapshots(snapshots() + 3)
        node.stop()
        made = snapshots()
        node.leave_free(2 * MIB)
        cluster.start()
        dkvctl.run([node], "del", "--prefix", "junk/")
        await_snapshots(made + 1)
        node.fill("setting", 1)
        node.kill()
        cluster.start()
        equal(node.get("kept/0"), kept)


def test_a_snapshot_of_a_storage_in_memory_gets_the_space_of_one_that_is_of_no_use():
    snapshot_of_memory_on_a_full_disk()


def so_it_does_on_a_file_system_that_may_compress():
    shim, btrfs = WORK + "/shim.so", "0x9123683e"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", shim, SRCDIR + "/tests/platforms/shim.c"], check=True)
    with mock.patch.dict(os.environ, LD_PRELOAD=shim, SHIM_FS_TYPE=btrfs):
        snapshot_of_memory_on_a_full_disk()


def join_with_little_space(free_mib):
    with SmallCluster(1, 128, conf=AUTO_JOIN + "[history]\ndisk_size = 0\n") as cluster:
        cluster.nodes[0].fill("data/", 300)
        new = cluster.add_node()
        new.leave_free(free_mib * MIB)
        new.start()
        wait_for(lambda: new.answers() and cluster.status()["next_steps"] == [ADVICE.format("n2")], "the advice")

        def follow_the_warning():
            if missing := new.missing_mib():
                new.free(missing * MIB)
                wait_for(lambda: new.missing_mib() < missing, "a smaller shortage")
            return has_joined(cluster)
        wait_for(follow_the_warning, "the new voter")
        return new.log()


def test_a_new_member_begins_no_file_that_cannot_fit():
    log = join_with_little_space(30)
    assert "lacks" in log and "wal.full" not in log, log


def test_a_new_member_with_space_for_only_the_file_asks_for_more():
    join_with_little_space(56)


def test_a_full_disk_gets_its_space_back_after_deletes():
    with SmallCluster(1, 64, has_etcd=True) as cluster:
        node = cluster.nodes[0]
        node.put("kept", "for good")
        node.fill_disk("junk/")
        dkvctl.run([node], "del", "--prefix", "junk/")

        def advises_on_a_full_disk():
            """The log may have filled much of the disk, and compaction frees that by itself."""
            node.leave_free(0)
            return any("etcdctl defrag" in text for text in cluster.status()["warnings"])
        wait_for(advises_on_a_full_disk, "the advice")
        unused = node.info()["storage_stats"]["file_bytes"]
        node.leave_free(0)
        wait_for(lambda: node.defragment() == {} and shutil.disk_usage(node.path).free > unused / 2, "the space")
        restart(node)
        equal(node.get("kept"), b"for good")
        assert node.info()["storage_stats"]["reserve_bytes"] > 0


def test_status_advises_a_defragmentation_also_below_the_warning():
    with SmallCluster(1, 128, conf="[history]\ndisk_size = 0\n", has_etcd=True) as cluster:
        node = cluster.nodes[0]
        node.fill("junk/", 300)
        dkvctl.run([node], "del", "--prefix", "junk/")
        restart(node)
        node.leave_free(40 * MIB)
        wait_for(lambda: "`etcdctl defrag` would return" in " ".join(cluster.status()["next_steps"]), "the advice")
        equal(node.defragment(), {})
        wait_for(lambda: cluster.status()["next_steps"] == [], "the end of the advice")
        assert node.percent_used() < 55, node.percent_used()


def test_a_defragmentation_that_cannot_fit_says_what_it_lacks():
    with SmallCluster(1, 128, conf="[history]\ndisk_size = 0\n", has_etcd=True) as cluster:
        node = cluster.nodes[0]
        node.fill("kept/", 200)
        node.fill("junk/", 200)
        dkvctl.run([node], "del", "--prefix", "junk/")
        restart(node)
        node.leave_free(4 * MIB)
        _, text = node.defragment()
        node.free(int(text.split("; free ")[1].split()[0]) * MIB)
        before = shutil.disk_usage(node.path).free
        equal(node.defragment(), {})
        assert shutil.disk_usage(node.path).free > before + 15 * MIB


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
# A sanitizer must be the first library.
if not is_sanitized():
    tap.run(so_it_does_on_a_file_system_that_may_compress)
tap.finish()
