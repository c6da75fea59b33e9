"""Prints a Markdown table for three nodes: requests with a user's token against those on the same cluster with
authentication disabled, and a flood of wrong passwords at all nodes. It needs h2load."""
import argparse
import re
import statistics
import struct
import subprocess
import time

from nodes import WORK, equal
from users_lib import UsersCluster

KEY, VALUE = b"app/key", b"v" * 64


def grpc(port, method, *fields):
    message = b"".join(bytes([number << 3 | 2, len(data)]) + data for number, data in enumerate(fields, 1))
    path = f"{WORK}/{method.replace('/', '_')}_{port}"
    with open(path, "wb") as body:
        body.write(struct.pack(">BI", 0, len(message)) + message)
    return ["-d", path, "-H", "content-type: application/grpc", f"http://127.0.0.1:{port}/etcdserverpb.{method}"]


def start(args, seconds):
    return subprocess.Popen(["h2load", "-D", str(seconds), *args], stdout=subprocess.PIPE, text=True)


def rate_of(process, answer_bytes=0):
    """h2load ignores grpc-status, but an error has no body."""
    output = process.communicate()[0]
    found = re.search(r"([\d.]+) req/s.* (\d+) succeeded, 0 failed.*\((\d+)\) data", output, re.S)
    assert found and int(found[3]) >= answer_bytes * int(found[2]), output
    return float(found[1])


def loads(cluster):
    leader = cluster.leader()
    port = cluster.ports[cluster.nodes.index(leader)]
    return {"gRPC puts": (["-m", "64", *grpc(port, "KV/Put", KEY, VALUE)], 25),
            "gRPC gets": (["-m", "64", *grpc(port, "KV/Range", KEY)], 35 + len(KEY + VALUE)),
            "REST gets": (["--h1", "-c", "64", f"{leader.url}/kv/{KEY.decode()}"], len(VALUE))}


def measure(load, token, seconds):
    args, answer_bytes = load
    # HPACK never indexes `authorization`, and etcd's clients send `token`.
    header = "authorization: Bearer " if "--h1" in args else "token: "
    return rate_of(start((["-H", header + token] if token else []) + args, seconds), answer_bytes)


def figure_token(cluster, root, token, options):
    for name, load in loads(cluster).items():
        rates = {token: [], None: []}
        for number in range(options.rounds):
            for shown in (token, None) if number % 2 else (None, token):
                root.must("auth/enable" if shown else "auth/disable")
                rates[shown].append(measure(load, shown, options.seconds))
        ratios = [one / other for one, other in zip(rates[token], rates[None])]
        print(f"| {name} with a user's token | {statistics.median(rates[token]):.0f}/s; "
              f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f}) of the rate without |",
              flush=True)


def figure_flood(cluster, root, token, options):
    def terms():
        return max(node.ask_settled("GET", "/node").json()["term"] for node in cluster.nodes)
    root.must("auth/enable")
    load, before, waits = loads(cluster)["gRPC puts"], terms(), []
    undisturbed = measure(load, token, options.seconds)
    flood = [start(["-c", "64", "-m", "8", *grpc(port, "Auth/Authenticate", b"root", b"wrong")], options.flood_seconds)
             for port in cluster.ports]
    puts = start(["-H", "token: " + token, *load[0]], options.flood_seconds)
    while puts.poll() is None:
        began = time.monotonic()
        cluster.gateway().login("app")
        waits.append(time.monotonic() - began)
    print(f"| wrong passwords sent | {sum(map(rate_of, flood)):.0f}/s |\n"
          f"| gRPC puts before | {undisturbed:.0f}/s |\n"
          f"| gRPC puts meanwhile | {rate_of(puts, load[1]):.0f}/s |\n"
          f"| another user's slowest login meanwhile | {1000 * max(waits):.0f} ms |\n"
          f"| elections meanwhile | {terms() - before} |")
    equal(terms(), before)


def main():
    figures = {"token": figure_token, "flood": figure_flood}
    parser = argparse.ArgumentParser("tests/python.sh tests/bench/users.py", description=__doc__)
    parser.add_argument("--only", choices=figures)
    for name, default in ("rounds", 5), ("seconds", 2), ("flood-seconds", 15), ("permissions", 100):
        parser.add_argument("--" + name, type=int, default=default, help="default: %(default)s")
    options = parser.parse_args()
    with UsersCluster(3, "lmdb", "# election_timeout has its default") as cluster:
        root = cluster.gateway().enable()
        cluster.token = root.token
        root.add_user("app", ("READWRITE", b"app/", b"app0"),
                      *(("READWRITE", b"other/%d" % i) for i in range(options.permissions - 1)))
        token = root.login("app").token
        print("| figure | result |\n|---|---|")
        for name in [options.only] if options.only else figures:
            figures[name](cluster, root, token, options)


main()
