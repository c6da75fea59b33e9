"""With the defaults, no restore, save, purge or missing volume loses data or a backup unasked."""
import json
import shutil

from buckets import Archive, dkvctl, expect, flush, new_directory, new_file
from nodes import Cluster, Tap, equal, tests_of, wait_for

FAILED, DATA = 1, 65


def save(node, path=None):
    path = path or new_directory() / "backup"
    expect(dkvctl(node, "snapshot", "save", path), 0)
    return path


def lose(node):
    node.stop()
    shutil.rmtree(node.path)


def assert_waits(node, *texts):
    wait_for(lambda: all(text in node.ask("GET", "/node").body.decode() for text in texts), texts[0])
    equal(node.ask("GET", "/kv/key").status, 503)


def test_a_restore_is_refused_while_a_lock_is_held():
    with Cluster(2) as cluster:
        node = cluster.follower()
        node.put("price", "old")
        backup = save(node)
        node.put("price", "new")
        lease = node.ask_settled("PUT", "/kv/service?ttl=1h", "no lock").headers["dkv-lease"]
        fence = node.ask_settled("POST", "/lock/job?ttl=1h", "").json()["fence"]
        expect(dkvctl(node, "snapshot", "restore", "--yes", backup), FAILED, '"job"', "--end-locks")
        equal(node.ask_settled("DELETE", f"/lock/job?fence={fence}").status, 204)

        ticket = f"/kv/elected/{int(lease, 16):x}"
        node.ask_settled("PUT", f"{ticket}?lease={lease}", "as etcd's clients lock")
        assert "elected/" in node.ask_settled("PUT", "/snapshot", backup.read_bytes()).json()["detail"]
        equal((node.get("price"), json.loads(dkvctl(node, "snapshot", "list", "-o", "json")[1])), (b"new", []))
        node.ask_settled("DELETE", ticket)
        expect(dkvctl(node, "snapshot", "restore", "--yes", backup), 0)

        node.ask_settled("POST", "/lock/job?ttl=1h", "")
        expect(dkvctl(node, "snapshot", "restore", "--yes", "--end-locks", backup), 0)
        equal((node.get("price"), node.ask_settled("GET", "/kv/job").status), (b"old", 404))


def test_only_the_same_cluster_replaces_a_backup():
    archive = Archive()
    with Cluster(1, conf=archive.conf(restore="if-present")) as cluster:
        node = cluster.nodes[0]
        node.put("key", "value")
        backup = save(node, save(node, new_file("")))
        flush(node)
        expect(archive.dkvd("--archive-extract", backup), 0)
        lose(node)
        cluster.start()
        flush(node)
        for path, why in (backup, "another cluster"), (new_file("notes"), "no intact backup"):
            before = path.read_bytes()
            expect(dkvctl(node, "snapshot", "save", path), FAILED, why, "--overwrite")
            expect(archive.dkvd("--archive-extract", path), DATA, why, "--overwrite")
            equal((path.read_bytes(), list(path.parent.iterdir())), (before, [path]))
        expect(dkvctl(node, "snapshot", "save", "--overwrite", backup), 0)
        expect(archive.dkvd("--archive-extract", path, "--overwrite"), 0)
        save(node, path)


def test_a_forgotten_source_does_not_beat_the_archive():
    source = Archive()
    with Cluster(1, conf=source.conf()) as first:
        first.nodes[0].put("key", "old")
        backup = f"[backup]\nrestore_from = {save(first.nodes[0])}\n"
        flush(first.nodes[0])
    timeline = next(source.directory.glob("*/base")).parent.name
    archive = Archive()
    for own, conf, why in (
            (archive, archive.conf(restore="if-present") + backup, "the archive has later writes"),
            (copy := Archive(), copy.conf(restore="required", restore_from=source["url"]), "data of its own"),
            (source, source.conf(restore="required", restore_from=f"{source['url']}/{timeline}"), "continues it")):
        with Cluster(1, conf=conf) as cluster:
            node = cluster.nodes[0]
            equal(node.get("key"), b"old")
            node.put("key", "new")
            flush(node)
            lose(node)
            node.start()
            assert_waits(node, why, "restore_from")
            node.stop()
            cluster.conf = own.conf(restore="required")
            cluster.start()
            equal(node.get("key"), b"new")
    with Cluster(1, conf=archive.conf(restore="no") + backup) as cluster:
        equal(cluster.nodes[0].get("key"), b"old")


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
