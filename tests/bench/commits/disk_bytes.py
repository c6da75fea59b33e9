"""What one node writes to its disk for a put, and what it keeps in its history."""
import base64
import functools
import json
import os
import random
import subprocess
from pathlib import Path

from installed import InstalledNode, running
from nodes import WORK, equal
from rounds import Figures
from values import Maker

KEYS = 200
# Concurrent puts would share syncs by chance. Transactions give each sync the same number of puts.
BATCH = 50
LARGE_STORE_KEYS, LARGE_STORE_BATCH, LARGE_STORE_VALUE = 600_000, 1000, 100 * "v"
SECTORS_WRITTEN, SECTOR_BYTES = 6, 512


def device_folder() -> Path:
    device = os.stat(WORK).st_dev
    folder = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}")
    assert folder.exists(), "the data is on no block device; set TEST_TMP to a folder on ext4 or XFS"
    return folder.resolve()


def device_bytes() -> int:
    """A process's write_bytes would charge a whole folio for one page, and omit the journal."""
    counters = device_folder() / "stat"
    subprocess.run(["sync", "--file-system", WORK], check=True)
    return int(counters.read_text().split()[SECTORS_WRITTEN]) * SECTOR_BYTES


@functools.cache
def transactions(value: Maker, version: int) -> list[str]:
    puts = [{"put": {"key": f"objects/{key:08}", "value_b64": base64.b64encode(value(key, version)).decode()}}
            for key in range(KEYS)]
    return [json.dumps({"then": puts[first:first + BATCH]}) for first in range(0, KEYS, BATCH)]


def write(node: InstalledNode, bodies: list[str]) -> None:
    for body in bodies:
        answer = node.ask("POST", "/txn", body)
        equal(answer.status, 200, answer.body)


def measure(storage: str, value: Maker, versions: int, prefix: str) -> Figures:
    overwrites = [body for version in range(versions) for body in transactions(value, version + 1)]
    with running(prefix, 1, storage) as cluster:
        node = cluster.nodes[0]
        write(node, transactions(value, 0))
        before = device_bytes()
        write(node, overwrites)
        # A node that stops writes all that it has deferred.
        node.stop()
        disk = device_bytes() - before
        history = sum(file.stat().st_size for file in Path(node.path, "history").iterdir())
    assert disk >= history > 0, f"the disk has counted {disk} bytes, and the history has {history}"
    yield disk / (KEYS * versions)
    yield history / (KEYS * versions)


@functools.cache
def large_store_transactions() -> list[str]:
    keys = random.Random(1)
    return [json.dumps({"then": [{"put": {"key": f"{keys.getrandbits(64):016x}", "value": LARGE_STORE_VALUE}}
                                 for _ in range(LARGE_STORE_BATCH)]})
            for _ in range(LARGE_STORE_KEYS // LARGE_STORE_BATCH)]


def large_store(storage: str, prefix: str) -> Figures:
    """New keys in random order make each commit of a B-tree write most of its pages."""
    bodies = large_store_transactions()
    with running(prefix, 1, storage, conf=f"[cluster]\nmax_txn_ops = {LARGE_STORE_BATCH}\n") as cluster:
        before = device_bytes()
        write(cluster.nodes[0], bodies)
        cluster.nodes[0].stop()
        disk = device_bytes() - before
    yield disk / LARGE_STORE_KEYS
