"""What keys with a TTL cost one node: their puts, a start beside that of Redis, and their expiry."""
import contextlib
import http.client
import os
import random
import re
import statistics
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Callable, Iterator
from unittest import mock

from clocks import DAY_S, shifted_clock
from installed import InstalledNode, running
from nodes import equal, wait_for
from rounds import Figures

KEYS = int(os.environ.get("BENCH_SESSIONS", "1000000"))
BATCH, VALUE = 125, "v" * 100
IDLE_S, PAUSE_S = 2, 0.002


def batches() -> Iterator[list[str]]:
    rng = random.Random(1)
    for _ in range(KEYS // BATCH):
        yield ["sessions/" + rng.randbytes(16).hex() for _ in range(BATCH)]


def fill(node: InstalledNode, fields: Callable[[], dict[str, str]]) -> None:
    for keys in batches():
        more = fields()
        puts = [{"put": {"key": key, "value": VALUE, **more}} for key in keys]
        equal(node.ask("POST", "/txn", {"then": puts}).status, 200)


@contextlib.contextmanager
def redis_in(folder: str) -> Iterator[tuple[Path, Callable[..., str]]]:
    """Gives the server's folder in /proc, and a client."""
    def ask(*words: str, text: str = "") -> str:
        return subprocess.run(["redis-cli", "-s", folder + "/socket", *words], input=text, text=True,
                              capture_output=True).stdout

    command = ["redis-server", "--port", "0", "--save", "", "--unixsocket", folder + "/socket", "--dir", folder]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as server:
        try:
            wait_for(lambda: ask("ping") == "PONG\n", "Redis")
            yield Path(f"/proc/{server.pid}"), ask
        finally:
            server.kill()


def redis_start() -> tuple[float, float]:
    """Returns its CPU time in microseconds, and the MiB after it."""
    with tempfile.TemporaryDirectory() as folder:
        with redis_in(folder) as (_, ask):
            ask("--pipe", text="".join(f"SET {key} {VALUE} EX 7200\r\n" for keys in batches() for key in keys))
            equal(ask("save"), "OK\n")
        with redis_in(folder) as (process, ask):
            equal(int(ask("dbsize")), KEYS // BATCH * BATCH)
            cpu_ns = sum(int((thread / "schedstat").read_text().split()[0]) for thread in (process / "task").iterdir())
            return cpu_ns / 1000, int(re.findall(r"RssAnon:\s*(\d+)", (process / "status").read_text())[0]) / 1024


def measure_cost(storage: str, prefix: str) -> Figures:
    with running(prefix, 1, storage) as cluster:
        fill(cluster.nodes[0], dict)
        plain_us = cluster.nodes[0].cpu_us()
    with running(prefix, 1, storage) as cluster:
        node = cluster.nodes[0]
        fill(node, lambda: {"ttl": "2h"})
        yield node.cpu_us() / plain_us
        node.stop()
        cluster.start_installed(prefix)
        equal(node.get(next(batches())[0]), VALUE.encode())
        start_us = node.cpu_us()
        time.sleep(IDLE_S)
        mib = node.memory_mib("RssAnon")
    redis_us, redis_mib = redis_start()
    yield start_us / redis_us
    yield mib / redis_mib


def p99_s(node: InstalledNode, goes_on: Callable[[], bool]) -> float:
    """The client puts and gets a permanent key in turn."""
    times = []
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.port)) as connection:
        while goes_on():
            for method, body in [("PUT", VALUE), ("GET", None)] * 10:
                began = time.monotonic()
                connection.request(method, "/kv/flag", body)
                answer = connection.getresponse()
                answer.read()
                assert answer.status < 300, answer.status
                times.append(time.monotonic() - began)
                time.sleep(PAUSE_S)
    return statistics.quantiles(times, n=100)[-1]


def measure_expiry(storage: str, prefix: str) -> Figures:
    """All keys get one deadline, which leaves the load twice the time that a trial has taken."""
    with running(prefix, 1, storage) as cluster:
        began = time.monotonic()
        fill(cluster.nodes[0], lambda: {"ttl": "2h"})
        load_s = time.monotonic() - began
    with running(prefix, 1, storage) as cluster:
        node, deadline = cluster.nodes[0], time.monotonic() + 2 * load_s + 2 * IDLE_S
        fill(node, lambda: {"ttl": f"{int((deadline - time.monotonic()) * 1000)}ms"})
        assert time.monotonic() < deadline - IDLE_S, "the load has taken too long"
        time.sleep(max(0, deadline - IDLE_S - time.monotonic()))
        idle_s = p99_s(node, lambda: time.monotonic() < deadline - IDLE_S / 10)
        yield p99_s(node, lambda: node.ask("GET", "/node").json()["keys"] > 1) / idle_s


def is_leader(node: InstalledNode) -> bool:
    node.check_running()
    return bool(node.listens() and node.ask("GET", "/node").json().get("role") == "leader")


def measure_outage(storage: str, prefix: str) -> Figures:
    """A day is a start with the clock ahead.  The second figure is that of keys without a TTL."""
    for fields in {"ttl": "2h"}, {}:
        with running(prefix, 1, storage) as cluster:
            node = cluster.nodes[0]
            node.put("flag", VALUE)
            fill(node, fields.copy)
            node.stop()
            with mock.patch.dict(os.environ, shifted_clock(DAY_S)):
                node.start(release=prefix)
            while not is_leader(node):
                time.sleep(PAUSE_S)
            elected = time.monotonic()
            equal(node.get("flag"), VALUE.encode())
            yield (time.monotonic() - elected) * 1000
            equal(node.get(next(batches())[0]), None if fields else VALUE.encode())
