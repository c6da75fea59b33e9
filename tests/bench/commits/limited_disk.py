"""How long a put waits while the storage commits to a disk that a cgroup limits."""
import contextlib
import json
import os
import random
import time
from pathlib import Path
from typing import Iterable, Iterator, Mapping

from disk_bytes import device_bytes, device_folder, write
from installed import InstalledNode, running
from rounds import Figures

KEYS, VALUE_BYTES, BATCH = 20000, 900, 100
BYTES_A_SECOND, IOPS = 10_000_000, 1000
PUTS_S, PAUSE_S = 1.5, 0.01


class IoCgroup:
    """It lies below the cgroup of this process, or with cgroup v2 beside it."""

    def __init__(self) -> None:
        groups = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
        self.is_v1 = "blkio" in groups
        parent = "/blkio" + groups["blkio"] if self.is_v1 else os.path.dirname(groups[""])
        self.path = Path("/sys/fs/cgroup" + parent, f"dkv-bench.{os.getpid()}.io")

    @contextlib.contextmanager
    def made(self) -> Iterator["IoCgroup"]:
        self.path.mkdir()
        try:
            yield self
        finally:
            self.path.rmdir()

    def command(self, *words: str) -> list[str]:
        return ["sh", "-c", 'echo 0 >"$0" && exec "$@"', str(self.path / "cgroup.procs"), *words]

    def limit_writes(self) -> None:
        self.limit({"blkio.throttle.write_bps_device": BYTES_A_SECOND, "blkio.throttle.write_iops_device": IOPS}
                   if self.is_v1 else {"io.max": f"wbps={BYTES_A_SECOND} wiops={IOPS}"})

    def limit_reads(self, iops: int) -> None:
        self.limit({"blkio.throttle.read_iops_device": iops} if self.is_v1 else {"io.max": f"riops={iops}"})

    def limit(self, limits: Mapping[str, object]) -> None:
        # Only a whole disk can have a limit.
        folder = device_folder()
        disk = ((folder.parent if (folder / "partition").exists() else folder) / "dev").read_text().strip()
        for name, limit in limits.items():
            assert (self.path / name).exists(), f"{self.path.parent} does not enable the io controller"
            (self.path / name).write_text(f"{disk} {limit}")


def put_all(node: InstalledNode, keys: Iterable[int]) -> None:
    values = random.Random(1)
    puts = [{"put": {"key": f"objects/{key:08}", "value": values.randbytes(VALUE_BYTES // 2).hex()}} for key in keys]
    write(node, [json.dumps({"then": puts[first:first + BATCH]}) for first in range(0, len(puts), BATCH)])


def longest_put_ms(node: InstalledNode) -> float:
    longest, end = 0.0, time.monotonic() + PUTS_S
    while (began := time.monotonic()) < end:
        answer = node.ask("PUT", "/kv/probe", "value")
        assert answer.status in (201, 204), answer.body
        longest = max(longest, time.monotonic() - began)
        time.sleep(PAUSE_S)
    return 1000 * longest


def measure(storage: str, prefix: str) -> Figures:
    is_lmdb = storage == "lmdb"
    conf = '[storage "lmdb"]\ncommit_interval = 700ms\n' if is_lmdb else ""
    with IoCgroup().made() as cgroup, running(prefix, 1, storage, cgroup, conf) as cluster:
        node = cluster.nodes[0]
        put_all(node, range(KEYS))
        # After a restart, the next commit has only the overwrites, each in a page of its own.
        node.stop()
        cluster.start_installed(prefix)
        put_all(node, range(0, KEYS, 8))
        cgroup.limit_writes()
        before = device_bytes()
        longest = longest_put_ms(node)
        assert not is_lmdb or device_bytes() - before > BYTES_A_SECOND / 4, "no commit ran during the puts"
    yield longest
