"""Real nodes on the storage rocksdb. rocksdb_long.py runs the scenarios that take longer."""
# ThreadSanitizer does not see the atomics of a library that was built without it.
# stages: full:gcc asan
import base64
import contextlib
import glob
import itertools
import os
import random
import shutil
import subprocess
import threading

from nodes import SRCDIR, WORK, Cluster, Tap, equal, note, tests_of, wait_for

SAMPLE = SRCDIR + "/tests/integration/samples/data_rocksdb_1.tar.xz"
# The log is cut all the time, so a node depends on its storage or on a peer's snapshot.
SHORT_LOG = "[snapshot]\nlog_size = 64KiB\nkeep_size = 0\ncatch_up_size = 0\n"
LITTLE_MEMORY = '[storage "rocksdb"]\ncache_size = 64K\nwrite_buffer = 64K\n'
CACHE = '[storage "cache"]\nwraps = rocksdb\nsize = 1M\n'
rng = random.Random(1)


def state(node):
    return node.ask("GET", "/node").json()


def stat(node, name):
    return state(node)["storage_stats"][name]


def try_write(node, items):
    puts = [{"put": {"key": key, "value_b64": base64.b64encode(value).decode()}} for key, value in items]
    return node.ask_settled("POST", "/txn", {"then": puts}).status


def write(node, prefix, count, size):
    items = [(f"{prefix}{i:06}", rng.randbytes(size)) for i in range(count)]
    for at in range(0, count, 128):
        equal(try_write(node, items[at:at + 128]), 200)
    return dict(items)


def check(node, content):
    equal(node.ask_settled("GET", "/kv/?count=1").json()["count"], len(content))
    for key in rng.sample(sorted(content), min(len(content), 20)):
        equal(node.get(key), content[key])


def delete(node, prefix):
    equal(node.ask_settled("DELETE", "/kv/?prefix=" + prefix).status, 200)


def wait_for_one_digest(cluster):
    wait_for(lambda: len({state(node)["digest"] for node in cluster.nodes}) == 1, "equal digests")


def exchange(storages, conf=""):
    """One node goes through these storages, while the others run on rocksdb and take writes."""
    with Cluster(3, "rocksdb", SHORT_LOG + LITTLE_MEMORY + conf) as cluster:
        node, other = cluster.nodes[:2]
        content = write(other, "small", 500, 50)
        for step, storage in enumerate(storages):
            node.stop()
            content |= write(other, f"away{step}/", 50, 3000)
            cluster.storage = storage
            cluster.start()
            content |= write(node, "small", 100, 50)
            equal(state(node)["storage"], storage)
            check(node, content)
            wait_for_one_digest(cluster)


def test_quick_exchange_in_a_running_cluster():
    exchange(["trie", "rocksdb"])


def test_quick_largest_records_through_a_restore_and_a_crash_under_the_cache():
    with Cluster(1, "cache", CACHE) as cluster:
        node = cluster.nodes[0]
        content = {"k" * 4096: rng.randbytes(2 << 20), "empty": b""}
        for key, value in content.items():
            node.put(key, value)
        backup = node.ask_settled("GET", "/snapshot").body
        node.put("later", "gone")
        equal(node.ask_settled("PUT", "/snapshot", backup).status, 200)
        check(node, content)
        node.kill()
        cluster.start()
        check(node, content)
        equal(len(glob.glob(node.path + "/store/rocksdb/db.*")), 1)


def test_quick_history_survives_a_crash_after_flushes_that_nobody_asked_for():
    with Cluster(1, "rocksdb", LITTLE_MEMORY) as cluster:
        node, past = cluster.nodes[0], {}
        while stat(node, "flushes") < 3:
            value = rng.randbytes(20000)
            past[node.ask_settled("PUT", "/kv/key", value).headers["ETag"].strip('"')] = value
        node.kill()
        cluster.start()
        for revision, value in past.items():
            equal(node.ask_settled("GET", "/kv/key?revision=" + revision).body, value)


def test_quick_files_of_format_1_are_read():
    cluster = Cluster(1, "rocksdb")
    node = cluster.nodes[0]
    cluster.configuration = lambda _: (f"[node]\nname = n1\ndata_dir = {node.path}\n[storage]\nplugin = rocksdb\n"
                                       f"[http]\nlisten = 127.0.0.1:{node.port}\n")
    subprocess.run(["tar", "-x", "--no-same-owner", "-f", SAMPLE, "-C", cluster.directory], check=True)
    old_tables = glob.glob(node.path + "/store/rocksdb/db.1/*.sst")
    assert old_tables
    with cluster:
        check(node, {"small": b"value", "blob": b"b" * 5000})
        wait_for(lambda: not any(map(os.path.exists, old_tables)), "tables with partitioned indexes")
        check(node, {"small": b"value", "blob": b"b" * 5000})
        equal(sorted(os.listdir(node.path + "/store/rocksdb")), ["db.1", "reserve"])


def test_quick_descriptors_are_reserved():
    def check_config(open_files):
        return subprocess.run(
            ["prlimit", "--nofile=400:400", os.environ["TEST_DKVD"], "--dev", "--check-config",
             "--set", "http.listen=127.0.0.1:0", "--set", "storage.plugin=rocksdb",
             "--set", f"storage.rocksdb.path={WORK}/unused", "--set", f"storage.rocksdb.open_files={open_files}"],
            capture_output=True, text=True)

    equal(check_config(100).returncode, 0)
    refused = check_config(300)
    assert refused.returncode == 78 and "400 of them for its storage" in refused.stderr, refused


def test_long_exchange_with_each_storage():
    def is_built(name):
        return os.path.exists(f"{os.environ['DKV_PLUGIN_PATH']}/{name}.so")

    others, conf = list(filter(is_built, ["lmdb", "memory", "cache"])), CACHE
    with contextlib.ExitStack() as stack:
        if is_built("redis") and shutil.which("redis-server"):
            socket = WORK + "/redis.sock"
            server = subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", socket, "--save", "",
                                       "--dir", WORK], stdout=subprocess.DEVNULL)
            stack.enter_context(server)
            stack.callback(server.terminate)
            others.append("redis")
            conf += f'[storage "redis"]\nserver = {socket}\n'
        exchange([storage for other in others for storage in (other, "rocksdb")], conf)


def test_long_mass_delete_gives_the_space_back():
    with Cluster(1, "rocksdb", '[storage "rocksdb"]\nflush_interval = 5s\n') as cluster:
        node = cluster.nodes[0]
        write(node, "gone/", 100000, 20)
        content = write(node, "kept/", 10, 20)
        wait_for(lambda: stat(node, "file_bytes") > 2000000, "a flush")
        delete(node, "gone/")
        check(node, content)
        wait_for(lambda: stat(node, "file_bytes") < 500000, "a compaction")


@contextlib.contextmanager
def small_disk(path=WORK + "/disk", mib=32):
    os.makedirs(path, exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mib}m,mode=700", "none", path], check=True)
    try:
        yield path
    finally:
        subprocess.run(["umount", "-l", path], check=True)


def fill_up(path):
    with open(path + "/filler", "ab", 0) as file, contextlib.suppress(OSError):
        while True:
            file.write(bytes(1 << 16))


def fill_and_delete(size):
    with small_disk() as disk, Cluster(1, "rocksdb", f'[storage "rocksdb"]\npath = {disk}/db\n') as cluster:
        node = cluster.nodes[0]
        content = write(node, "kept/", 10, size)
        for batch in itertools.count():
            status = try_write(node, [(f"gone/{i}/{batch}", rng.randbytes(size)) for i in range(50000 // size)])
            if status != 200:
                break
        equal(status, 507)
        assert stat(node, "file_bytes") > 20 << 20
        delete(node, "gone/")
        try:
            wait_for(lambda: stat(node, "file_bytes") < 16 << 20, "free space")
        finally:
            note(f"{shutil.disk_usage(disk).free} bytes are free: {state(node)['storage_stats']}")
        wait_for(lambda: try_write(node, content.items()) == 200, "a write")
        check(node, content)


def test_long_deletes_free_a_disk_full_of_small_values():
    fill_and_delete(500)


def test_long_deletes_free_a_disk_full_of_blobs():
    fill_and_delete(10000)


def test_long_deleting_every_second_blob_frees_a_disk_that_the_log_shares():
    cluster = Cluster(1, "rocksdb")
    node = cluster.nodes[0]
    with small_disk(node.path, 200), cluster:
        for batch in itertools.count():
            items = [(f"{i % 2}/{batch}/{i}", rng.randbytes(20000)) for i in range(20)]
            if try_write(node, items) == 507:
                break
        full_bytes = stat(node, "file_bytes")
        delete(node, "0/")
        wait_for(lambda: stat(node, "file_bytes") < full_bytes, "free space")
        for batch in range(full_bytes // 4 // 400000):
            items = [(f"new/{batch}/{i}", rng.randbytes(20000)) for i in range(20)]
            wait_for(lambda: try_write(node, items) == 200, f"write {batch}")


def test_long_restart_on_a_disk_that_another_program_has_filled():
    with small_disk() as disk, Cluster(1, "rocksdb", f'[storage "rocksdb"]\npath = {disk}/db\n') as cluster:
        node = cluster.nodes[0]
        content = write(node, "kept/", 500, 500)
        node.kill()
        fill_up(disk)
        cluster.start()
        check(node, content)
        wait_for(lambda: try_write(node, [("new", b"")]) == 507, "a refusal")
        delete(node, "kept/")
        os.remove(disk + "/filler")
        wait_for(lambda: try_write(node, [("new", b"")]) == 200, "a write")
        check(node, {"new": b""})


@contextlib.contextmanager
def kept_full(path):
    def keep_filling():
        with open(path + "/filler", "ab", 0) as file:
            while not done.wait(0.001):
                with contextlib.suppress(OSError):
                    while True:
                        file.write(bytes(4096))

    done, filler = threading.Event(), threading.Thread(target=keep_filling)
    fill_up(path)
    filler.start()
    try:
        yield
    finally:
        done.set()
        filler.join()
        os.remove(path + "/filler")


def test_long_reads_and_deletes_go_on_while_another_program_keeps_the_disk_full():
    cluster = Cluster(1, "rocksdb")
    node = cluster.nodes[0]
    with small_disk(node.path, 200), cluster:
        content = write(node, "small/", 500, 50) | write(node, "large/", 500, 10000)
        with kept_full(node.path):
            for stop in (node.kill, node.stop, node.kill):
                wait_for(lambda: stat(node, "reserve_bytes") == 0, "a flush")
                for key in rng.sample(sorted(content), 10):
                    delete(node, key)
                    del content[key]
                check(node, content)
                stop()
                cluster.start()
                check(node, content)
        content["new"] = b"value"
        wait_for(lambda: try_write(node, [("new", b"value")]) == 200, "a write")
        node.stop()
        cluster.start()
        check(node, content)


def test_long_an_idle_node_returns_the_space_of_expired_keys():
    with Cluster(1, "rocksdb") as cluster:
        node = cluster.nodes[0]
        content = write(node, "kept/", 100, 50)
        for i in range(30):
            node.put(f"gone/{i}", rng.randbytes(200000), "?ttl=10s")
        node.stop()
        cluster.start()
        wait_for(lambda: stat(node, "size_bytes") < 500000, "a compaction")
        check(node, content)


def test_long_damaged_files_are_set_aside_and_rebuilt():
    def flip(path):
        with open(path, "r+b") as file:
            byte = file.read(11)[10]
            file.seek(10)
            file.write(bytes([byte ^ 4]))

    with Cluster(3, "rocksdb", SHORT_LOG) as cluster:
        content = write(cluster.leader(), "key", 100, 3000)
        harms = [("MANIFEST-*", flip), ("CURRENT", os.remove), ("*.blob", os.remove), ("CURRENT", flip),
                 ("*.sst", flip), ("*.sst", lambda path: os.truncate(path, 100))]
        for node, (pattern, harm) in zip(itertools.cycle(cluster.nodes), harms):
            wait_for_one_digest(cluster)
            node.stop()
            damaged = node.path + "/store/rocksdb/damaged"
            shutil.rmtree(damaged, ignore_errors=True)
            for path in glob.glob(f"{node.path}/store/rocksdb/db.*/{pattern}"):
                harm(path)
            node.start()
            wait_for(lambda: os.path.exists(damaged) and node.is_ready(), "a repair of " + pattern)
            check(node, content)


def main(group):
    tap = Tap()
    for test in tests_of(globals(), group):
        tap.run(test)
    tap.finish()


if __name__ == "__main__":
    main("quick")
