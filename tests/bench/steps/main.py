"""Prints the longest iteration of the Raft thread's event loop in each scenario, in CPU time.

A scenario is a function scenario_NAME(bench) in a file scenarios_*.py. It measures with
`with bench.measure(what)`, and leaves the keys under k/ in place. Exits with 1 beyond the limit.
"""
# needs: CC=cc module:grpc module:etcd3
import argparse
import contextlib
import importlib
import mmap
import os
import pathlib
import random
import subprocess
import sys
import time
from unittest import mock

import client
import nodes

HERE = pathlib.Path(__file__).resolve().parent


class Bench:
    """One node with default threads, which has the keys key(0) to key(keys - 1)."""

    def __init__(self, options, node, address, meter):
        self.keys, self.watches = options.keys, options.watches
        self.node, self.address, self.meter = node, address, meter
        self.grpc = client.Grpc(address)
        self.longest_ms = 0

    @staticmethod
    def key(number):
        return b"k/%07d" % number

    def put_all(self, keys, value=b"v", lease=0):
        step = max(1, min(128, 1_000_000 // (len(value) + len(keys[0]))))
        for start in range(0, len(keys), step):
            self.grpc.call("Txn", success=[{"request_put": {"key": key, "value": value, "lease": lease}}
                                           for key in keys[start:start + step]])

    @contextlib.contextmanager
    def measure(self, what):
        self.end_step()
        self.meter[0], began = 0, time.monotonic()
        yield
        self.end_step()
        step_ms = self.meter[0] / 1e6
        assert step_ms > 0, "the node does not call epoll_wait"
        self.longest_ms = max(self.longest_ms, step_ms)
        print(f"{self.node.cluster.storage:7}{step_ms:7.1f} ms  {what} ({time.monotonic() - began:.1f} s)", flush=True)

    def end_step(self):
        """A new connection is answered only after the present step."""
        self.node.ask("GET", "/node")


def scenarios(words):
    for path in sorted(HERE.glob("scenarios_*.py")):
        for name, scenario in vars(importlib.import_module(path.stem)).items():
            if name.startswith("scenario_") and (not words or any(word in f"{path.stem}.{name}" for word in words)):
                yield scenario


def run(options, storage, library):
    address, path = f"127.0.0.1:{nodes.free_port()}", pathlib.Path(nodes.WORK, storage + ".meter")
    path.write_bytes(bytes(8))
    cluster = nodes.Cluster(1, storage, f"[etcd]\nlisten = {address}\n[cluster]\nmax_txn_ops = 10000\n")
    with mock.patch.dict(os.environ, LD_PRELOAD=library, STEP_METER=str(path)):
        cluster.nodes[0].start()
    with cluster, path.open("r+b") as file:
        bench = Bench(options, cluster.nodes[0], address, memoryview(mmap.mmap(file.fileno(), 8)).cast("Q"))
        keys = [bench.key(number) for number in range(options.keys)]
        random.Random(1).shuffle(keys)
        with bench.measure(f"write {options.keys:,} keys"):
            bench.put_all(keys)
            # The first list makes `memory` build its index, which can outlast the request's time-out.
            bench.node.ask_settled("GET", "/kv/?limit=1")
        for scenario in scenarios(options.words):
            scenario(bench)
        return bench.longest_ms


def main():
    parser = argparse.ArgumentParser(prog="tests/python.sh tests/bench/steps/main.py", description=__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--watches", type=int, default=250_000)
    parser.add_argument("--storages", default="lmdb,memory")
    parser.add_argument("--limit-ms", type=float, default=50)
    parser.add_argument("words", nargs="*", help="run the scenarios whose file or name has one of these")
    options = parser.parse_args()
    library = nodes.WORK + "/meter.so"
    subprocess.run([os.environ.get("CC", "cc"), "-O2", "-shared", "-fPIC", "-o", library, HERE / "meter.c"], check=True)
    longest_ms = max(run(options, storage, library) for storage in options.storages.split(","))
    print(f"longest step: {longest_ms:.1f} ms")
    sys.exit(longest_ms > options.limit_ms)


if __name__ == "__main__":
    main()
