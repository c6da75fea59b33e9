"""Empty nodes beside an archive with data recover it, or wait.

Without arguments, only a sample runs, or with TEST_FULL all scenarios."""
# needs: plugin:lmdb
# stages: gcc full:asan
import os
import re
import shlex
import shutil
import sys
from pathlib import Path

from bundles import (DKVCTL, DKVD, admin, attempt, await_voters, bundle, init, install, run, run_tests, running,
                     start_three, stop)
from buckets import Archive, dkvctl, expect, flush, new_directory
from mixed_cluster import log_of
from nodes import PATIENCE_S, Cluster, equal, wait_for

NOT_FOUND, DATA, CONFIG = 3, 65, 78
NO = "[archive]\nrestore = no\n"
MAJORITY = "\n[cluster]\nbootstrap = yes\n"


def archive_flag():
    os.mkdir("archive")
    return f"--archive=file://{Path.cwd()}/archive"


def write(key):
    admin("archive", "flush")
    admin("put", key, "value")
    admin("archive", "flush")


def lose(*names):
    for name in names:
        running[name].kill()
        running.pop(name).wait()
        shutil.rmtree(name)


def ctl(*words):
    return attempt(DKVCTL, "--config=prod/admin.conf", "--timeout=1s", *words)


def await_stall(cause):
    def status():
        text = " ".join(ctl("status").stdout.split())
        assert "takeover" not in text, text
        return cause in text and text
    text = wait_for(status, cause)
    for flags in (), ("--stale",):
        assert ctl("get", "a", *flags).returncode not in (0, NOT_FOUND)
    return text


def test_bundles_recover_also_after_a_replacement():
    start_three(archive_flag())
    write("a")
    lose("n3")
    bundle("replace", "n3")
    install("n1", "n2", "n3")
    admin("members", "replace", "n3")
    await_voters(3)
    write("b")
    lose("n1", "n2", "n3")
    install("n1", "n2", "n3")
    equal([admin("get", key) for key in "ab"], ["value"] * 2)


def test_a_stalled_recovery_names_the_way_to_the_last_good_revision():
    flag = archive_flag()
    init("n1=127.0.0.1", flag)
    install("n1")
    write("a")
    write("b")
    lose("n1")
    os.rename("prod", "right")
    init("n1=127.0.0.1", flag)
    install("n1")
    assert "another cluster may use this archive.url" in " ".join(await_stall("key: no key").split())
    lose("n1")
    shutil.rmtree("prod")
    os.rename("right", "prod")
    max(Path("archive").glob("*/log/*")).write_bytes(b"corrupted")
    install("n1")
    command = re.search(r'"dkvd (.*?)"', await_stall("with archive.restore = no"))[1]
    run(DKVD, "--config=n1/etc/dkv/dkv.conf", *shlex.split(command))
    os.makedirs("n1/etc/dkv/conf.d", exist_ok=True)
    Path("n1/etc/dkv/conf.d/restore.conf").write_text(
        f"[backup]\nrestore_from = {Path.cwd()}/FILE\n[archive]\nrestore = no\n")
    stop("n1")
    install("n1")
    equal(admin("get", "a"), "value")
    admin("archive", "takeover")


def wipe_and_start(nodes):
    for node in nodes:
        shutil.rmtree(node.path)
        node.start()


def assert_wait(nodes, cause):
    for node in nodes:
        wait_for(lambda: cause in " ".join(dkvctl(node, "status")[1].split()), cause)
        assert "takeover" not in dkvctl(node, "status")[1]
        equal([node.ask(method, "/kv/a").status for method in ("GET", "PUT")], [503, 503])
        assert dkvctl(node, "get", "--stale", "--timeout=1s", "a")[0] not in (0, NOT_FOUND)


def write_and_stop(cluster):
    cluster.nodes[0].put("a", "value")
    flush(cluster.nodes[0])
    for node in cluster.nodes:
        equal(node.get("a"), b"value")
    for node in cluster.nodes:
        node.stop()


def test_without_the_setting_nodes_wait_for_a_decision():
    archive = Archive()
    with Cluster(2, conf=archive.conf()) as cluster:
        write_and_stop(cluster)
        away = archive.directory.rename(f"{archive.directory}.away")
        wipe_and_start(cluster.nodes)
        assert_wait(cluster.nodes, "directory: ")
        away.rename(archive.directory)
        assert_wait(cluster.nodes, "archive.restore = required")
        for node in cluster.nodes:
            node.stop()
        cluster.conf = archive.conf(restore="required")
        cluster.start()
        equal(cluster.nodes[0].get("a"), b"value")


def test_a_first_start_can_do_without_its_missing_archive():
    archive = Archive()
    with Cluster(1, conf=archive.conf() + MAJORITY) as cluster:
        node, = cluster.nodes
        node.stop()
        shutil.rmtree(archive.directory)
        wipe_and_start([node])
        cluster.start()
        node.put("a", "value")
        node.stop()
        cluster.conf = archive.conf()
        wipe_and_start([node])
        assert_wait([node], "archive.restore = no starts the cluster")
        for conf in archive.conf(restore="no"), archive.conf():
            node.stop()
            cluster.conf = conf
            cluster.start()
            node.put("a", "value")


def test_the_defaults_of_the_dump_and_the_sample_wait_too():
    archive = Archive()
    with Cluster(1, conf=archive.conf()) as cluster:
        node, = cluster.nodes
        write_and_stop(cluster)
        for text in run(DKVD, "--config", node.path + ".conf", "--dump-config"), run(DKVD, "--print-sample-config"):
            cluster.conf = archive.conf(restore=re.search(r"^#?restore = (\S+)", text, re.M)[1])
            wipe_and_start([node])
            assert_wait([node], "archive.restore = required")
            node.stop()


def test_a_waiting_majority_leaves_the_survivor_its_data():
    with Cluster(3, "lmdb", Archive().conf() + MAJORITY) as cluster:
        *wiped, survivor = cluster.nodes
        write_and_stop(cluster)
        wipe_and_start(wiped)
        assert_wait(wiped, "archive.restore = required")
        survivor.start()
        equal([node.process.wait(PATIENCE_S) for node in wiped], [DATA, DATA])
        equal(dkvctl(survivor, "get", "--stale", "a"), (0, "value"))


def restart(cluster, conf, loses_data=False):
    for node in cluster.nodes:
        node.kill()
        if loses_data:
            shutil.rmtree(node.path)
    cluster.conf = conf + "[raft]\nelection_timeout = 1s\n"
    for node in cluster.nodes:
        node.start()


def lose_all(cluster, conf):
    restart(cluster, conf, loses_data=True)


def assert_serves(cluster, value):
    cluster.start()
    equal([node.get("key") for node in cluster.nodes], [value] * len(cluster.nodes))


def await_leftover(cluster):
    """Returns the advice, and the line of it that takes the old state again."""
    def advice():
        text = " ".join(dkvctl(node, "status")[1].split())
        return re.search(r"restore = no is left over.*(pass_over = \w+).*", text)

    node = cluster.nodes[0]
    found = wait_for(advice, "the advice")
    wait_for(lambda: any(found[1] in log_of(each) for each in cluster.nodes), "the advice in the log")
    equal([each.ask("GET", "/kv/key").status for each in cluster.nodes], [503] * len(cluster.nodes))
    return found[0], f"[archive]\n{found[1]}\n"


def save(node):
    path = new_directory() / "backup"
    expect(dkvctl(node, "snapshot", "save", path), 0)
    return f"[backup]\nrestore_from = {path}\n"


def write_old_and_new(node):
    node.put("key", "old")
    backup = save(node)
    node.put("key", "new")
    return backup


def take_over_and_write(node, value):
    expect(dkvctl(node, "archive", "takeover", "--yes"), 0)
    node.put("key", value)
    flush(node)


def await_marker(directory, node):
    identity = node.ask("GET", "/node").json()["identity"]
    wait_for(lambda: any(identity + "-" in path.name for path in directory.rglob("*")
                         if "restore-no" in str(path)), "a marker")


def test_restore_no_lets_a_backup_beat_the_archive_once():
    archive = Archive()
    with Cluster(2, conf=archive.conf()) as cluster:
        node = cluster.nodes[0]
        leftover = archive.conf(restore="no") + write_old_and_new(node)
        flush(node)
        lose_all(cluster, leftover)
        assert_serves(cluster, b"old")
        await_marker(archive.directory, node)
        lose_all(cluster, leftover)
        leftover += await_leftover(cluster)[1]
        restart(cluster, leftover)
        assert_serves(cluster, b"old")
        take_over_and_write(node, "newest")
        lose_all(cluster, leftover)
        assert "restore = required and without backup.restore_from" in await_leftover(cluster)[0]
        restart(cluster, archive.conf(restore="required"))
        assert_serves(cluster, b"newest")
        lose_all(cluster, leftover)
        assert_serves(cluster, b"old")


def test_restore_no_starts_empty_once_also_at_other_addresses():
    archive = Archive()
    with Cluster(1, conf=archive.conf(restore="no")) as cluster:
        backup = write_old_and_new(cluster.nodes[0])
        flush(cluster.nodes[0])
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        lose_all(cluster, archive.conf(restore="no") + backup)
        await_leftover(cluster)
        lose_all(cluster, archive.conf(restore="no"))
        leftover = archive.conf(restore="no") + await_leftover(cluster)[1]
        restart(cluster, leftover)
        assert_serves(cluster, None)
        take_over_and_write(node, "newest")
        lose_all(cluster, leftover)
        assert "restore = required" in await_leftover(cluster)[0]
        restart(cluster, archive.conf(restore="required"))
        assert_serves(cluster, b"newest")


def test_restore_no_that_is_written_anew_is_no_leftover():
    archive = Archive()
    with Cluster(1, conf=archive.conf()) as cluster:
        node = cluster.nodes[0]
        first = write_old_and_new(node)
        flush(node)
        with Cluster(1, conf=archive.conf(restore="no") + first) as rehearsal:
            await_marker(archive.directory, rehearsal.nodes[0])
        lose_all(cluster, archive.conf(restore="no") + first)
        assert_serves(cluster, b"old")
        take_over_and_write(node, "second")
        second = save(node)
        take_over_and_write(node, "third")
        lose_all(cluster, archive.conf(restore="no") + second)
        assert_serves(cluster, b"second")
        take_over_and_write(node, "fourth")
        restart(cluster, archive.conf())
        assert_serves(cluster, b"fourth")
        flush(node)
        lose_all(cluster, archive.conf(restore="no") + second)
        assert_serves(cluster, b"second")


def test_restore_no_passes_over_scheduled_backups_once():
    def revision_of(path):
        return int(path.stem.rpartition("-r")[2])

    def await_backup(value):
        node.put("key", value)
        revision = node.ask("GET", "/node").json()["revision"]
        wait_for(lambda: any(revision_of(path) >= revision for path in backups.glob("*-n1-*.backup")), "a backup")

    backups = new_directory()
    schedule = f"[backup]\ndir = {backups}\ninterval = 1s\n"
    with Cluster(2, conf=schedule) as cluster:
        node = cluster.nodes[0]
        old = write_old_and_new(node)
        await_backup("new")
        lose_all(cluster, schedule + old + NO)
        assert_serves(cluster, b"old")
        await_backup("second")
        for source, value in (old, b"old"), ("", None):
            lose_all(cluster, schedule + source + NO)
            leftover = schedule + source + NO + await_leftover(cluster)[1]
            restart(cluster, leftover)
            assert_serves(cluster, value)
            await_backup("last")
        lose_all(cluster, leftover)
        assert "with the newest in backup.restore_from" in await_leftover(cluster)[0]
        newest = max(backups.glob("*.backup"), key=revision_of)
        kept = shutil.copy(newest, new_directory())
        restart(cluster, schedule + f"restore_from = {kept}\n")
        assert_serves(cluster, b"last")


def test_restore_no_is_renewed_only_by_an_identity():
    for value in "yes", "0123456789a", "0" * 33:
        expect(Archive().dkvd("--check-config", restore="no", pass_over=value), CONFIG, "a cluster's identity")
    expect(Archive().dkvd("--check-config", pass_over="0" * 32), 0, "no effect without archive.restore = no")


SAMPLE = test_restore_no_lets_a_backup_beat_the_archive_once, test_restore_no_passes_over_scheduled_backups_once
run_tests(globals() if sys.argv[1:] or os.environ.get("TEST_FULL") else {test.__name__: test for test in SAMPLE})
