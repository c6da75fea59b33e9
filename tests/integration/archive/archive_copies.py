"""What a data directory and a backup file tell about the archive, where the bucket alone cannot."""
# stages: full:gcc full:asan tsan
import os
import shutil
from pathlib import Path

from buckets import KEY, OTHER_KEY, Archive, dkvctl, expect, flush, new_directory, replace_file
from nodes import Cluster, Tap, equal, tests_of, wait_for

DEGRADED, DATA, DAMAGE = 5, 65, 70


def one_node(archive, conf="", **keys):
    return Cluster(1, conf=archive.conf(interval="1h", **keys) + conf)


def check(archive, node):
    return archive.dkvd("--archive-check", "--set", f"node.data_dir={node.path}")


def write(node, key):
    """The first flush waits for the base and the claims, so that the key is in a segment."""
    flush(node)
    node.put(key, "value")
    return flush(node)


def copy_of(node, archive):
    cluster = one_node(archive)
    shutil.copytree(node.path, cluster.nodes[0].path)
    return cluster


def assert_recovers(archive, keys):
    expect(archive.dkvd("--archive-extract", new_directory() / "backup"), 0, f", {keys} keys")


def assert_stands_by(node, why):
    def has_said_why():
        archive = node.ask("GET", "/node").json()["archive"]
        assert not archive["recoverable"], "it has taken the archive"
        return why in (archive["error"] or "")

    wait_for(has_said_why, why)
    expect(dkvctl(node, "status"), DEGRADED, "DEGRADED", "NOT recoverable", "dkvctl archive takeover")


def test_the_check_misses_no_loss_of_the_newest_objects():
    archive = Archive()
    with Cluster(2, conf=archive.conf(interval="1h")) as cluster:
        for node in cluster.nodes:
            write(node, node.name)
        flush(cluster.nodes[0])
    for node in cluster.nodes:
        expect(check(archive, node), 0)
    max(archive.directory.glob("*/log/*")).unlink()
    for node in cluster.nodes:
        expect(check(archive, node), DAMAGE, "has lost all after revision")
    for folder in archive.directory.iterdir():
        shutil.rmtree(folder)
    expect(check(archive, node), DAMAGE, "no base backup of this cluster")
    expect(check(Archive(), node), 0, "compare skipped")
    saved = Path(node.path, "ARCHIVE")
    whole = saved.read_bytes()
    for damaged in b"", whole[:40], whole[:70] + b"f" + whole[71:], bytes(len(whole)), 9 * whole:
        saved.write_bytes(damaged)
        expect(check(archive, node), DAMAGE, "the file ARCHIVE")


def test_a_moved_node_goes_on_and_the_check_of_its_old_place_fails():
    archive = Archive()
    with one_node(archive) as cluster:
        old = cluster.nodes[0]
        write(old, "a")
        old.stop()
    with copy_of(old, archive) as cluster:
        moved = cluster.nodes[0]
        write(moved, "b")
        expect(check(archive, old), DATA, "one of the two is a copy")
        moved.kill()
        os.rename(moved.path, moved.path + "-renamed")
        moved.path += "-renamed"
        cluster.start()
        write(moved, "c")
        expect(check(archive, moved), 0, "compare ok")
    assert_recovers(archive, 3)


def test_a_copy_of_a_running_node_is_not_recovered():
    archive = Archive()
    with one_node(archive) as cluster:
        original = cluster.nodes[0]
        write(original, "a")
        original.pause()
        same_url, other_url = copy_of(original, archive), copy_of(original, Archive())
        original.resume()
        with other_url:
            write(other_url.nodes[0], "b")
        with same_url:
            copy = same_url.nodes[0]
            copy.put("b", "value")
            copy.stop()
            same_url.start()
            assert_stands_by(copy, "had not stopped")
            assert_recovers(archive, 1)
            wait_for(lambda: list(archive.directory.glob("writer/*-challenge")))
            flush(original)
            assert_stands_by(copy, "one of the two is a copy")
    assert_recovers(archive, 1)


def test_only_a_backup_with_all_writes_takes_the_archive():
    archive, backups = Archive(), new_directory()

    def found(name):
        restore = "wait" if name == "new" else "no"
        return one_node(archive, f"[backup]\nrestore_from = {backups / name}", restore=restore)

    with one_node(archive) as cluster:
        node = cluster.nodes[0]
        for name in "old", "new":
            write(node, name)
            expect(dkvctl(node, "snapshot", "save", backups / name), 0)
        # The entries of an election are no writes.
        node.stop()
        cluster.start()
        flush(node)
    with found("old") as cluster:
        assert_stands_by(cluster.nodes[0], "the archive has later writes")
        expect(dkvctl(cluster.nodes[0], "snapshot", "save", backups / "foreign"), 0)
    with found("foreign") as cluster:
        assert_stands_by(cluster.nodes[0], "another cluster than the backup")
    assert_recovers(archive, 2)
    with found("new") as cluster:
        write(cluster.nodes[0], "later")
    assert_recovers(archive, 3)
    with found("old") as cluster:
        assert_stands_by(cluster.nodes[0], "the archive has later writes")
        expect(dkvctl(cluster.nodes[0], "archive", "takeover", "--yes"), 0)
    assert_recovers(archive, 1)


def test_a_pruned_timeline_leaves_no_claim():
    archive = Archive()
    with one_node(archive) as cluster:
        write(cluster.nodes[0], "a")
    first, = (path.parent.name for path in archive.directory.glob("*/base"))
    with one_node(archive, restore="no") as cluster:
        expect(dkvctl(cluster.nodes[0], "archive", "takeover", "--yes"), 0)
    expect(archive.dkvd("--archive-prune", "--yes", "--timeline", first), 0)
    equal([path.name.split("-")[-1] for path in archive.directory.glob("writer/*")], ["takeover"])


def test_a_node_without_the_newest_key_uploads_nothing_until_it_has_it():
    archive = Archive()
    with one_node(archive) as cluster:
        node, with_key = cluster.nodes[0], cluster.conf
        write(node, "old")
        replace_file(archive["key_file"], f"{OTHER_KEY}\n{KEY}")
        write(node, "new")
        node.stop()
        objects = set(archive.directory.rglob("*"))
        replace_file(archive["key_file"], KEY)
        for cluster.conf in archive.conf(key_file="", encrypt="no"), with_key:
            cluster.start()
            node.put("later", "value")
            wait_for(lambda: node.ask("GET", "/node").json()["archive"]["recoverable"] is not None)
            expect(dkvctl(node, "status"), DEGRADED, "NOT recoverable", "n1 cannot read", "key: ", "present bundle")
            node.stop()
            equal(set(archive.directory.rglob("*")), objects)
        cluster.start()
        replace_file(archive["key_file"], f"{OTHER_KEY}\n{KEY}")
        flush(node)
    assert_recovers(archive, 3)
    equal(len(list(archive.directory.glob("*/base/*"))), 1)


def test_a_takeover_goes_on_without_a_lost_key_and_deletes_nothing():
    archive = Archive()
    with one_node(archive) as cluster:
        node = cluster.nodes[0]
        write(node, "old")
        node.stop()
        objects = set(archive.directory.rglob("*"))
        replace_file(archive["key_file"], OTHER_KEY)
        cluster.start()
        assert_stands_by(node, "n1 cannot read")
        wait_for(lambda: dkvctl(node, "archive", "takeover", "--yes")[0] == 0)
        write(node, "new")
    assert_recovers(archive, 2)
    expect(check(archive, node), 0)
    assert objects < set(archive.directory.rglob("*"))


def test_a_corrupted_key_check_is_repaired_also_after_an_old_key_was_dropped():
    archive, key_check_offset = Archive(), 48
    with one_node(archive) as cluster:
        node = cluster.nodes[0]
        write(node, "old")
        for keys, pattern in (f"{OTHER_KEY}\n{KEY}", "*/log/*"), (OTHER_KEY, "*/base/*/done"):
            replace_file(archive["key_file"], keys)
            write(node, "new")
            newest = max(archive.directory.glob(pattern))
            data = bytearray(newest.read_bytes())
            data[key_check_offset] ^= 1
            newest.write_bytes(data)
            flush(node)
            assert_recovers(archive, 2)


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
