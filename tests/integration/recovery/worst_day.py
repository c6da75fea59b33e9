"""Rebuilt clusters, restores without room, and backup volumes that come and go."""
# needs: redis-server redis-cli namespace:mount
# stages: full:gcc full:asan tsan
# order: first
import contextlib
import functools
import http.client
import json
import os
import random
import re
import shutil
import subprocess
from pathlib import Path

from buckets import Archive, flush
from nodes import BUILDDIR, PATIENCE_S, WORK, Cluster, Tap, equal, free_port, quote, tests_of, wait_for

MIB = 1 << 20
VALUE = b"v" * (MIB // 2)
KEYS = 24


@functools.cache
def backup():
    """12 MiB of keys, and one lock."""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        for i in range(KEYS):
            node.put(f"k{i}", VALUE)
        lock(node, "old")
        return node.ask_settled("GET", "/snapshot").body


def lock(node, name):
    return node.ask_settled("POST", f"/lock/{name}?ttl=1h", "").json()["fence"]


def dkvctl(node, *arguments):
    return subprocess.run([BUILDDIR + "/dkvctl", "--endpoints", node.url, *arguments], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True).stdout


def wait_for_status(node, text):
    wait_for(lambda: text in dkvctl(node, "status", "-o", "json"), text)


def ask_etcd(port, path, body=None):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)) as connection:
        connection.request("POST" if body else "GET", path, body and json.dumps(body))
        return connection.getresponse().status


def restore(node, file=None):
    def attempt():
        answer = node.ask("PUT", "/snapshot?locks=end", file or backup()).json()
        return answer.get("code") not in ("restore_refused", "no_leader") and answer
    return wait_for(attempt)


def expect_refusal(node, code, text):
    answer = restore(node)
    equal(answer.get("code"), code)
    assert re.search(text, answer["detail"]), answer
    node.put("still", "serving")
    equal(node.get("k0"), None)
    return answer["detail"]


def wipe(cluster):
    for node in cluster.nodes:
        node.kill()
        shutil.rmtree(node.path)


@contextlib.contextmanager
def small_disk(path, mib=128):
    os.makedirs(path, exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mib}m,mode=700", "none", path], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "-l", path], check=True)


def leave_free(path, size):
    """A node can allocate a segment between the measurement and the allocation."""
    def fill():
        with open(path + "/filler", "wb") as file, contextlib.suppress(OSError):
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(path).free - size)
            return True
    wait_for(fill, "the filler")


@contextlib.contextmanager
def redis():
    """Gives the configuration for it, and a function that sets its maxmemory."""
    port = str(free_port())

    def limit(size):
        command = ["redis-cli", "-h", "127.0.0.1", "-p", port, "config", "set", "maxmemory", str(size)]
        wait_for(lambda: subprocess.run(command, capture_output=True).stdout.startswith(b"OK"))

    with subprocess.Popen(["redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", WORK],
                          stdout=subprocess.DEVNULL) as server:
        try:
            yield f'[storage "redis"]\nserver = 127.0.0.1:{port}\n', limit
        finally:
            server.kill()


def test_a_member_without_disk_space_refuses_and_says_how_much_to_free():
    cluster = Cluster(3, "lmdb")
    first, _, small = cluster.nodes
    with small_disk(small.path), cluster:
        leave_free(small.path, 30 * MIB)
        detail = expect_refusal(first, "disk_full", r"node n3: .*free \d+ MiB on the disk of " + re.escape(small.path))
        wait_for(lambda: not os.listdir(small.path + "/restore"))
        leave_free(small.path, (33 + int(re.search(r"(\d+) MiB", detail)[1])) * MIB)
        equal(restore(small).get("keys"), KEYS + 1)


def history_bytes(node):
    return int(re.search(rb"\ndkv_history_disk_bytes (\d+)", node.ask("GET", "/metrics").body)[1])


def make_history(node, mib):
    """The values are random, because the history compresses text."""
    for seed in range(2 * mib + 1):
        node.put("overwritten", random.Random(seed).randbytes(len(VALUE)))
    wait_for(lambda: history_bytes(node) >= mib * MIB)


@contextlib.contextmanager
def log_apart(node):
    """Moves the log to a disk of its own, so that it is not the first to lack space."""
    node.stop()
    log = Path(node.path, "wal")
    moved = log.rename(node.path + "/moved")
    with small_disk(log):
        shutil.copytree(moved, log, dirs_exist_ok=True)
        shutil.rmtree(moved)
        node.cluster.start()
        yield


def fill(node):
    for i in range(1000):
        if node.ask_settled("PUT", f"/kv/fill{i}", VALUE).status == 507:
            return
    raise AssertionError("the storage never fills")


def test_the_history_gives_its_space_to_the_storage():
    cluster = Cluster(1, "lmdb", '[storage "lmdb"]\ncommit_interval = 1ms\n')
    node = cluster.nodes[0]
    with small_disk(node.path, 48), cluster, log_apart(node):
        make_history(node, 4)
        leave_free(node.path, 2 * MIB)
        fill(node)
        equal(os.listdir(node.path + "/history"), [])


def test_the_history_outlasts_a_storage_at_its_own_limit():
    with Cluster(1, "lmdb", '[storage "lmdb"]\nmap_size = 8MiB\n') as cluster:
        node = cluster.nodes[0]
        make_history(node, 1)
        fill(node)
        assert history_bytes(node) >= MIB


def test_the_history_gives_its_space_to_a_restore():
    cluster = Cluster(1)
    node = cluster.nodes[0]
    with small_disk(node.path), cluster, log_apart(node):
        make_history(node, 6)
        leave_free(node.path, 23 * MIB)
        equal(restore(node, backup()[:-1]).get("keys"), None)
        assert "history.disk_full" not in Path(node.path + ".log").read_text()
        wait_for(lambda: not os.listdir(node.path + "/restore"))
        equal(restore(node).get("keys"), KEYS + 1)


def test_the_history_gives_its_space_to_a_snapshot():
    cluster = Cluster(1, conf="[snapshot]\nlog_size = 16MiB\n")
    node = cluster.nodes[0]
    with small_disk(node.path), cluster, log_apart(node):
        make_history(node, 8)
        leave_free(node.path, 6 * MIB)
        for i in range(20):
            node.put(f"k{i}", VALUE)
        wait_for(lambda: "snapshot.made" in Path(node.path + ".log").read_text(), "the snapshot")
        assert "history.disk_full" in Path(node.path + ".log").read_text()


def test_the_history_reads_redis_in_batches():
    def round_trips():
        info = subprocess.check_output(["redis-cli", "-h", "127.0.0.1", "-p", conf.split(":")[1].strip(), "info"])
        return int(re.search(rb"total_reads_processed:(\d+)", info)[1])

    values = {f"k{i:03}": str(i) * (100000 if 300 <= i < 308 else 1) for i in range(600)}
    puts = [{"put": {"key": key, "value": value}} for key, value in values.items()]
    with redis() as (conf, _), Cluster(1, "redis", conf) as cluster:
        node = cluster.nodes[0]
        for first in range(0, len(puts), 100):
            equal(node.ask_settled("POST", "/txn", {"then": puts[first:first + 100]}).status, 200)
        node.stop()
        cluster.start()
        before, found, page = round_trips(), {}, None
        while page is None or "next" in page:
            page = node.ask_settled("GET", "/history/?prefix=k" + (f"&after={quote(page['next'])}" if page else ""))
            page = page.json()
            found |= {change["key"]: change["value"] for change in page["changes"]}
        equal(found, values)
        trips = round_trips() - before
        assert trips < len(values) / 3, trips


def test_the_space_that_is_asked_for_holds_small_keys_in_no_order():
    keys = Path(WORK, "keys.csv")
    keys.write_text("key,value\n" + "".join(f"{i * 7919 % 40000},{'v' * 250}\n" for i in range(40000)))
    with Cluster(1, "memory") as source:
        dkvctl(source.nodes[0], "import", keys)
        file = source.nodes[0].ask_settled("GET", "/snapshot").body
    cluster = Cluster(1, "lmdb")
    node = cluster.nodes[0]
    with small_disk(node.path, 256), cluster:
        leave_free(node.path, 20 * MIB)
        lacking = int(re.search(r"free (\d+) MiB", restore(node, file)["detail"])[1])
        leave_free(node.path, (21 + lacking) * MIB)
        equal(restore(node, file).get("keys"), 40000)


def test_the_disk_and_the_limit_of_lmdb_count_behind_a_cache():
    path = WORK + "/lmdb"
    conf = f'[storage "cache"]\nwraps = lmdb\n[storage "lmdb"]\npath = {path}/db\n'
    with small_disk(path), Cluster(1, "cache", conf) as cluster:
        node = cluster.nodes[0]
        leave_free(path, 8 * MIB)
        expect_refusal(node, "disk_full", re.escape(path))
        node.kill()
        cluster.conf += "map_size = 8MiB"
        cluster.start()
        expect_refusal(node, "backup_exceeds_limits", "map_size")


def test_a_restore_that_runs_out_of_room_goes_on_when_there_is_some():
    with redis() as (conf, limit), Cluster(3, "redis", conf) as cluster:
        def set_limit(size):
            limit(size)
            wait_for(lambda: all(n.ask("GET", "/node").json()["storage_limit_bytes"] == size for n in cluster.nodes))

        node = cluster.nodes[0]
        set_limit(14 * MIB)
        expect_refusal(node, "backup_exceeds_limits", "maxmemory")
        # Each node alone would fit.
        set_limit(26 * MIB)
        restore(node)
        wait_for_status(node, "at least 13 MiB beside the old data: free memory, or raise its limit")
        limit(0)
        for node in cluster.nodes:
            equal(node.get("k0"), VALUE)
        wait_for_status(node, '"healthy"')


def test_a_cluster_serves_nothing_before_it_has_its_backup():
    file, port = Path(WORK, "late.backup"), free_port()
    cluster = Cluster(1, conf=f"[backup]\nrestore_from = {file}\n[etcd]\nlisten = 127.0.0.1:{port}\n"
                      "[threads]\nworkers = 1\napply = on")
    node = cluster.nodes[0]
    with contextlib.ExitStack() as stack:
        stack.push(cluster)
        node.start()
        wait_for_status(node, "No such file")
        for path in "/kv/k0", "/kv/k0?consistency=stale", "/snapshot?consistency=stale", "/watch?prefix=", "/readyz":
            equal((path, node.ask("GET", path, lines=1).status), (path, 503))
        equal(node.ask("PUT", "/kv/k0", "x").status, 503)
        equal(ask_etcd(port, "/health"), 503)
        equal(ask_etcd(port, "/v3/kv/range", {"key": "azA=", "serializable": True}), 503)
        equal(ask_etcd(port, "/v3/kv/put", {"key": "azA="}), 503)
        node.kill()
        file.write_bytes(backup()[:-1])
        node.start()
        wait_for_status(node, "truncated")
        file.write_bytes(backup())
        equal(node.get("k0"), VALUE)
        node.put("k0", "newer")
        node.kill()
        cluster.start()
        equal(node.get("k0"), b"newer")


def test_founders_must_have_the_same_file_and_one_is_enough():
    cluster = Cluster(3, "lmdb", "[cluster]\nbootstrap = yes\n")
    plain = cluster.configuration
    files = {node: Path(node.path + ".backup") for node in cluster.nodes[:2]}
    cluster.configuration = lambda n: plain(n) + (f"[backup]\nrestore_from = {files[n]}\n" if n in files else "")
    first, second, _ = cluster.nodes
    with Cluster(1) as other:
        files[first].write_bytes(other.nodes[0].ask_settled("GET", "/snapshot").body)
    files[second].write_bytes(backup())
    with contextlib.ExitStack() as stack:
        stack.push(cluster)
        first.start()
        second.start()
        wait_for_status(first, "backup.restore_from differs")
        first.kill()
        del files[first]
        cluster.start()
        for node in cluster.nodes:
            equal(node.get("k0"), VALUE)


def test_fencing_tokens_rise_through_rebuilds_and_a_restore_says_what_it_drops():
    file, fences = Path(WORK, "one.backup"), []
    file.write_bytes(backup())
    with Cluster(1, conf=f"[backup]\nrestore_from = {file}") as cluster:
        node = cluster.nodes[0]
        fences.append(lock(node, "job"))
        said = dkvctl(node, "snapshot", "restore", "--yes", "--end-locks", file)
        assert "cluster's 2 leases with 2 keys or locks" in said and "backup's 1 lease with 1 key or" in said, said
        fences.append(lock(node, "job"))
        wipe(cluster)
        cluster.start()
        assert fences[0] < fences[1] < lock(node, "job") < 2 ** 53, fences


def recover_alone(node):
    subprocess.run([os.environ["TEST_DKVD"], "--recover-alone", node.path], input=b"yes\n", check=True,
                   capture_output=True)


def first_fence(node):
    def attempt():
        with contextlib.suppress(OSError):
            return lock(node, "job")
    node.start()
    return wait_for(attempt)


def test_fencing_tokens_rise_past_those_that_a_survivor_has_missed():
    with Cluster(3, "lmdb", "[threads]\nworkers = 1\napply = on", tokens=True) as cluster:
        leader, survivor = cluster.leader(), cluster.follower()
        token = leader.ask_settled("PUT", "/access/tokens/app", {"rules": ["allow read *"]}).json()["token"]
        for i in range(8):
            leader.put(f"k{i}", VALUE, "?ttl=1h")
        before = survivor.ask_settled("GET", "/kv/k7").headers["ETag"]
        survivor.stop()
        missed = max(lock(leader, f"job{i}") for i in range(20))
        for node in cluster.nodes:
            node.kill()
        recover_alone(survivor)
        assert missed < first_fence(survivor) < 2 ** 53
        equal(survivor.ask_settled("GET", "/kv/k7", token=token).headers["ETag"], before)
        survivor.kill()
        survivor.start()
        wait_for(survivor.is_ready)
        equal(len(survivor.ask_settled("GET", "/leases").json()["leases"]), 9)


def test_a_survivor_without_room_for_a_restore_serves_and_tries_at_its_next_start():
    cluster = Cluster(2, "lmdb")
    survivor, other = cluster.nodes
    with small_disk(survivor.path), cluster:
        for i in range(KEYS):
            survivor.put(f"k{i}", VALUE)
        survivor.stop()
        other.kill()
        recover_alone(survivor)
        leave_free(survivor.path, 16 * MIB)
        survivor.start()
        wait_for(survivor.is_ready)
        equal(survivor.get("k0"), VALUE)
        survivor.stop()
        assert "restore.survivor_failed" in Path(survivor.path + ".log").read_text()
        os.remove(survivor.path + "/filler")
        assert 10 ** 13 < first_fence(survivor) < 10 ** 14


def test_a_rebuilt_cluster_keeps_the_backups_of_the_lost_one():
    folder = Path(WORK, "shared")
    with Cluster(1, conf=f"[backup]\ndir = {folder}\ninterval = 1h\nkeep = 1\n[archive]\nrestore = no") as cluster:
        def newest():
            return wait_for(lambda: cluster.nodes[0].ask("GET", "/node").json()["backup"]["file"])

        lost = newest()
        cluster.conf += "\npass_over = " + cluster.nodes[0].ask("GET", "/node").json()["identity"]
        wipe(cluster)
        cluster.start()
        assert newest() != lost and os.path.exists(lost)


def test_backups_follow_a_volume_that_comes_and_goes():
    volume = WORK + "/volume"
    with Cluster(1, conf=f"[backup]\ndir = {volume}/dkv\ninterval = 1h") as cluster:
        node = cluster.nodes[0]
        for _ in range(2):
            wait_for_status(node, "n1 cannot save backups")
            assert b"\ndkv_backup_dir_missing 1" in node.ask("GET", "/metrics").body
            equal(node.ask("GET", "/node").json()["backup"]["file"], None)
            with small_disk(volume):
                assert os.path.exists(wait_for(lambda: node.ask("GET", "/node").json()["backup"]["file"]))
        equal(os.listdir(volume), [])


def test_scheduled_backups_leave_room_for_the_log():
    cluster = Cluster(1, conf="[backup]\ninterval = 1s\nkeep = 1000")
    node = cluster.nodes[0]
    with small_disk(node.path), cluster:
        for i in range(8):
            node.put(f"k{i}", VALUE)
        leave_free(node.path, 38 * MIB)
        wait_for(lambda: node.ask("GET", "/node").json()["backup"]["error"])
        saved = set(Path(node.path).glob("backup/*.backup"))
        for i in range(KEYS):
            equal(node.ask("PUT", f"/kv/more{i}", VALUE).status // 100, 2)
        wait_for_status(node, "must stay free for the log")
        os.remove(node.path + "/filler")
        wait_for(lambda: set(Path(node.path).glob("backup/*.backup")) > saved)


def test_retries_of_a_backup_without_room_write_nothing():
    cluster = Cluster(1, conf="[backup]\ninterval = 1s\nkeep = 1000")
    node = cluster.nodes[0]

    def retry_leaves_directory_alone():
        log, directory = Path(node.path + ".log"), Path(node.path, "backup")
        changed, failures = directory.stat().st_mtime_ns, log.read_text().count("backup.failed")
        wait_for(lambda: log.read_text().count("backup.failed") >= failures + 2)
        return directory.stat().st_mtime_ns == changed

    with small_disk(node.path), cluster:
        for i in range(8):
            node.put(f"k{i}", VALUE)
        leave_free(node.path, 35 * MIB)
        wait_for_status(node, "must stay free for the log")
        wait_for(retry_leaves_directory_alone)
        # With one more page the bytes of the refused piece would fit, but the file's last page is not full.
        leave_free(node.path, 35 * MIB + os.statvfs(node.path).f_frsize)
        wait_for(retry_leaves_directory_alone)


def test_scheduled_backups_may_fill_a_disk_of_their_own():
    volume = WORK + "/own"
    with small_disk(volume, 16):
        leave_free(volume, MIB)
        with Cluster(1, conf=f"[backup]\ndir = {volume}/dkv\ninterval = 1h"):
            wait_for(lambda: list(Path(volume).glob("dkv/*.backup")))


def test_a_base_leaves_room_for_the_log_unless_a_founding_waits_for_it():
    conf = Archive().conf(restore="if-present") + f"[backup]\ndir = {WORK}/elsewhere"
    cluster = Cluster(1, conf=conf)
    node = cluster.nodes[0]
    with small_disk(node.path, 512), cluster:
        node.put("key", "archived")
        flush(node)
        file = node.ask_settled("GET", "/snapshot").body
        leave_free(node.path, 48 * MIB)
        # A restore is followed by a new base.
        equal(restore(node, file).get("keys"), 1)
        wait_for_status(node, "must stay free for the log; free some space")
        node.put("key", "newer")
        # Scheduled backups leave more than this, so they cannot starve the archive.
        os.truncate(node.path + "/filler", os.path.getsize(node.path + "/filler") - 48 * MIB)
        wait_for(lambda: node.ask("POST", "/archive/flush").status == 200)
    cluster = Cluster(1, conf=conf)
    node = cluster.nodes[0]
    with small_disk(node.path, 512), open(node.path + "/filler", "wb"):
        leave_free(node.path, 60 * MIB)
        # The open file keeps its space, and the data directory is empty.
        os.remove(node.path + "/filler")
        with cluster:
            equal(node.get("key"), b"newer")


def test_a_node_says_when_its_log_lacks_room():
    cluster = Cluster(1)
    node = cluster.nodes[0]
    log = Path(node.path + ".log")
    with small_disk(node.path, 256), cluster:
        leave_free(node.path, MIB)
        wait_for(lambda: node.ask("PUT", "/kv/key", VALUE).status == 507, "a refusal")
        wait_for(lambda: "event=wal.full " in log.read_text(), "the warning")
        os.remove(node.path + "/filler")
        wait_for(lambda: re.findall(r"event=wal\.(full|has_room) ", log.read_text())[-1] == "has_room")


def test_a_full_node_stays_ready():
    port = free_port()
    with Cluster(1, "lmdb", f'[storage "lmdb"]\nmap_size = 8MiB\n[etcd]\nlisten = 127.0.0.1:{port}') as cluster:
        node, keys = cluster.nodes[0], iter(range(1000))
        wait_for(lambda: node.ask("PUT", f"/kv/{next(keys)}", VALUE).status == 507)
        wait_for(lambda: node.is_ready() and ask_etcd(port, "/health?exclude=NOSPACE") == 200)
        wait_for(lambda: ask_etcd(port, "/health") == 503)
        equal(node.ask("GET", "/readyz/disk_writable").status, 503)
        wait_for_status(node, "n1 refuses new values")


def check_that_the_disk_is_reported(node, path):
    size = shutil.disk_usage(path).total
    leave_free(path, size // 8)
    wait_for(lambda: node.ask("GET", "/node").json()["disk"]["size_bytes"] == size, f"the disk of {path}")
    wait_for_status(node, "The disk of n1 is")
    metrics = dict(re.findall(r"^dkv_disk_(\w+)_bytes (\d+)$", node.ask("GET", "/metrics").body.decode(), re.M))
    equal(int(metrics["size"]), size)
    assert int(metrics["available"]) < size // 5, metrics
    os.remove(path + "/filler")


def test_the_fullest_disk_of_a_node_is_reported():
    path = WORK + "/apart"
    cluster = Cluster(1, "lmdb", f'[storage "lmdb"]\npath = {path}/db\n')
    node, = cluster.nodes
    with small_disk(path, 96), small_disk(node.path, 160), cluster, log_apart(node):
        for directory in path, node.path, node.path + "/wal":
            check_that_the_disk_is_reported(node, directory)


def test_a_disk_on_the_default_path_of_the_storage_is_reported():
    cluster = Cluster(1, "lmdb")
    node, = cluster.nodes
    path = node.path + "/store/lmdb"
    with small_disk(node.path, 160), cluster:
        node.stop()
        shutil.move(path, node.path + ".moved")
        with small_disk(path, 96):
            shutil.copytree(node.path + ".moved", path, dirs_exist_ok=True)
            cluster.start()
            check_that_the_disk_is_reported(node, path)


def test_the_start_logs_the_options_of_its_own_mount():
    """In a pod, the volume shares its device with later mounts, such as /etc/hosts."""
    cluster, other = Cluster(1), WORK + "/other"
    node, = cluster.nodes
    os.mkdir(other)
    with small_disk(node.path), contextlib.ExitStack() as stack:
        subprocess.run(["mount", "-o", "remount,bind,nodev,noatime", node.path], check=True)
        subprocess.run(["mount", "-o", "bind,ro", node.path, other], check=True)
        stack.callback(subprocess.run, ["umount", other], check=True)
        with cluster:
            node.stop()
    equal(re.findall(r" mount=(\S+)", Path(node.path + ".log").read_text()), ["rw,nodev,noatime"])


tap = Tap()
for test in tests_of(globals()):
    tap.run(test)
tap.finish()
