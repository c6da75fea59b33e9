"""A change of backend between all pairs with kills, and with each mishap."""
# needs: plugin:lmdb plugin:redis redis-server namespace:mount
# stages: full:gcc full:asan
import contextlib
import itertools
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from unittest import mock

from migration import Moving, lmdb_at, main, purge_as_advised, rng
from nodes import WORK, Cluster, equal, note, wait_for
from purge import ctl

PASSWORD = "never-stored"
# A node refuses a configuration with a password that everybody may read.
os.umask(0o077)
DURABLE = [name for name in ("lmdb", "rocksdb") if os.path.exists(f"{os.environ['DKV_PLUGIN_PATH']}/{name}.so")]


@contextlib.contextmanager
def redis_server():
    directory = tempfile.mkdtemp(dir=WORK)
    with subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", directory + "/s", "--save", "",
                           "--dir", directory, "--requirepass", PASSWORD], stdout=subprocess.DEVNULL) as server:
        try:
            wait_for(lambda: os.path.exists(directory + "/s"))
            yield directory + "/s"
        finally:
            server.kill()


def redis_at(socket):
    return f'[storage "redis"]\nserver = {socket}\npassword = {PASSWORD}\n'


def tour(names):
    """Gives a walk from the first name that takes each ordered pair once."""
    unused = {name: [other for other in names if other != name] for name in names}
    stack, walk = [names[0]], []
    while stack:
        if unused[stack[-1]]:
            stack.append(unused[stack[-1]].pop())
        else:
            walk.insert(0, stack.pop())
    equal(sorted(zip(walk, walk[1:])), sorted(itertools.permutations(names, 2)))
    return walk


def test_all_pairs_with_kills():
    with redis_server() as socket, Moving() as cluster:
        sections = dict.fromkeys(DURABLE + ["memory", "trie"], "") | {
            "redis": redis_at(socket),
            "cache": '[storage "cache"]\nwraps = under\n[storage "under"]\nplugin = lmdb\n',
            "front": '[storage "front"]\nplugin = cache\nwraps = redis\n' + redis_at(socket) + "database = 1\n"}
        for name in tour(list(sections))[1:]:
            note(f"{cluster.storage} to {name}")
            cluster.pause_copy(name, sections[name])
            cluster.node.kill()
            cluster.configure(name, sections[name])
            cluster.node.start()
            cluster.await_log(rng.choice(["storage.copying", "storage.copied", "storage.changed"]))
            time.sleep(rng.random() / 100)
            cluster.node.kill()
            cluster.change(name, sections[name])
            cluster.write()
            if rng.random() < 0.5:
                cluster.node.kill()


def test_three_nodes_at_once_and_one_whose_old_backend_is_gone():
    with Moving(3) as cluster:
        cluster.change("second", '[storage "second"]\nplugin = lmdb\n')
        cluster.write()
        cluster.configure("memory")
        shutil.rmtree(cluster.node.path + "/store/second")
        assert "unless a peer sends it" in cluster.check_config(0)
        cluster.change("memory")
        assert "storage.not_copied" in cluster.log()
        cluster.await_log("storage.changed")


def test_a_long_copy_answers_probes_and_ends_on_sigterm():
    with Moving() as cluster:
        node = cluster.node
        for _ in range(2):
            cluster.pause_copy("memory")
            cluster.await_log("storage.away")
            equal(node.ask("GET", "/livez").status, 200)
            equal(node.ask("GET", "/readyz").status, 503)
            wait_for(lambda: b"copying, 0 of 10 keys" in node.ask("GET", "/readyz?verbose").body)
            equal(node.ask("GET", "/kv/leased").status, 503)
        refusal = node.ask("PUT", "/kv/refused", "v").json()
        equal(refusal["code"], "storage_away")
        assert "copying, 0 of 10 keys" in refusal["detail"]
        cluster.await_log("storage.change_pending")
        assert "storage.nobody_answers" not in cluster.log()
        cluster.mood.write_text("fine")
        cluster.start()
        cluster.check()


def resize(disk, size):
    subprocess.run(["mount", "-o", f"remount,size={size}", disk], check=True)


def test_a_full_disk_leaves_the_old_data_whole():
    for name in DURABLE:
        cluster = Moving()
        disk = cluster.node.path
        os.mkdir(disk)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=900m,mode=700", "none", disk], check=True)
        section = f'[storage "new"]\nplugin = {name}\n'
        try:
            with cluster:
                for i in range(30):
                    cluster.content[f"large{i}"] = rng.randbytes(1_000_000)
                    cluster.node.put(f"large{i}", cluster.content[f"large{i}"])
                cluster.node.stop()
                resize(disk, shutil.disk_usage(disk).used + (28 << 20))
                assert "the old data is whole" in cluster.fails(74, "new", section)
                assert not os.path.exists(disk + "/store/new")
                resize(disk, shutil.disk_usage(disk).used)
                cluster.configure("new", section)
                cluster.node.start()
                wait_for(lambda: "storage.waiting" in cluster.log() or cluster.node.process.poll(), "a refusal")
                if cluster.node.process.poll():
                    equal(cluster.node.process.wait(), 74)
                cluster.node.kill()
                resize(disk, 900 << 20)
                cluster.change("lmdb")
                cluster.change("new", section)
        finally:
            subprocess.run(["umount", "--lazy", disk], check=True)


def test_a_directory_without_the_record_of_its_backend():
    with Moving() as cluster:
        elsewhere = lmdb_at(cluster.directory + "/elsewhere")
        for name in "lmdb", "memory":
            cluster.node.stop()
            os.remove(cluster.node.path + "/STORAGE")
            cluster.change(name, elsewhere)
            cluster.write()


def test_a_lost_record_of_a_path_gets_advice():
    old = lmdb_at(tempfile.mkdtemp(dir=WORK))
    with Moving(1, "lmdb", old) as cluster:
        cluster.node.stop()
        os.truncate(cluster.node.path + "/STORAGE", 40)
        cluster.configure("lmdb")
        for text in cluster.check_config(0), cluster.fails(70, "lmdb"), cluster.fails(70, "memory"):
            assert "start once with the former storage settings" in text, text
        cluster.change("lmdb", old)


def test_a_directory_that_no_plugin_reads_is_no_old_copy():
    cluster = Moving(1, DURABLE[-1])
    store = cluster.node.path + "/store"
    cluster.sections = f'[storage "{cluster.storage}"]\npath = {store}\n'
    with cluster:
        cluster.node.stop()
        os.remove(cluster.node.path + "/STORAGE")
        os.makedirs(store + "/kept/by_hand")
        cluster.change(cluster.storage, cluster.sections)
        wait_for(lambda: os.path.exists(cluster.node.path + "/STORAGE"))
        cluster.node.stop()
        assert "storage.old_copy" not in cluster.log()


@contextlib.contextmanager
def node_with_older_log(count, storage):
    with Cluster(count, "lmdb", '[storage "new"]\nplugin = lmdb\n[raft]\nelection_timeout = 1s\n') as cluster:
        node = cluster.nodes[0]
        node.put("key", "old")
        node.stop()
        shutil.copytree(node.path + "/wal", node.path + "-wal")
        cluster.start()
        node.put("key", "new")
        equal(node.get("key"), b"new")
        for each in cluster.nodes:
            each.stop()
        shutil.rmtree(node.path + "/wal")
        os.rename(node.path + "-wal", node.path + "/wal")
        cluster.storage = storage
        yield node


def test_a_single_node_with_an_older_log_serves_no_older_data():
    with node_with_older_log(1, "new") as node:
        node.start()
        wait_for(lambda: node.process.poll(), "a refusal")
        equal(node.process.wait(), 70)
        assert "store/lmdb has writes that the log lacks" in Path(node.path + ".log").read_text()


def test_a_survivor_with_an_older_log_continues_from_the_former_backend():
    for storage in "new", "memory":
        with node_with_older_log(2, storage) as node:
            subprocess.run([os.environ["TEST_DKVD"], "--recover-alone", node.path], input=b"yes\n", check=True,
                           capture_output=True)
            for _ in range(2):
                node.start()
                wait_for(node.is_ready)
                equal(node.get("key"), b"new")
                node.kill()


def test_a_moved_database_and_two_names_for_it():
    with Moving() as cluster:
        moved = cluster.directory + "/moved"
        cluster.configure("lmdb", lmdb_at(moved))
        os.rename(cluster.node.path + "/store/lmdb", moved)
        cluster.check_config(0)
        os.symlink(moved, moved + "-link")
        for path in moved, moved + "-link", moved + "/inside":
            cluster.change("lmdb", lmdb_at(path))
            cluster.write()
            equal("storage.copying" in cluster.log(), path.endswith("inside"))
            equal("storage.old_copy" in cluster.log(), path.endswith("inside"))
        assert f"lmdb at {moved}-link/data.mdb" in cluster.log()


def test_a_copied_directory_uses_its_own_files_and_refuses_the_writes_of_the_other():
    with Moving() as cluster:
        node, shared = cluster.node, lmdb_at(cluster.directory + "/shared")
        node.stop()
        shutil.copytree(node.path, node.path + "-copy")
        cluster.change("lmdb", shared)
        node.put("key0", "of the original")
        node.stop()
        shutil.rmtree(node.path)
        node.path += "-copy"
        assert "another copy of this data directory" in cluster.fails(65, "lmdb", shared)
        cluster.change("memory")
        cluster.await_log(f"lmdb at {node.path}/store/lmdb")


def test_the_data_of_somebody_else_is_left_alone():
    with Moving() as other, Moving() as cluster:
        other.node.stop()
        assert "another" in cluster.fails(65, "lmdb", lmdb_at(other.node.path + "/store/lmdb"))
        cluster.change("memory", lmdb_at(other.node.path + "/store/lmdb"))
        cluster.await_log("storage.old_copy")
        assert other.node.path not in cluster.log()
        other.change("lmdb")


def test_a_corrupted_source_is_named_and_a_corrupted_target_is_replaced():
    with Moving() as cluster:
        old, new = Path(cluster.node.path, "store/lmdb/data.mdb"), Path(cluster.directory, "new/data.mdb")
        cluster.node.stop()
        intact = old.read_bytes()
        corrupted = intact.replace(cluster.content["key3"][:16], bytes(16))
        old.write_bytes(corrupted)
        assert "the data is in lmdb" in cluster.fails(70, "memory")
        assert old.read_bytes() == corrupted
        old.write_bytes(intact)
        new.parent.mkdir()
        new.write_bytes(corrupted)
        cluster.change("lmdb", lmdb_at(new.parent))


def test_a_missing_plugin_is_named():
    with Moving() as cluster:
        plugins = tempfile.mkdtemp(dir=WORK)
        for name in "memory", "tcp":
            shutil.copy(f"{os.environ['DKV_PLUGIN_PATH']}/{name}.so", plugins)
        with mock.patch.dict(os.environ, DKV_PLUGIN_PATH=plugins):
            for text in cluster.fails(70, "memory"), cluster.check_config(78):
                assert "the data is in lmdb" in text and "its plugin is not installed" in text, text
        cluster.change("memory")


def test_redis_under_another_name_and_on_another_server():
    with contextlib.ExitStack() as first_server, redis_server() as second:
        first = first_server.enter_context(redis_server())
        with Moving(1, "redis", redis_at(first)) as cluster:
            record = Path(cluster.node.path, "STORAGE")
            assert PASSWORD not in record.read_text()
            cluster.change("redis", f'[storage "redis"]\nserver = unix://:{PASSWORD}@{first}\n')
            cluster.write()
            assert "storage.old_copy" not in cluster.log() and PASSWORD not in record.read_text()
            cluster.node.stop()
            first_server.close()
            cluster.change("redis", redis_at(second))
            cluster.await_log("storage.old_copy")
            assert first in cluster.log() and PASSWORD not in cluster.log()
            cluster.node.stop()
            shutil.rmtree(cluster.node.path + "/snap")
            os.mkdir(cluster.node.path + "/snap")
            for text in cluster.fails(70, "memory"), cluster.check_config(78):
                assert "the data is in redis at server " + second in text, text
            cluster.change("redis", redis_at(second))


def cache_over(plugin, path):
    return f'[storage "cache"]\nwraps = {plugin}\n[storage "{plugin}"]\npath = {path}\n'


def data_in(volume):
    return [str(path) for pattern in ("data.mdb", "db.*") for path in Path(volume).glob(pattern)]


def test_a_purge_finds_a_former_backend_around_the_present_one_also_without_a_record():
    for plugin, is_recorded in itertools.product(DURABLE, (True, False)):
        cluster = Moving(1, "cache")
        volume = cluster.directory + "/volume"
        cluster.sections = cache_over(plugin, volume)
        with cluster:
            old = data_in(volume)
            cluster.change("lmdb", lmdb_at(volume + "/inside" if plugin == "lmdb" else volume))
            cluster.await_log("storage.old_copy")
            if not is_recorded:
                os.remove(cluster.node.path + "/STORAGE")
            cluster.change("lmdb", cluster.sections)
            purge_as_advised(cluster, *old)


def test_a_purge_leaves_a_former_path_to_the_node_that_has_it_now():
    for plugin in DURABLE:
        volume = tempfile.mkdtemp(dir=WORK)
        with Moving(1, "cache", cache_over(plugin, volume)) as cluster:
            cluster.change("lmdb")
            shutil.rmtree(volume)
            with Moving(1, "cache", cache_over(plugin, volume)):
                purge_as_advised(cluster)


def test_a_purge_finds_a_former_backend_whose_record_was_set_aside():
    cluster = Moving()
    cluster.sections = lmdb_at(cluster.directory + "/volume")
    with cluster:
        cluster.change("lmdb")
        cluster.await_log("storage.old_copy")
        os.renames(cluster.node.path + "/STORAGE", cluster.node.path + "/removed/STORAGE")
        cluster.change("lmdb")
        purge_as_advised(cluster, cluster.directory + "/volume/data.mdb")


def test_a_purge_waits_for_the_old_copy_outside_the_data_directory():
    old = tempfile.mkdtemp(dir=WORK)
    with Moving(1, "lmdb", lmdb_at(old)) as cluster:
        cluster.change("memory")
        cluster.change("memory")
        assert old in ctl(cluster, "purge", "--yes", code=1)
        shutil.rmtree(old)
        ctl(cluster, "purge", "--yes")


def test_a_purge_names_a_renamed_copy_in_the_store_directory():
    with Moving() as cluster:
        old = cluster.node.path + "/store/lmdb"
        cluster.change("lmdb", lmdb_at(cluster.directory + "/volume"))
        cluster.await_log("storage.old_copy")
        os.rename(old + "/data.mdb", old + "/kept")
        purge_as_advised(cluster, old + "/kept")


def test_a_purge_leaves_similar_names_on_a_volume():
    for plugin in DURABLE:
        cluster = Moving(1, "cache")
        volume = cluster.directory + "/volume"
        cluster.sections = cache_over(plugin, volume)
        with cluster:
            old = data_in(volume)
            cluster.change("lmdb")
            for name in "db.backup1", "db.2026-12-31":
                os.mkdir(f"{volume}/{name}")
            purge_as_advised(cluster, *old)


main(globals())
