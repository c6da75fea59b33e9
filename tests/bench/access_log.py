"""Prints a Markdown table of small gets with the access log off and in a file.

usage: tests/python.sh tests/bench/access_log.py [--build PREFIX] [--rounds N] [--seconds S]
"""
# needs: h2load plugin:lmdb
import argparse
import contextlib
import json
import re
import statistics
import subprocess
from pathlib import Path
from typing import Callable, NamedTuple

from etcd_cluster import EtcdCluster, EtcdNode
from nodes import BUILDDIR, WORK, equal, wait_for

KEYS, IN_FLIGHT = 10000, 64
LOG = Path(WORK, "requests.log")


class Sample(NamedTuple):
    per_second: float
    cpu_us: float


def cpu_us(node: EtcdNode) -> float:
    threads = Path(f"/proc/{node.process.pid}/task").iterdir()
    return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) / 1000


def output_of(*command: object) -> str:
    return subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True).stdout


def rest_gets(node: EtcdNode, seconds: float, *words: str) -> float:
    result = json.loads(output_of(BUILDDIR + "/tests/bench/load/load", "--json", "--put", 0, "--keys", KEYS, "-c",
                                  IN_FLIGHT, "--warmup", 0, "-d", seconds, "--token", node.cluster.token, *words,
                                  f"127.0.0.1:{node.port}"))
    equal(result["failed"], 0, result)
    return result["per_second"]


def grpc_gets(node: EtcdNode, seconds: float) -> float:
    body = Path(WORK, "range")
    body.write_bytes(b"\0\0\0\0\x12\x0a\x10" + node.ask("GET", "/kv/?keys=1&limit=1").json()["keys"][0].encode())
    output = output_of("h2load", "-c", 1, "-m", IN_FLIGHT, "-D", f"{seconds * 1000:.0f}ms", "-d", body, "-H",
                       "content-type: application/grpc", "-H", "token: " + node.cluster.token,
                       f"http://{node.etcd}/etcdserverpb.KV/Range")
    return float(re.search(r"([\d.]+) req/s", output)[1])


def metric(node: EtcdNode, pattern: str) -> int:
    return sum(map(int, re.findall(rf"(?m)^{pattern} (\d+)$", node.ask("GET", "/metrics").body.decode())))


def measure(node: EtcdNode, gets: Callable[[EtcdNode, float], float], seconds: float) -> Sample:
    """The node counts the successes, because h2load takes an error of gRPC for one."""
    successes = r'dkv_(?:http_requests_total\S*/kv/\*",code="200"|etcd_requests_total\S*"OK")}'
    count, began_us = metric(node, successes), cpu_us(node)
    rate = gets(node, seconds)
    spent_us, count = cpu_us(node) - began_us, metric(node, successes) - count
    assert count >= 0.9 * rate * seconds, f"only {count} gets have succeeded"
    equal(metric(node, "dkv_log_requests_dropped_total"), 0, "dropped lines")
    LOG.write_bytes(b"")
    return Sample(rate, spent_us / count)


def start(stack: contextlib.ExitStack, build: str | None, conf: str) -> EtcdNode:
    cluster = EtcdCluster(1, "lmdb", conf, tokens=True)
    node, configuration = cluster.nodes[0], cluster.configuration
    cluster.configuration = lambda each: configuration(each).replace("format = text", "format = json")
    node.start(build)
    stack.callback(node.stop)
    wait_for(node.is_ready)
    rest_gets(node, 0.2, "--prefill")
    return node


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", metavar="PREFIX", help="an installed build to measure instead of this tree's")
    parser.add_argument("--rounds", type=int, default=21)
    parser.add_argument("--seconds", type=float, default=0.5)
    options = parser.parse_args()
    print("| API | node | gets a second | ratio | CPU time for a get, µs | ratio |\n|---|---|---|---|---|---|")
    with contextlib.ExitStack() as stack:
        nodes = {"log off": start(stack, options.build, ""),
                 "log in a file": start(stack, options.build, f"[log]\nrequests = yes\nfile = {LOG}")}
        for api, gets in ("REST", rest_gets), ("gRPC", grpc_gets):
            rounds = [{name: measure(node, gets, options.seconds) for name, node in nodes.items()}
                      for _ in range(options.rounds)]
            for name in nodes:
                rate, cpu = (statistics.median(each[name][i] for each in rounds) for i in range(2))
                ratios = [statistics.median(each[name][i] / each["log off"][i] for each in rounds) for i in range(2)]
                print(f"| {api} | {name} | {rate:,.0f} | {ratios[0]:.2f} | {cpu:.2f} | {ratios[1]:.2f} |", flush=True)


main()
