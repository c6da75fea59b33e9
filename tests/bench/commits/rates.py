"""Rates, latency and memory of three nodes, whose leader gets requests through REST."""
import argparse
import functools
import json
import math
import re
import subprocess
from pathlib import Path
from typing import Any

import values
from installed import InstalledCluster, running
from nodes import BUILDDIR, WORK, equal
from rounds import Figures

SMALL_KEYS, LARGE_KEYS, PAGE_KEYS = 10000, 2000, 100
READ_WARMUP_S = 0.1
WRK_SCRIPT = """
local requests = {}
function init(args)
    for i = 1, tonumber(args[2]) do
        requests[i] = wrk.format(args[1], "/kv/wrk" .. i, nil, args[1] == "PUT" and string.rep("v", 64) or nil)
    end
end
function request()
    return requests[math.random(#requests)]
end
"""


def output_of(*command: Any) -> str:
    child = subprocess.run(list(map(str, command)), capture_output=True, text=True)
    equal(child.returncode, 0, child.stderr + child.stdout)
    return child.stdout


class Load:
    """The load generator, with `data` as its options for keys and values."""

    def __init__(self, cluster: InstalledCluster, options: argparse.Namespace, *data: Any) -> None:
        self.cluster, self.leader, self.options, self.data = cluster, cluster.leader(), options, data

    def run(self, *words: Any, warmup_s: float = READ_WARMUP_S) -> dict:
        result = json.loads(output_of(BUILDDIR + "/tests/bench/load/load", "--json", "-d", self.options.seconds,
                                      "--warmup", warmup_s, *self.data, *words, f"127.0.0.1:{self.leader.port}"))
        assert result["failed"] == 0, f"requests have failed: {result['errors']}"
        assert result["per_second"] > 0, "no request was answered"
        assert self.cluster.leader() is self.leader, "the leader has changed"
        return result

    def fill_and_get(self) -> float:
        return self.run("--prefill", "--put", 0)["per_second"]

    def lists(self) -> float:
        path = f"/kv/?limit={PAGE_KEYS}"
        equal(len(self.leader.ask("GET", path).json()["items"]), PAGE_KEYS)
        return self.run("--dialect", "fixed", "--path", path, "--connections", 4)["per_second"]

    def p99_ms(self) -> float:
        return self.run("--rate", 1000)["put"]["latency_us"]["p99"] / 1000

    def puts(self) -> float:
        return self.run(warmup_s=self.options.warmup)["per_second"]


class Wrk(Load):
    def rate(self, method: str, seconds: float) -> float:
        script = Path(WORK, "wrk.lua")
        script.write_text(WRK_SCRIPT)
        output = output_of("wrk", "-t", 1, "-c", 64, "-d", max(math.ceil(seconds), 1), "-s", script, self.leader.url,
                           method, SMALL_KEYS)
        rate = float(re.search(r"Requests/sec: *(\S+)", output)[1])
        assert rate > 0 and not re.search("Non-2xx|Socket errors", output), output
        return rate

    def fill_and_get(self) -> float:
        for first in range(1, SMALL_KEYS, 100):
            puts = [{"put": {"key": f"wrk{key}", "value": 64 * "v"}} for key in range(first, first + 100)]
            equal(self.leader.ask("POST", "/txn", {"then": puts}).status, 200)
        return self.rate("GET", self.options.seconds)

    def puts(self) -> float:
        self.rate("PUT", self.options.warmup)
        return self.rate("PUT", self.options.seconds)


@functools.cache
def documents() -> Path:
    path = Path(WORK, "documents")
    path.write_bytes(b"".join(values.similar(key, 0) for key in range(4 * LARGE_KEYS)))
    return path


def small(options: argparse.Namespace, prefix: str) -> Figures:
    with running(prefix, 3, options.storage) as cluster:
        load = (Wrk if options.wrk else Load)(cluster, options, "--keys", SMALL_KEYS)
        yield cluster.memory_mib("VmRSS")
        yield load.fill_and_get()
        yield load.lists()
        yield load.puts()
        yield cluster.memory_mib("VmHWM")


def large(options: argparse.Namespace, prefix: str) -> Figures:
    data = "--keys", LARGE_KEYS, "--value-size", values.LARGE_BYTES, "--values", documents()
    with running(prefix, 3, options.storage) as cluster:
        load = Load(cluster, options, *data)
        yield load.fill_and_get()
        yield load.lists()
        yield load.p99_ms()
        yield load.puts()
        yield cluster.memory_mib("VmHWM")
