"""After dkvctl purge, a search of all files finds no old value. purge_long.py runs the longer scenarios."""
# needs: plugin:lmdb
import base64
import contextlib
import copy
import ctypes
import ctypes.util
import glob
import itertools
import json
import os
import random
import re
import shutil
import subprocess
import threading
import urllib.request

from etcd_cluster import EtcdCluster
from nodes import BUILDDIR, Cluster, PATIENCE_S, Tap, equal, tests_of, wait_for

# Nothing in it repeats, so LZ4 and LZF leave its first occurrence in each block as it is.
SECRET = b"Zq7#xW2!pL9$vK4%mB6&tR1*yH8(dN3)"
PIECES = [SECRET[i:i + 8] for i in range(0, len(SECRET), 8)]
FAST = "[raft]\nelection_timeout = 1s\n"
# Commits before the purge would reuse the pages that have the secret.
RARE_COMMITS = '[storage "lmdb"]\ncommit_interval = 1h\n'
ZSTD = ctypes.CDLL(ctypes.util.find_library("zstd"))
# This value is stored as a frame, which hides the secret.
LARGE = bytes(random.Random(1).choices(b"abcdefgh", k=20000)) + SECRET * 50


def frame_pieces(value):
    """They also find a frame that is split, or partly overwritten."""
    frame, length = ctypes.create_string_buffer(len(value)), ctypes.c_size_t(len(value))
    size = ZSTD.ZSTD_compress(frame, length, value, length, 1)
    return [frame[at:at + 12] for at in (100, size // 2, size - 100)]


FRAME_PIECES = frame_pieces(LARGE)


def zstd_frames(data):
    """Huffman codes hide even the first occurrence, so each frame is unpacked, and the frames in it too."""
    for magic in re.finditer(re.escape(b"\x28\xb5\x2f\xfd"), data):
        frame = ctypes.c_void_p(ctypes.cast(data, ctypes.c_void_p).value + magic.start())
        size = ZSTD.ZSTD_findFrameCompressedSize(frame, ctypes.c_size_t(len(data) - magic.start()))
        if size > 0:
            stated = ZSTD.ZSTD_getFrameContentSize(frame, ctypes.c_size_t(size))
            out = ctypes.create_string_buffer(stated if 0 < stated <= 32 << 20 else 1 << 20)
            ZSTD.ZSTD_decompress(out, ctypes.c_size_t(len(out)), frame, ctypes.c_size_t(size))
            yield out.raw
            yield from zstd_frames(out.raw)


def holders(*directories, pieces=(*PIECES, *FRAME_PIECES)):
    """The files that have a piece of the secret, relative to their directory."""
    found = set()
    for directory in directories:
        for path in glob.glob(directory + "/**", recursive=True):
            with contextlib.suppress(FileNotFoundError, IsADirectoryError), open(path, "rb") as file:
                data = file.read()
                if any(piece in text for text in (data, *zstd_frames(data)) for piece in pieces):
                    found.add(os.path.relpath(path, directory))
    return found


def folders(*directories, **search):
    return {name.split("/")[0] for name in holders(*directories, **search)}


def ctl(cluster, *words, code=0):
    urls = ",".join(node.url for node in cluster.nodes)
    done = subprocess.run([BUILDDIR + "/dkvctl", "--endpoints", urls, "--timeout", "60s", *words], text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=3 * PATIENCE_S)
    equal(done.returncode, code, done.stdout + done.stderr)
    return done.stdout + done.stderr


def store_secret(node):
    node.put("kept", "for good")
    node.put("small", SECRET)
    # A node compresses once it knows the versions of all members.
    wait_for(lambda: node.put("large", LARGE) or holders(node.path + "/wal", pieces=FRAME_PIECES), "a frame")
    node.put("l" * 900, SECRET)
    equal(node.ask_settled("PUT", "/kv/receipt", SECRET, {"Idempotency-Key": "once"}).status, 201)
    equal(node.ask_settled("PUT", "/kv/kept", SECRET, {"If-None-Match": "*"}).status, 412)


def delete_secret(node):
    node.put("small", "harmless")
    for key in "large", "l" * 900, "receipt":
        node.ask_settled("DELETE", "/kv/" + key)


def restart(cluster):
    """It also brings the values into the storages' files."""
    for node in cluster.nodes:
        node.get("kept")
        node.stop()
        cluster.start()


def join(cluster):
    node = cluster.start_joining()
    wait_for(lambda: cluster.nodes[0].ask("POST", "/cluster/members", {"name": node.name}).status == 200)
    cluster.start()
    return node


def leak(cluster):
    store_secret(cluster.nodes[0])
    restart(cluster)
    delete_secret(cluster.nodes[0])


def serves(node):
    return SECRET in node.ask_settled("GET", "/history/?prefix=&previous=1").body


def check_clean(*nodes):
    for node in nodes:
        equal(holders(node.path), set(), node.name)
        assert not serves(node)
        equal([node.get(key) for key in ("kept", "small", "large")], [b"for good", b"harmless", None])


def await_done(node):
    wait_for(lambda: node.ask_settled("GET", "/purge").json()["done"], "the end of the purge")


def log_of(node):
    with open(node.path + ".log") as log:
        return log.read()


@contextlib.contextmanager
def load(cluster):
    """A client of each node writes and reads. No acknowledged write may be lost."""
    stop, written, wrong = threading.Event(), [], []

    def run(node):
        for i in itertools.takewhile(lambda _: not stop.wait(0.01), itertools.count()):
            node.put(f"load/{node.name}/{i}", "v")
            written.append(f"load/{node.name}/{i}")
            wrong.extend({node.get("kept")} - {b"for good"})

    threads = [threading.Thread(target=run, args=(node,), daemon=True) for node in cluster.nodes]
    for thread in threads:
        thread.start()
    try:
        yield
        assert all(thread.is_alive() for thread in threads)
    finally:
        stop.set()
    for thread in threads:
        thread.join()
    equal(wrong, [])
    for node in cluster.nodes:
        assert all(node.get(key) == b"v" for key in written[::5])


def await_secret_in(cluster, places):
    for pieces in PIECES, FRAME_PIECES:
        wait_for(lambda: all(folders(node.path, pieces=pieces) >= places for node in cluster.nodes),
                 f"the secret in {places}")


def purge_under_load(storage, conf, places):
    with Cluster(3, storage, FAST + conf) as cluster:
        store_secret(cluster.nodes[0])
        restart(cluster)
        if storage == "rocksdb":
            # It compacts deleted values away as soon as it is idle.
            await_secret_in(cluster, {"store"})
        delete_secret(cluster.nodes[0])
        await_secret_in(cluster, places)
        ctl(cluster, "purge", code=2)
        assert serves(cluster.nodes[0])
        with load(cluster):
            said = ctl(cluster, "purge", "--yes")
            check_clean(*cluster.nodes)
        assert all(node.name + ": done" in said for node in cluster.nodes), said
        lines = sorted(line for node in cluster.nodes for line in log_of(node).splitlines() if "=purge." in line)
        equal(["purge.begins" in line for line in lines], [True, False] * 3, lines)
        for node in cluster.nodes:
            node.kill()
        cluster.start()
        await_done(cluster.nodes[0])
        check_clean(*cluster.nodes)
        equal([log_of(node).count("purge.begins") for node in cluster.nodes], [1, 1, 1])


def test_short_lmdb_purges_one_node_at_a_time():
    purge_under_load("lmdb", RARE_COMMITS, {"wal", "store", "history"})


def test_long_lmdb_serves_during_its_copy():
    with Cluster(3, "lmdb", "[raft]\nelection_timeout = 10s\n") as cluster:
        leader = cluster.leader()
        fill(leader, 10000, 3000)
        term = leader.ask("GET", "/node").json()["term"]
        # The new file waits for this backup, which is not read meanwhile.
        with urllib.request.urlopen(leader.url + "/snapshot", timeout=PATIENCE_S) as backup:
            leader.ask_settled("POST", "/purge")
            wait_for(lambda: backup.read(16384) and os.path.exists(leader.path + "/store/lmdb/rewrite"))
            leader.put("during", "the copy")
            equal(leader.get("during"), b"the copy")
            assert os.path.exists(leader.path + "/store/lmdb/rewrite")
            backup.read()
        await_done(leader)
        wait_for(lambda: "storage.checked" in log_of(leader).split("purge.begins")[1], "a scrub of the new file")
        equal(leader.ask("GET", "/node").json()["term"], term)


def test_long_memory():
    purge_under_load("memory", "[snapshot]\nlog_size = 4KiB\n", {"wal", "history"})


def test_long_cache_with_threads():
    conf = '[storage "cache"]\nwraps = lmdb\n[threads]\napply = yes\nworkers = 2\n'
    purge_under_load("cache", RARE_COMMITS + conf, {"store"})


def test_rocksdb_with_each_compression():
    purge_under_load("rocksdb", "", {"wal"})
    with Cluster(1, "rocksdb", '[storage "rocksdb"]\ncompression = zstd\n') as cluster:
        node = cluster.nodes[0]
        store_secret(node)
        restart(cluster)
        assert {name.split(".")[-1] for name in holders(node.path + "/store")} >= {"sst", "blob"}
        shutil.copytree(node.path + "/store/rocksdb/db.1", node.path + "/store/rocksdb/damaged")
        delete_secret(node)
        ctl(cluster, "purge", "--yes")
        check_clean(node)


def test_redis_writes_its_files_again():
    cluster = Cluster(1, "redis")
    files, socket = cluster.directory + "/redis", cluster.directory + "/s"
    cluster.conf = f'[storage "redis"]\nserver = {socket}\n'
    os.mkdir(files)

    def redis(*words):
        return subprocess.run(["redis-cli", "-s", socket, *words], capture_output=True, check=True).stdout

    server = subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", socket, "--dir", files,
                               "--appendonly", "yes"], stdout=subprocess.DEVNULL)
    try:
        with cluster:
            node = cluster.nodes[0]
            store_secret(node)
            redis("SAVE")
            delete_secret(node)
            equal([len(folders(files, pieces=pieces)) for pieces in (PIECES, FRAME_PIECES)], [2, 2])
            redis("ACL", "SETUSER", "default", "-bgsave")
            assert "denies BGSAVE" in ctl(cluster, "purge", "--yes", code=1)
            redis("ACL", "SETUSER", "default", "+bgsave")
            # A former prefix is named, also among many keys, and those of others are not.
            former, data = redis("KEYS", "*").split(), redis("KEYS", "*data").strip()
            redis("EVAL", "for i = 1, 25000 do redis.call('SET', i, '') end", "0")
            redis("HSET", "other:data", "", redis("HGET", data, "").strip() + b"0")
            node.stop()
            cluster.conf += "prefix = second:\n"
            cluster.start()
            assert f'prefix "{data.decode().removesuffix("data")}"' in ctl(cluster, "purge", "--yes", code=1)
            redis("UNLINK", *former)
            ctl(cluster, "purge", "--yes")
            equal(holders(files), set())
            check_clean(node)
    finally:
        server.kill()
        server.wait()


def test_short_a_single_node_with_recycled_segments_and_snapshots():
    with Cluster(1, "trie", "[snapshot]\nlog_size = 8MiB\nkeep_size = 0\n") as cluster:
        node = cluster.nodes[0]
        store_secret(node)

        def is_everywhere():
            for _ in range(8):
                node.put("large", SECRET * 30000)
            return {name.split(".")[-1] for name in holders(node.path)} >= {"seg", "spare", "snap"}

        wait_for(is_everywhere)
        delete_secret(node)
        ctl(cluster, "purge", "status", code=3)
        ctl(cluster, "purge", "--yes")
        check_clean(node)
        node.kill()
        cluster.start()
        check_clean(node)


def test_long_what_repairs_restores_and_other_plugins_have_left():
    with Cluster(1, "lmdb") as cluster:
        node, backup = cluster.nodes[0], cluster.directory + "/saved"
        store_secret(node)
        ctl(cluster, "snapshot", "save", backup)
        ctl(cluster, "snapshot", "restore", backup, "--yes")
        delete_secret(node)
        os.mkdir(node.path + "/store/rocksdb")
        for name in (f"wal/{1:016x}-{1:016x}.entry", f"wal/{9:016x}-{9:016x}.cut", f"wal/{99:016x}.old",
                     "snap/receive.tmp", "history/copy.tmp", "backup/a.tmp", "store/lmdb/damaged.mdb",
                     "store/rocksdb/1.sst"):
            with open(f"{node.path}/{name}", "wb") as file:
                file.write(SECRET)
        equal(folders(node.path), {"wal", "snap", "history", "backup", "store", "restore"})
        assert "store/rocksdb in its data directory" in ctl(cluster, "purge", "--yes", code=1)
        shutil.rmtree(node.path + "/store/rocksdb")
        await_done(node)
        replaced, = holders(node.path)
        assert f"n1: {node.path}/{replaced}" in ctl(cluster, "purge", "status", code=1)


def test_short_a_blocked_purge_shows_and_unfinished_backups_go():
    cluster = Cluster(1)
    node, backups = cluster.nodes[0], cluster.directory + "/backups"
    cluster.conf = f"[backup]\ndir = {backups}\n"
    foreign = {"dkv-n1-b-0123456789ab-scheduled.tmp", "dkv-n2-0123456789ab-scheduled.tmp", "notes.tmp"}
    os.mkdir(backups)
    for name in foreign | {"dkv-n1-0123456789ab-scheduled.tmp", "dkv-n1-replaced.tmp"}:
        with open(f"{backups}/{name}", "wb") as file:
            file.write(SECRET)
    with cluster:
        os.makedirs(node.path + "/store/lmdb")
        node.ask_settled("POST", "/purge")
        wait_for(lambda: "store/lmdb" in (node.ask("GET", "/node").json()["purge_pending"] or ""))
        wait_for(lambda: "n1 has not finished the purge: store/lmdb" in ctl(cluster, "status"))
        assert b"\ndkv_purge_pending 1" in node.ask("GET", "/metrics").body
        os.rmdir(node.path + "/store/lmdb")
        await_done(node)
        wait_for(lambda: b"\ndkv_purge_pending 0" in node.ask("GET", "/metrics").body)
        assert "finished the purge" not in ctl(cluster, "status")
        assert "needs another purge" in ctl(cluster, "purge", "status")
        equal(holders(backups), foreign)


def test_long_a_member_that_is_down_purges_when_it_returns():
    with Cluster(3, "lmdb", FAST) as cluster:
        leak(cluster)
        *others, absent = cluster.nodes
        absent.kill()
        assert "n3 is down, and purges when it returns" in ctl(cluster, "purge", "--yes", code=1)
        check_clean(*others)
        assert holders(absent.path)
        # A restore replaces the replicated state, and must keep the purge in it.
        ctl(cluster, "snapshot", "save", cluster.directory + "/saved")
        ctl(cluster, "snapshot", "restore", cluster.directory + "/saved", "--yes")
        cluster.start()
        await_done(others[0])
        check_clean(*cluster.nodes)


def fill(node, count, size, prefix="fill/"):
    rng = random.Random(2)
    for first in range(0, count, 100):
        puts = [{"put": {"key": f"{prefix}{i:06}", "value_b64": base64.b64encode(rng.randbytes(size)).decode()}}
                for i in range(first, first + 100)]
        equal(node.ask_settled("POST", "/txn", {"then": puts}).status, 200)


def crash_in_the_midst(storage, new_folder):
    with Cluster(1, storage) as cluster:
        node = cluster.nodes[0]
        fill(node, 10000, 3000)
        for is_there in (lambda: node.ask("GET", "/purge").json()["members"][0]["state"] == "log",
                         lambda: os.path.exists(f"{node.path}/store/{storage}/{new_folder}")):
            leak(cluster)
            digest = node.ask("GET", "/node").json()["digest"]
            node.ask_settled("POST", "/purge")
            wait_for(lambda: is_there() or (node.ask("GET", "/purge").json()["done"] and
                                            node.ask("POST", "/purge") is None))
            node.kill()
            cluster.start()
            await_done(node)
            check_clean(node)
            equal(node.ask("GET", "/node").json()["digest"], digest)


def test_long_a_crash_in_the_midst():
    crash_in_the_midst("lmdb", "rewrite")


def test_rocksdb_after_a_crash_in_the_midst():
    crash_in_the_midst("rocksdb", "new")


def purge_on_a_small_disk(storage):
    cluster = Cluster(1, storage, "[history]\ndisk_size = 0\n[snapshot]\nlog_size = 4MiB\nkeep_size = 0\n")
    node = cluster.nodes[0]
    os.mkdir(node.path)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=320m,mode=700", "none", node.path], check=True)
    try:
        with cluster:
            fill(node, 16000, 3000)
            leak(cluster)
            # A snapshot in progress would change the free space.
            node.stop()
            with open(node.path + "/filler", "wb") as filler:
                os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(node.path).free - (12 << 20))
            cluster.start()
            assert "space" in ctl(cluster, "purge", "--yes", code=1)
            equal(node.get("kept"), b"for good")
            os.remove(node.path + "/filler")
            await_done(node)
            check_clean(node)
    finally:
        subprocess.run(["umount", node.path], check=True)


def test_long_too_little_space():
    purge_on_a_small_disk("lmdb")
    purge_on_a_small_disk("memory")


def test_rocksdb_with_too_little_space():
    purge_on_a_small_disk("rocksdb")


def test_long_the_archive_is_listed_and_can_be_replaced():
    cluster = Cluster(3, "lmdb")

    def archive_to(name):
        os.mkdir(f"{cluster.directory}/{name}")
        cluster.conf = FAST + f"[archive]\nurl = file://{cluster.directory}/{name}\nencrypt = no\n"
        return f"{cluster.directory}/{name}"

    old = archive_to("old")
    with cluster:
        ctl(cluster, "archive", "flush")
        leak(cluster)
        assert "new prefix" in ctl(cluster, "purge", "--yes", code=1)
        check_clean(*cluster.nodes)
        listed = cluster.nodes[0].ask("GET", "/purge/archive").json()["objects"]
        assert holders(old) and all(any(run["first"] <= name <= run["last"] for run in listed) for name in holders(old))
        assert not any("archive.gap" in log_of(node) for node in cluster.nodes)
        new = archive_to("new")
        restart(cluster)
        ctl(cluster, "archive", "flush")
        equal(holders(new), set())
        assert "new prefix" not in ctl(cluster, "purge", "status")


def test_long_watches_and_locks_outlast_it_and_a_new_node_is_clean():
    with Cluster(2, "lmdb", FAST) as cluster:
        node = cluster.nodes[0]
        leak(cluster)
        equal(node.ask_settled("POST", "/lock/held?ttl=600s").status, 200)
        with urllib.request.urlopen(node.url + "/watch?key=later", timeout=PATIENCE_S) as watch:
            ctl(cluster, "purge", "--yes")
            node.put("later", "seen")
            assert any(b'"seen"' in line for line in watch)
        equal(node.ask_settled("POST", "/lock/held?ttl=600s").status, 409)
        new = join(cluster)
        await_done(node)
        check_clean(new)


def test_long_a_plugin_without_rewrite_is_named():
    with Cluster(1, "delay", '[storage "delay"]\nwraps = lmdb\n') as cluster:
        leak(cluster)
        assert "has no rewrite()" in ctl(cluster, "purge", "--yes", code=1)
        assert folders(cluster.nodes[0].path) <= {"store"}


def test_short_only_an_admin_may_purge():
    with Cluster(1, tokens=True) as cluster:
        node = cluster.nodes[0]
        token = node.ask_settled("PUT", "/access/tokens/app", {"rules": ["allow write *"]}).json()["token"]
        for request in ("POST", "/purge"), ("GET", "/purge"), ("GET", "/purge/archive"):
            equal(node.ask(*request, token=token).status, 403)
        equal(node.ask("GET", "/purge").json(), {"revision": 0, "done": False, "members": []})


def etcd(node, path, lines=0, **fields):
    gateway = copy.copy(node)
    gateway.port = node.etcd_port
    return gateway.ask_settled("POST", "/v3/" + path, json.dumps(fields), lines=lines)


def defragment(storage, count, size):
    with EtcdCluster(1, storage) as cluster:
        node = cluster.nodes[0]

        def files_after_deleting(digits):
            keys = [f"fill/{i:06}" for i in range(count) if i % 10 in digits]
            for at in range(0, len(keys), 100):
                node.ask_settled("POST", "/txn", {"then": [{"delete": {"key": key}} for key in keys[at:at + 100]]})
            equal(etcd(node, "maintenance/defragment").status, 200)
            newest = max(glob.glob(f"{node.path}/store/*/d[ab][t.]*"))
            return (newest, os.stat(newest).st_ino), int(etcd(node, "maintenance/status").json()["dbSize"])

        fill(node, count, size)
        revision, value = node.ask("GET", "/revision").json()["revision"], node.get("fill/000001")
        before = files_after_deleting(())
        equal(files_after_deleting(())[0], before[0], "nothing can be won")
        after = files_after_deleting((1, 2, 3, 5, 6, 8))
        assert after[1] < before[1] * 0.6, (before, after)
        equal(files_after_deleting(())[0], after[0])
        equal(node.ask("GET", f"/kv/fill/000001?revision={revision}").body, value)
        equal(node.ask("GET", "/node").json()["keys"], count * 4 // 10)


def test_etcd_defragment_shrinks_lmdb():
    defragment("lmdb", 5000, 200)


def test_rocksdb_shrinks_by_defragment():
    if can_run("etcd"):
        defragment("rocksdb", 5000, 200)
        defragment("rocksdb", 1000, 3000)


def can_run(group):
    if group == "etcd":
        with open(BUILDDIR + "/config.h") as config:
            return "\n#define HAVE_ETCD" in config.read()
    if group == "redis" and not shutil.which("redis-server"):
        return False
    return group in ("short", "long") or bool(glob.glob(f"{os.environ['DKV_PLUGIN_PATH']}/*{group}.so"))


def main(namespace, *groups):
    tap = Tap()
    for group in groups:
        for test in tests_of(dict(namespace), group):
            if can_run(group):
                tap.run(test)
            else:
                tap.skip(test.__name__, "needs " + group)
    tap.finish()


if __name__ == "__main__":
    main(globals(), "short", "etcd")
