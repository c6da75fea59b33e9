"""Empty nodes beside an archive with data recover it, or wait."""
# needs: plugin:lmdb
# stages: full:gcc full:asan
import os
import re
import shlex
import shutil
from pathlib import Path

from bundles import (DKVCTL, DKVD, admin, attempt, await_voters, bundle, init, install, run, run_tests, running,
                     start_three, stop)
from buckets import Archive, dkvctl, flush
from nodes import PATIENCE_S, Cluster, equal, wait_for

NOT_FOUND, DATA = 3, 65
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


run_tests(globals())
