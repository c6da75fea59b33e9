"""After a recovery, each key is as its clients were told, or the report has named it."""
# needs: plugin:lmdb namespace:mount
# stages: full:gcc full:asan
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

from lone_lib import Singles, expect_fence
from lone_node import DATA, SHORT_LOG, checks, copies, dkvd, log_base, log_of, overwrite, recover, starts
from nodes import BUILDDIR, PATIENCE_S, WORK, Cluster, Node, Tap, equal, is_sanitized, tests_of, wait_for

SEEDS = range(1, 11 if os.environ.get("TEST_FULL") else 2)
QUICK_TESTS = ("appends|depends|random|missing_file|newer_than|without_its_branch|survivor|first_segment|quarantine|"
               "another_term|tokens_that|needless|be_opened")
NO_COMMITS = '[storage "lmdb"]\ncommit_interval = 1h\n'
KEYS = [f"app/{i:03}" for i in range(300)]
LOST, MARK = KEYS[150], b"on the lost page"
LONG = "a" * 600
RELEASE = os.environ.get("RELEASE")  # The prefix of an installed release, which then reads a log after a skip.


def txn(node: Node, conditions=(), then=(), otherwise=(), headers=()):
    body = {"if": list(conditions), "then": list(then), "else": list(otherwise)}
    return node.ask_settled("POST", "/txn", body, headers)


def put(key: str, value: str = "new", **more) -> dict:
    return {"put": {"key": key, "value": value, **more}}


def exists(key: str, wanted: bool = True) -> list[dict]:
    return [{"key": key, "exists": wanted}]


def grant(node: Node, ttl: str = "1h") -> str:
    return node.ask_settled("POST", "/leases", {"ttl": ttl}).json()["id"]


def content(node: Node) -> dict[str, tuple]:
    page = node.ask_settled("GET", "/kv/?leases=1&limit=1000").json()
    assert not page.get("next"), page
    return {item["key"]: (item["value"], item.get("lease")) for item in page["items"]}


@contextmanager
def filled(storage: str = "lmdb") -> Iterator[Node]:
    with Cluster(1, storage, SHORT_LOG) as cluster:
        node = cluster.nodes[0]
        for at in range(0, len(KEYS), 100):
            txn(node, then=[put(key, "x" * 100) for key in KEYS[at:at + 100]])
        node.put(LOST, MARK)
        yield node


def begin_tail(node: Node) -> None:
    """Only the storage has the writes so far, and only the log will have the next ones."""
    applied = node.ask("GET", "/node").json()["applied_index"]
    wait_for(lambda: node.put("zzz", "x" * 1000) or log_base(node) > applied)
    node.stop()
    node.cluster.conf = NO_COMMITS
    assert starts(node)


def has(page: bytes, text: bytes) -> bool:
    """The free part of a page may have the bytes of any other page."""
    return text in page[int.from_bytes(page[14:16], "little"):]


def zero_pages(node: Node, is_hit) -> None:
    path = Path(node.path, DATA)
    data = path.read_bytes()
    pages = [data[at:at + 4096] for at in range(0, len(data), 4096)]
    assert any(map(is_hit, pages[2:]))
    path.write_bytes(b"".join(pages[:2] + [bytes(4096) if is_hit(page) else page for page in pages[2:]]))


def named(report: str) -> set[str]:
    return {json.loads(key) for key in re.findall(r'^doubtful +key (".*")$', report, re.M)}


def is_reported(key: str, report: str) -> bool:
    gaps = re.findall(r'^lost +records after ("[^"]*").*?(?:, before ("[^"]*")|at least (\d+) bytes)?$', report, re.M)
    return key in named(report) or f"with its lease: {json.dumps(key)}" in report or any(
        json.loads(after) < key < json.loads(before or '"~"') and len(key) >= int(length or 0)
        for after, before, length in gaps)


def lose_and_recover(node: Node, corrupt) -> tuple[str, set[str]]:
    """Returns the report, and the keys that have changed."""
    told = content(node)
    node.kill()
    corrupt()
    report = recover(node)
    found = content(node)
    changed = {key for key in told.keys() | found.keys() if told.get(key) != found.get(key)}
    equal(sorted(key for key in changed if not is_reported(key, report)), [], report)
    return report, changed


def test_appends_keep_their_keys_unless_they_are_named() -> None:
    def append(conditions=()) -> str:
        return txn(node, conditions, [{"append": {"prefix": "log/", "value": "x"}}]).json()["results"][0]["key"]

    with filled() as node:
        keys = [append()]
        begin_tail(node)
        keys.append(append())
        guarded = append(exists(LOST))
        report, _ = lose_and_recover(node, lambda: zero_pages(node, lambda page: has(page, MARK)))
        equal(named(report), {guarded}, report)
        keys.append(append())
        equal([key for key in content(node) if key.startswith("log/")], keys)
        assert keys[-1] > guarded


def test_each_write_that_depends_on_a_lost_key_is_named() -> None:
    with filled() as node:
        lease = grant(node)
        txn(node, then=[put("leased/old", lease=lease), put("dir/a"), put("dir/b"), put("kept/a"), put("gone/a")])
        equal(node.ask_settled("POST", f"/lock/{LOST}-lock?ttl=1h").status, 200)
        begin_tail(node)
        guarded, once = exists(LOST), {"Idempotency-Key": "once"}
        txn(node, guarded, [put("then")], [put("else")])
        txn(node, exists(LOST, False), [put("refused")])
        txn(node, exists("then"), [put("second")])
        txn(node, [{"key": "second", "value": "new"}], [put("third")])
        equal(node.ask_settled("PUT", "/kv/else", "mine", {"If-None-Match": "*"}).status, 201)
        equal(node.ask_settled("PUT", f"/kv/{KEYS[151]}", "next", {"If-Match": "*"}).status, 204)
        node.put("dir/c", "only in the log")
        txn(node, guarded, [{"delete": {"prefix": "dir/"}}])
        equal(node.ask_settled("POST", f"/lock/{LOST}-lock?ttl=1h").status, 409)
        late = txn(node, guarded, [put("leased/first", ttl="1h")]).json()["results"][0]["lease"]
        node.put("leased/second", "new", f"?lease={late}")
        txn(node, guarded, [put("repeated")], headers=once)
        # None of these depends on a lost record.
        txn(node, exists("kept/a"), [put("kept/b")], [put("kept/c")])
        txn(node, then=[put(KEYS[149]), put("kept/d", lease=lease), {"delete": {"prefix": "gone/"}}])
        node.put(LOST, "again")
        txn(node, [{"key": LOST, "value": "again"}], [put("kept/e")])
        report, changed = lose_and_recover(node, lambda: zero_pages(node, lambda page: has(page, MARK)))
        expected = {"then", "else", "refused", "second", "third", "dir/a", "dir/b", "dir/c", "leased/first",
                    "leased/second", "repeated", KEYS[151], LOST + "-lock"}
        equal(named(report), expected, report)
        equal(expected - changed, set())
        assert f"doubtful    lease {late}" in report, report


def test_each_write_that_depends_on_a_lost_lease_or_idempotency_key_is_named() -> None:
    with filled() as node:
        lease, once = grant(node), {"Idempotency-Key": "once"}
        node.put("holder", "old", f"?lease={lease}")
        txn(node, then=[put("repeated", "first")], headers=once)
        node.put("repeated", "second")
        begin_tail(node)
        txn(node, then=[put("repeated", "first")], headers=once)
        node.put("attached", "new", f"?lease={lease}")
        txn(node, exists("holder"), [put("guarded")])

        def corrupt() -> None:
            overwrite(node, DATA, b"o\0l" + bytes.fromhex(lease))
            overwrite(node, DATA, re.search(rb"\x13\0(o\0i.{16})", Path(node.path, DATA).read_bytes(), re.S)[1])
        report, changed = lose_and_recover(node, corrupt)
        equal((named(report), changed - named(report)), ({"repeated", "attached", "guarded"}, {"holder"}), report)
        assert "lost        leases" in report and "lost        idempotency keys" in report, report
        assert "records after" not in report, report


def test_keys_that_lose_their_queue_of_deadlines_still_expire() -> None:
    with filled() as node:
        node.put("first", "x", "?ttl=1h")
        txn(node, then=[put(f"code/{i}", ttl="10s") for i in range(100)])
        begin_tail(node)
        node.kill()
        overwrite(node, DATA, b"o\0t\0\0")
        report = recover(node)
        assert "doubtful" not in report, report
        wait_for(lambda: node.ask("GET", "/node").json()["keys"] == len(KEYS) + 2, "the end of the codes")
        assert node.ask_settled("GET", "/kv/first").headers["Dkv-Expires-In"]


def test_adds_are_replayed_once_and_each_that_depends_on_a_lost_key_is_named() -> None:
    def add(key: str, by: int, **bounds: int) -> dict:
        return {"add": {"key": key, "by": by, **bounds}}

    with filled() as node:
        stock = LOST + "-stock"
        txn(node, then=[add(stock, 50), add("kept/count", 1)])
        begin_tail(node)
        txn(node, [{"key": stock, "is": ">", "value": 9}], [put("plenty")])
        equal(node.ask_settled("POST", f"/kv/{stock}?add=1").body, b"51")
        txn(node, then=[add(stock, -7, min=0), add("sold", 7)])
        equal(node.ask_settled("POST", "/kv/kept/count?add=20").body, b"21")
        report, changed = lose_and_recover(node, lambda: zero_pages(node, lambda page: has(page, stock.encode())))
        equal(named(report), {stock, "plenty", "sold"}, report)
        equal((named(report) - changed, node.get("kept/count")), (set(), b"21"))


def write_at_random(node: Node, rng: random.Random, leases: list[str]) -> None:
    def key() -> str:
        return rng.choice([rng.choice(KEYS[100:200]), f"new/{rng.randrange(60):02}"])

    def op() -> dict:
        value = str(rng.random())
        return rng.choice([put(key(), value), put(key(), value), put(key(), value, lease=rng.choice(leases)),
                           put(key(), value, ttl="1h"), {"delete": {"key": key()}},
                           {"delete": {"prefix": f"new/{rng.randrange(6)}"}}])
    kind = rng.randrange(20)
    if kind == 0:
        node.ask_settled("DELETE", f"/leases/{rng.choice(leases)}")
        leases.append(grant(node))
    elif kind < 4:
        node.ask_settled("PUT", f"/kv/{key()}", "plain", rng.choice([{}, {"If-Match": "*"}, {"If-None-Match": "*"}]))
    elif kind < 6:
        node.ask_settled("POST", f"/lock/{key()}?lease={rng.choice(leases)}")
    else:
        condition = rng.choice([{"exists": True}, {"exists": False}, {"value": "x" * 100}, {"created": 0},
                                {"lease": rng.choice(leases)}])
        txn(node, [{"key": key(), **condition}], [op()], [op()])


def test_random_writes_over_a_lost_page() -> None:
    for seed in SEEDS:
        rng = random.Random(seed)
        with filled() as node:
            leases = [grant(node) for _ in range(4)]
            txn(node, then=[put(key, "x" * 100, lease=rng.choice(leases)) for key in KEYS[101:200:7] if key != LOST])
            begin_tail(node)
            for _ in range(150):
                write_at_random(node, rng, leases)
            mark = MARK if seed % 3 else b"mstate"
            report, changed = lose_and_recover(node, lambda: zero_pages(node, lambda page: has(page, mark)))
            assert changed and not named(report) & set(KEYS[:100]), report


def is_branch(page: bytes) -> bool:
    return page[10:12] == b"\1\0"


def test_a_page_that_is_lost_without_its_branch_has_a_range() -> None:
    with filled() as node:
        begin_tail(node)
        txn(node, exists(LOST), [put("guarded")])
        txn(node, exists(KEYS[0]), [put("independent")])
        report, changed = lose_and_recover(
            node, lambda: zero_pages(node, lambda page: has(page, MARK) or is_branch(page)))
        assert LOST in changed and len(changed) < 50, report
        equal(named(report), {"guarded"}, report)


def test_a_lost_long_key_has_a_range() -> None:
    with filled() as node:
        node.put(LONG, "of a long key")
        begin_tail(node)
        txn(node, exists(LONG), [put("guarded")])
        txn(node, exists("absent", False), [put("independent")])
        report, changed = lose_and_recover(node, lambda: overwrite(node, DATA, b"of a long key"))
        equal((changed, named(report)), ({LONG, "guarded"}, {"guarded"}), report)


def test_a_key_that_is_no_text_is_named_exactly() -> None:
    with filled() as node:
        begin_tail(node)
        txn(node, exists(LOST), [{"put": {"key_b64": "G/8K", "value": "new"}}])
        node.kill()
        overwrite(node, DATA, MARK)
        report = dkvd("--recover-alone", node.path, answer="no")[1]
        assert 'doubtful    key "\\u001b\\ufffd\\n" (base64 G/8K)\n' in report, report


def write_segments(node: Node, count: int) -> list[str]:
    """Each start begins a file, of which the storage lacks the last one."""
    keys = [f"file{number}" for number in range(count)]
    for key in keys:
        node.stop()
        assert starts(node)
        node.put(key, os.urandom(200_000))
    node.kill()
    return keys


def segment_with(node: Node, key: str) -> Path:
    return next(path for path in Path(node.path).glob("wal/*.seg") if key.encode() in path.read_bytes())


def test_a_missing_file_of_applied_entries_costs_nothing() -> None:
    faults = [("file0", Path.unlink), ("file2", Path.unlink), ("file1", lambda path: path.write_bytes(b""))]
    with Cluster(1, "lmdb", NO_COMMITS) as cluster:
        node = cluster.nodes[0]
        identity = wait_for(lambda: node.ask("GET", "/node").json().get("identity"))
        keys = write_segments(node, 4)
        assert b"file3" not in Path(node.path, DATA).read_bytes()
        for number in copies(node, len(faults)):
            key, fault = faults[number]
            fault(segment_with(node, key))
            equal(checks(node), (0, 0), key)
            assert "start it" in dkvd("--recover-alone", node.path)[1]
            for _ in range(2):
                assert starts(node), key
                equal([key for key in keys if node.get(key) is None], [])
                equal(node.ask("GET", "/node").json()["identity"], identity)
                node.put("later", "value")
                node.kill()
            equal(log_of(node).count("wal.skipped"), number + 1)


def restart(node: Node, times: int) -> None:
    for _ in range(times):
        node.stop()
        assert starts(node)


def segments(node: Node) -> list[Path]:
    return sorted(Path(node.path).glob("wal/*.seg"))


def archive_conf(cluster: Cluster) -> str:
    Path(cluster.directory, "archive").mkdir(exist_ok=True)
    return f"[archive]\nurl = file://{cluster.directory}/archive\nencrypt = no\n"


def archive(node: Node, *args: str) -> int:
    return subprocess.run([os.environ["TEST_DKVCTL"], "--endpoints", node.url, "archive", *args],
                          capture_output=True).returncode


def expect_archived(node: Node) -> None:
    node.put("later", "value")
    wait_for(lambda: archive(node, "flush") == 0, "an upload")
    code, report = dkvd("--archive-check", "--config", node.path + ".conf")
    equal(code, 0, report)


def test_a_node_that_has_lost_its_first_segment_claims_an_archive() -> None:
    with Cluster(1, "lmdb") as cluster:
        node = cluster.nodes[0]
        node.put("key", "value")
        write_segments(node, 2)
        assert starts(node)
        identity = node.ask("GET", "/node").json()["identity"]
        node.stop()
        segments(node)[0].unlink()
        cluster.conf = archive_conf(cluster)
        assert starts(node)
        expect_archived(node)
        equal(node.ask("GET", "/node").json()["identity"], identity)
        if RELEASE:
            node.stop()
            node.start(release=RELEASE)
            wait_for(node.is_ready)
            equal((node.get("key"), node.ask("GET", "/node").json()["identity"]), (b"value", identity))
            expect_archived(node)


def test_a_node_that_has_lost_its_claim_takes_the_archive_over() -> None:
    with Cluster(1, "lmdb") as cluster:
        node = cluster.nodes[0]
        node.put("before", os.urandom(200_000))
        cluster.conf = archive_conf(cluster)
        restart(node, 1)
        expect_archived(node)
        node.put("claimed", os.urandom(200_000))
        cluster.conf = ""  # No later segment has a claim.
        write_segments(node, 2)
        segment_with(node, "later").unlink()
        cluster.conf = archive_conf(cluster)
        assert starts(node)
        wait_for(lambda: "archive.unrecoverable" in log_of(node))
        wait_for(lambda: archive(node, "takeover", "--yes") == 0, "a takeover")
        expect_archived(node)


def test_a_quarantine_outlasts_the_segment_that_has_recorded_it() -> None:
    with Singles(2, "lmdb") as cluster:
        older, younger = cluster.nodes
        for node in cluster.nodes:
            node.put("key", node.name)
        older.stop()
        cluster.restart([younger], cluster.nodes)
        wait_for(younger.is_ready)
        younger.put("large", os.urandom(200_000))  # A start would merge a short segment into its own.
        cluster.restart([older], cluster.nodes)
        expect_fence(younger)
        wait_for(lambda: b"\2\0n1" in segments(younger)[-1].read_bytes(), "the fence, which names n1")
        older.stop()
        younger.stop()
        lost = segments(younger)[-1]
        younger.spawn([BUILDDIR + "/tests/blackbox/dkvd-sites", "--config", younger.path + ".conf"],
                      env=os.environ | {"DKV_CRASH_AT": "segment.name_synced:1"})
        equal(younger.process.wait(PATIENCE_S), 99)
        younger.process = None
        assert segments(younger)[-1] != lost
        lost.unlink()
        younger.start()
        expect_fence(younger)
        assert "wal.skipped" in log_of(younger)
        equal(younger.ask_settled("DELETE", "/cluster/conflict").status, 200)
        equal(younger.get("key"), b"n2")


def test_the_last_member_keeps_the_log_after_a_lost_segment_by_a_recovery() -> None:
    with Cluster(2, "lmdb", NO_COMMITS) as cluster:
        node, other = cluster.nodes
        equal(node.ask_settled("DELETE", "/cluster/members/n2").status, 200)
        equal(other.process.wait(PATIENCE_S), 0)
        keys = write_segments(node, 3)
        segment_with(node, "file1").unlink()
        node.start()
        wait_for(lambda: "wal.cut" in log_of(node))
        node.kill()
        recover(node)
        equal([key for key in keys if node.get(key) is None], [])


def test_a_skipped_file_is_not_called_needless_beside_a_corrupted_storage() -> None:
    with Cluster(1, "lmdb", NO_COMMITS) as cluster:
        node = cluster.nodes[0]
        node.put(LOST, MARK)
        write_segments(node, 3)
        segment_with(node, "file1").unlink()
        assert "none is needed" in dkvd("--check-recovery", node.path)[1]
        overwrite(node, DATA, MARK)
        code, report = dkvd("--check-recovery", node.path)
        assert code == 70 and "none is needed" not in report, report


def test_tokens_that_never_were_are_not_called_lost() -> None:
    with filled() as node:
        begin_tail(node)
        node.kill()
        overwrite(node, DATA, MARK)
        report = dkvd("--recover-alone", node.path, answer="no")[1]
        assert "keys and 0 leases\n" in report and "tokens or users" not in report, report


def test_a_missing_file_of_unapplied_entries_stops_the_start() -> None:
    with Cluster(1, "memory") as cluster:
        node = cluster.nodes[0]
        keys = write_segments(node, 2)
        segment = segment_with(node, "file0")
        aside = segment.rename(node.path + ".aside")
        equal(checks(node), (70, 78))
        assert not starts(node)
        aside.rename(segment)
        assert starts(node)
        equal([key for key in keys if node.get(key) is None], [])


def test_a_snapshot_stands_in_for_a_lost_segment() -> None:
    with Cluster(1, "memory", "[snapshot]\nlog_size = 300KiB\nkeep_size = 64MiB\n") as cluster:
        node = cluster.nodes[0]
        keys = write_segments(node, 2)
        assert starts(node)
        wait_for(lambda: node.put("more", os.urandom(100_000)) or list(Path(node.path).glob("snap/*.snap")))
        node.put("last", "value")
        node.kill()
        segment_with(node, "file0").unlink()
        equal(checks(node), (0, 0))
        assert starts(node)
        equal([key for key in keys + ["last"] if node.get(key) is None], [])


def test_a_survivor_keeps_the_log_after_a_lost_segment_or_base() -> None:
    with Cluster(2, "lmdb", NO_COMMITS) as cluster:
        node, other = cluster.nodes
        for key in ("file0", "file1", "file2"):
            node.stop()
            cluster.start()
            node.put(key, os.urandom(200_000))
        node.kill()
        other.kill()
        for number in copies(node, 4):
            (Path(node.path, "wal/base") if number % 2 else segment_with(node, "file1")).unlink()
            for _ in range(number // 2 * 2):  # Such a start cuts the log, and waits for a leader.
                started = log_of(node).count("node.started")
                node.start()
                wait_for(lambda: log_of(node).count("node.started") > started)
                node.kill()
            recover(node)
            equal(sorted(node.ask_settled("GET", "/kv/?keys=1").json()["keys"]), ["file0", "file1", "file2"])


def files_of(node: Node) -> dict[Path, int]:
    return {path: path.stat().st_mtime_ns for path in Path(node.path).rglob("*")}


def test_a_storage_that_is_newer_than_its_log_fails_the_check(storage: str = "lmdb") -> None:
    with filled(storage) as node:
        node.stop()
        shutil.copytree(node.path + "/wal", node.path + ".wal")
        assert starts(node)
        node.put("later", "value")
        node.stop()
        equal(checks(node), (0, 0))
        shutil.rmtree(node.path + "/wal")
        shutil.move(node.path + ".wal", node.path + "/wal")
        files = files_of(node)
        equal(dkvd("--check-recovery", node.path)[0], 70)
        equal(files_of(node), files)
        equal(checks(node), (70, 78))
        assert not starts(node)
        recover(node)
        equal(node.get("later"), b"value")


def test_a_rocksdb_that_is_newer_than_its_log_fails_the_check() -> None:
    test_a_storage_that_is_newer_than_its_log_fails_the_check("rocksdb")


def test_a_storage_beyond_the_data_limit_passes_the_checks() -> None:
    with filled() as node:
        node.stop()
        os.truncate(Path(node.path, DATA), 2 << 30)
        limit = () if is_sanitized() else ("prlimit", f"--data={1 << 30}")
        for check in ("--check-recovery", node.path), ("--check-config", "--config", node.path + ".conf"):
            code, report = dkvd(*check, launcher=limit)
            equal(code, 0, report)


def test_a_rocksdb_that_cannot_be_opened_fails_the_check() -> None:
    with filled("rocksdb") as node:
        wait_for(lambda: node.put("zzz", "x" * 1000) or log_base(node) > 0)
        node.stop()
        for number in copies(node, 2):
            for path in Path(node.path).glob("store/rocksdb/db.*/" + ("CURRENT", "MANIFEST-*")[number]):
                path.write_bytes(b"?" * path.stat().st_size)
            equal(checks(node), (70, 78))
            assert not starts(node)


def test_a_rocksdb_that_cannot_be_opened_passes_the_check_beside_a_whole_log() -> None:
    with Cluster(1, "rocksdb") as cluster:
        node = cluster.nodes[0]
        node.put("key", "value")
        node.stop()
        next(Path(node.path).glob("store/rocksdb/db.*/CURRENT")).write_bytes(b"?")
        equal(checks(node), (0, 0))
        assert starts(node)
        equal(node.get("key"), b"value")
        node.stop()
        shutil.rmtree(node.path + "/store")
        equal(checks(node), (0, 0))


def test_a_storage_of_another_term_fails_the_check() -> None:
    with Cluster(1, "lmdb") as cluster:
        node = cluster.nodes[0]
        node.put("key", "value")
        node.stop()
        for number in copies(node, 2):
            assert starts(node)
            restart(node, number)
            for i in range(3 + 7 * number):
                node.put(f"key{i}", "value")
            node.stop()
            if number == 0:
                shutil.copy(Path(node.path, DATA), node.path + ".mdb")
        shutil.copy(node.path + ".mdb", Path(node.path, DATA))
        code, report = dkvd("--check-recovery", node.path)
        node.start()
        equal((code, node.process.wait(PATIENCE_S)), (65, 65), report)
        assert "is of term" in report and "is of term" in log_of(node), report


def test_the_check_promises_nothing_of_a_storage_that_it_cannot_read() -> None:
    with Cluster(1, "lmdb") as cluster:
        node = cluster.nodes[0]
        node.stop()
        code, report = dkvd("--check-recovery", node.path, launcher=("env", f"DKV_PLUGIN_PATH={cluster.directory}"))
        assert code == 0 and "would succeed" not in report and "was not checked" in report, report


def needed_bytes(node: Node) -> float:
    question = dkvd("--recover-alone", node.path, answer="no")[1].partition("Type yes")[0]
    assert "The history of all keys is deleted" in question, question
    return float(re.search(r"needs up to ([\d.]+) MiB of free space", question)[1]) * 2**20


def test_the_space_that_it_asks_for_is_enough() -> None:
    disk = Path(WORK, "disk")
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m,mode=700", "none", disk], check=True)
    cluster = Cluster(1, "lmdb", SHORT_LOG)
    node = cluster.nodes[0]
    node.path = f"{disk}/n1"
    try:
        with cluster:
            for at in range(0, 6000, 100):  # Two thirds end up in the history.
                txn(node, then=[put(f"key{i % 2000}", os.urandom(2500).hex()) for i in range(at, at + 100)])
            node.put(LOST, MARK)
            begin_tail(node)
            node.stop()
            history, data = Path(node.path, "history"), Path(node.path, DATA)
            with open(data, "r+b") as file:  # A truncation would free the reserve.
                for match in re.finditer(MARK, file.read()):
                    os.pwrite(file.fileno(), b"?", match.start())
            files = sorted(history.iterdir())
            history_bytes = sum(path.stat().st_size for path in files)
            reserve = data.stat().st_blocks * 512 - data.stat().st_size
            assert min(history_bytes, reserve) > 4 * 2**20, (history_bytes, reserve)
            needed = needed_bytes(node)
            # A file that has another name frees nothing.
            subprocess.run(["cp", "-al", history, data, disk], check=True)
            assert abs(needed_bytes(node) - needed - history_bytes - reserve) < 2**20, (needed, history_bytes, reserve)
            shutil.rmtree(disk / "history")
            (disk / data.name).unlink()

            def leave(free: float) -> None:
                (disk / "ballast").write_bytes(b"")
                with open(disk / "ballast", "wb") as file:
                    os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(disk).free - int(free))
            leave(needed - 2**21)
            code, report = dkvd("--recover-alone", node.path)
            assert code == 74 and "are missing" in report and "Type yes" not in report, report
            leave(needed + 2**20)
            equal(needed_bytes(node), needed)
            equal(sorted(history.iterdir()), files)
            recover(node)
            equal(node.ask_settled("GET", "/kv/?count=1").json()["count"], 2001)
            equal(re.findall(r"restore\.(?:survivor_failed|stalled|saved)", log_of(node)), [])
    finally:
        subprocess.run(["umount", "-l", disk], check=True)


tap = Tap()
for test in tests_of(dict(globals())):
    if "rocksdb" in test.__name__ and not Path(os.environ["DKV_PLUGIN_PATH"], "rocksdb.so").exists():
        tap.skip(test.__name__, "the plugin rocksdb is not built")
    elif os.environ.get("TEST_FULL") or sys.argv[1:] or re.search(QUICK_TESTS, test.__name__):
        tap.run(test)
tap.finish()
