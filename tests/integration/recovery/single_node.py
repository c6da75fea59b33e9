"""Corruption costs a single node only what it has hit, and the tools say what that is."""
# needs: plugin:lmdb plugin:rocksdb plugin:redis redis-server setpriv strace namespace:mount
# stages: gcc full:asan
import json
import os
import random
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lone_node import (DATA, NOTE, SHORT_LOG, checks, copies, dkvd, log_base, log_of, overwrite, recover,
                       starts)
from nodes import WORK, Cluster, Node, Tap, equal, tests_of, wait_for

FLIPS = int(os.environ.get("FLIPS", 60 if os.environ.get("TEST_FULL") else 2))
SEED = int(os.environ.get("SEED", 1))
QUICK_TESTS = "flipped|rebuilt|lost_tokens|leases|next_start|read_only"
VALUES = {f"key{i:03}": b"value-%03d-" % i + random.Random(i).randbytes(5000 if i % 50 == 7 else 100)
          for i in range(150)}
VALUES.update({"long" * 300 + str(i): b"under-long-%d" % i for i in range(3)})


@contextmanager
def filled(storage: str = "lmdb", conf: str = "") -> Iterator[Node]:
    with Cluster(1, storage, conf) as cluster:
        node = cluster.nodes[0]
        for key, value in VALUES.items():
            node.put(key, value)
        if conf:
            wait_for(lambda: log_base(node) > 100, "a compaction")
        yield node


def missing(node: Node) -> list[str]:
    found = {key: node.get(key) for key in VALUES}
    equal([key for key, value in found.items() if value not in (None, VALUES[key])], [], "wrong values")
    return [key for key, value in found.items() if value is None]


def flip(path: Path, rng: random.Random) -> str:
    """Every other flip hits the beginning of a block, where the headers are."""
    data = bytearray(path.read_bytes())
    block = rng.choice([at for at in range(0, len(data), 4096) if data[at:at + 4096].strip(b"\0")])
    used = [at for at in range(4096) if data[block + at]]
    at, bit = block + rng.choice(rng.choice([range(160), used])), rng.randrange(8)
    data[at] ^= 1 << bit
    path.write_bytes(data)
    return f"{path.name}, byte {at}, bit {bit}"


def enable_auth(node: Node) -> None:
    for method, path, body in (("POST", "users", {"name": "root", "password": "a long password"}),
                               ("POST", "roles", {"name": "root"}), ("PUT", "users/root/roles/root", None)):
        node.ask_settled(method, "/access/" + path, body)
    assert node.ask_settled("PUT", "/access/auth", {"enabled": True}).status < 300
    wait_for(Path(node.path, "AUTH").exists)


def log_in(node: Node) -> str:
    return node.ask_settled("POST", "/access/login", {"name": "root", "password": "a long password"}).json()["token"]


def assert_closed_until_enabled(node: Node) -> None:
    equal(node.ask_settled("GET", "/kv/key000").status, 401)
    node.stop()
    dkvd("--make-token", node.path + ".token")
    node.cluster.conf += f"[access]\nmode = off\ntoken_file = {node.path}.token\n"
    node.cluster.token = Path(node.path + ".token").read_text().strip()
    assert starts(node)
    equal(node.get("key000"), VALUES["key000"])
    equal(node.ask_settled("GET", "/kv/key000", token=None).status, 401)
    refusal = node.ask("POST", "/cluster/members", {"name": "n2"}).body
    assert b"enable authentication again" in refusal, refusal
    enable_auth(node)
    node.ask_settled("PUT", "/access/auth", {"enabled": False})
    equal(node.ask_settled("GET", "/kv/key000", token=None).status, 200)


def test_a_read_only_copy_is_checked() -> None:
    mounted = ("unshare", "--mount", "sh", "-ec", 'mount --bind -o ro "$0" "$0"; exec "$@"')
    bound_by_modes = ("setpriv", "--bounding-set=-dac_override", "--inh-caps=-dac_override")
    with filled() as node:
        node.stop()
        for number in copies(node, 2):
            launcher = ((*mounted, node.path), bound_by_modes)[number]
            subprocess.run(["chmod", "-R", ("u+w", "a-w")[number], node.path], check=True)
            code, report = dkvd("--check-recovery", node.path, launcher=launcher)
            assert code == 0 and "this copy is read-only" in report and "warning" not in report, report
            equal(dkvd("--check-config", "--config", node.path + ".conf", launcher=launcher)[0], 78)
            overwrite(node, "wal/base", b"DKVBASE")
            equal(dkvd("--check-recovery", node.path, launcher=launcher)[0], 70)


def test_an_applied_entry_is_not_needed() -> None:
    with filled() as node:
        node.stop()
        overwrite(node, "wal/*.seg", b"value-010")
        equal(checks(node), (0, 0))
        assert starts(node)
        equal(missing(node), [])


def test_a_needed_entry_is_lost_only_with_consent_and_opens_no_access() -> None:
    with filled("memory") as node:
        enable_auth(node)
        node.kill()
        overwrite(node, "wal/*.seg", b"value-100")
        equal(dkvd("--recover-alone", node.path, answer="no")[0], 77)
        equal(checks(node), (70, 78))
        assert not starts(node)
        assert re.search(r"entry \d+ is corrupted", recover(node))
        assert_closed_until_enabled(node)
        equal(missing(node), list(VALUES)[100:])


def test_an_earlier_disabling_and_a_new_member_open_no_access() -> None:
    with Cluster(1, "memory") as cluster:
        node = cluster.nodes[0]
        node.put("key000", VALUES["key000"])
        enable_auth(node)
        cluster.token = log_in(node)
        for _ in range(5):  # The replay must not apply both changes in one batch.
            node.put("large", os.urandom(1_000_000))
        assert node.ask_settled("PUT", "/access/auth", {"enabled": False}).status < 300
        cluster.token = None
        wait_for(lambda: not Path(node.path, "AUTH").exists())
        node.put("key", "the lost entry")
        enable_auth(node)
        node.kill()
        overwrite(node, "wal/*.seg", b"the lost entry")
        recover(node)
        assert_closed_until_enabled(node)


def test_a_corrupted_snapshot_is_not_called_recovered() -> None:
    with filled("memory", SHORT_LOG) as node:
        node.stop()
        overwrite(node, "snap/*", b"value-000")
        equal((checks(node), dkvd("--recover-alone", node.path)[0]), ((70, 78), 70))
        assert not starts(node)


def test_a_zeroed_storage_is_not_called_recovered() -> None:
    with filled(conf=SHORT_LOG) as node:
        node.stop()
        Path(node.path, DATA).write_bytes(bytes(65536))
        equal(dkvd("--recover-alone", node.path)[0], 70)


@contextmanager
def redis(file: str) -> Iterator[None]:
    with subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", WORK + "/redis", "--dir", WORK,
                           "--dbfilename", file], stdout=subprocess.DEVNULL) as server:
        try:
            wait_for(Path(WORK, "redis").exists)
            yield
        finally:
            server.terminate()  # It saves its data.


def test_an_empty_redis_is_not_called_recovered() -> None:
    with redis("full.rdb"), filled("redis", SHORT_LOG + f'[storage "redis"]\nserver = {WORK}/redis\n') as node:
        node.stop()
    shutil.rmtree(node.path + "/snap")
    with redis("empty.rdb"):
        assert not starts(node)
        equal((checks(node), dkvd("--recover-alone", node.path)[0]), ((70, 78), 70))
    with redis("full.rdb"), node.cluster:
        equal(missing(node), [])
        node.stop()
        equal(checks(node), (0, 0))


def test_rocksdb_is_not_called_intact_and_its_only_copy_stays() -> None:
    with filled("rocksdb", SHORT_LOG) as node:
        node.stop()
        folder = Path(node.path, "store/rocksdb")
        (folder / "damaged").mkdir()
        (folder / "damaged/older").write_bytes(bytes(4 << 20))
        overwrite(node, "store/rocksdb/db.*/CURRENT", b"\n")
        assert not starts(node)
        equal((checks(node), dkvd("--recover-alone", node.path)[0]), ((70, 78), 70))
        assert list(folder.glob("damaged/newer/*.sst")) and (folder / "damaged/older").exists()


def test_a_tight_disk_does_not_cost_the_old_file_behind_a_cache() -> None:
    disk = Path(WORK, "disk")
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m,mode=700", "none", disk], check=True)
    conf = f'[storage "cache"]\nwraps = lmdb\n[storage "lmdb"]\npath = {disk}/lmdb\n'
    try:
        with filled("cache", SHORT_LOG + conf) as node:
            node.stop()
            overwrite(node, "../../disk/lmdb/data.mdb", b"value-010")
            four_copies = 4 * (disk / "lmdb/data.mdb").stat().st_size
            (disk / "ballast").write_bytes(bytes(shutil.disk_usage(disk).free - four_copies))
            code, report = dkvd("--recover-alone", node.path)
            assert code != 0 and "free space" in report, report
            (disk / "ballast").unlink()
            equal(dkvd("--recover-alone", node.path)[0], 0)
            (disk / "ballast").write_bytes(bytes(shutil.disk_usage(disk).free - 50_000))
            before = len(log_of(node))
            node.start()
            wait_for(lambda: node.process.poll() is not None
                     or "space" in log_of(node)[before:].partition("node.restoring")[2])
            node.process.terminate()
            node.process.wait()
            node.process = None
            (disk / "ballast").unlink()
            assert starts(node)
            equal(missing(node), ["key010"])
            assert (disk / "lmdb/damaged.mdb").exists()
    finally:
        subprocess.run(["umount", "-l", disk], check=True)


def test_a_storage_that_is_rebuilt_at_the_start_opens_no_access() -> None:
    with Cluster(1, "lmdb") as cluster:
        node = cluster.nodes[0]
        node.put("key", "value")
        node.stop()
        overwrite(node, DATA, b"mstate")
        cluster.conf = "[access]\nmode = token\n"
        assert starts(node)
        equal(node.ask_settled("GET", "/kv/key", token=None).status, 401)


def test_the_storage_outlasts_each_file_of_the_log() -> None:
    with filled(conf=SHORT_LOG) as node:
        node.stop()
        for number in copies(node, 3):
            for path in Path(node.path, "wal").glob(("*.seg", "vote", "base")[number]):
                path.unlink()
            equal(checks(node), (70, 78))
            assert not starts(node)
            recover(node)
            equal(missing(node), [])
            node.stop()
            assert starts(node)


def test_flipped_bits_in_the_log() -> None:
    rng = random.Random(SEED)
    with filled() as node:
        node.stop()
        for _ in copies(node, FLIPS):
            where = flip(rng.choice(sorted(Path(node.path).glob("wal/*.seg"))), rng)
            passes = checks(node) == (0, 0)
            equal(starts(node), passes, where)
            if not passes:
                recover(node)
            equal(missing(node), [], where)


def test_the_next_start_checks_the_storage_again() -> None:
    with filled(conf=SHORT_LOG) as node:
        node.stop()
        # A further compaction would drop entries that the intact file lacks.
        node.cluster.conf = ""
        intact = Path(node.path, DATA).read_bytes()
        overwrite(node, DATA, b"value-010")
        assert not starts(node) and not starts(node)
        assert Path(node.path, NOTE).exists()
        Path(node.path, DATA).write_bytes(intact)
        equal(checks(node), (0, 0))
        assert starts(node) and not Path(node.path, NOTE).exists()
        equal(missing(node), [])


def assert_reported(lost: list[str], report: str, where: str = "") -> None:
    gaps = [(json.loads(after), json.loads(before or '"~"')) for after, before in
            re.findall(r'^lost +records after ("[^"]*").*?(?:, before ("[^"]*"))?$', report, re.M)]
    if "all writes of entries" not in report:
        equal([key for key in lost if not any(a < key < b for a, b in gaps)], [], where + report)


def test_flipped_bits_in_the_storage() -> None:
    rng = random.Random(SEED)
    with filled(conf=SHORT_LOG) as node:
        node.stop()
        for number in copies(node, FLIPS):
            where, report = flip(Path(node.path, DATA), rng), ""
            if number % 2:
                report = recover(node)
            elif not starts(node):
                equal(checks(node), (70, 78), where)
                report = recover(node)
            lost = missing(node)
            assert len({key[:500] for key in lost}) <= 1, where + report  # Long keys share a record.
            assert_reported(lost, report, where)
            node.stop()  # It commits.


def test_the_check_finds_what_only_a_commit_would_meet() -> None:
    with filled(conf=SHORT_LOG) as node:
        node.stop()
        path = Path(node.path, DATA)
        path.write_bytes(path.read_bytes().replace(b"\0\0\5\0state", b"\2\0\5\0state"))  # LMDB's F_SUBDATA
        assert not starts(node)
        equal(checks(node), (70, 78))
        recover(node)
        equal(missing(node), [])


def test_zeroed_pages_in_the_storage() -> None:
    with filled(conf=SHORT_LOG) as node:
        node.stop()
        data = Path(node.path, DATA).read_bytes()
        pages = [at for at in range(0, len(data), 4096) if data[at:at + 4096].strip(b"\0")]
        random.Random(SEED).shuffle(pages)
        for number in copies(node, min(FLIPS, len(pages))):
            at = pages[number]
            Path(node.path, DATA).write_bytes(data[:at] + bytes(4096) + data[at + 4096:])
            report = "" if starts(node) else recover(node)
            assert_reported(missing(node), report, f"byte {at}")


def test_a_lost_record_is_named_also_without_a_log() -> None:
    with filled(conf=SHORT_LOG) as node:
        node.stop()
        overwrite(node, DATA, b"value-010")
        for path in Path(node.path).glob("wal/*.seg"):
            path.unlink()
        report = recover(node)
        assert 'after "key009", probably "key010", before "key011"' in report and "1 of 153 keys" in report, report
        equal(missing(node), ["key010"])
        assert VALUES["key010"][9:] in Path(node.path, "store/lmdb/damaged.mdb").read_bytes()


def compact_and_stop(node: Node) -> None:
    applied = node.ask("GET", "/node").json()["applied_index"]
    wait_for(lambda: node.put("key007", VALUES["key007"]) or log_base(node) > applied + 3)
    node.stop()


def test_lost_tokens_open_no_access() -> None:
    with filled(conf=SHORT_LOG) as node:
        enable_auth(node)
        node.cluster.token = log_in(node)
        compact_and_stop(node)
        node.cluster.token = None
        overwrite(node, DATA, b"o\0access")
        assert "no tokens or users" in recover(node)
        assert_closed_until_enabled(node)


def test_keys_end_with_their_leases_and_without_the_state() -> None:
    with filled(conf=SHORT_LOG) as node:
        leases = [node.ask_settled("POST", "/leases", {"ttl": "1h"}).json()["id"] for _ in range(2)]
        for key, lease in zip("ab", leases):
            node.put(key, "leased", f"?lease={lease}")
        compact_and_stop(node)
        for text in (b"o\0l" + bytes.fromhex(leases[0]), b"o\0x" + bytes.fromhex(leases[1]), b"mstate"):
            overwrite(node, DATA, text)
        assert 'with its lease: "a"' in recover(node)
        equal((node.get("a"), node.get("b"), missing(node)), (None, b"leased", []))
        node.ask_settled("DELETE", f"/leases/{leases[1]}")
        equal(node.get("b"), None)


def test_an_interrupted_recovery_can_be_repeated() -> None:
    faults = ["pwrite64,pwritev,pwritev2:error=ENOSPC:when=2+", *(f"/^rename:signal=KILL:when={n}" for n in (1, 2))]
    with filled(conf=SHORT_LOG) as node:
        node.stop()
        overwrite(node, DATA, b"value-010")
        for number in copies(node, len(faults)):
            launcher = ("strace", "-f", "-o", "/dev/null", "-E", "ASAN_OPTIONS=detect_leaks=0",
                        "-e", "inject=" + faults[number])
            assert dkvd("--recover-alone", node.path, launcher=launcher)[0] != 0
            equal(checks(node), (70, 78))
            assert not starts(node)
            equal(dkvd("--recover-alone", node.path)[0], 0)
            before = len(log_of(node))
            node.start()
            wait_for(lambda: ("members.alone", "storage.damaged", "node.restoring")[number] in log_of(node)[before:])
            node.kill()
            assert starts(node)
            equal(missing(node), ["key010"])


tap = Tap()
for test in tests_of(dict(globals())):
    if os.environ.get("TEST_FULL") or sys.argv[1:] or re.search(QUICK_TESTS, test.__name__):
        tap.run(test)
tap.finish()
