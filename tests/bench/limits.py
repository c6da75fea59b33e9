"""Prints a Markdown table for small writes with a token to the leader of three nodes: one client's p99 while another
sends ten times its limit, or with --against the rate and the disk bytes beside those of another build.
A node delays the refusals of a flood, which reaches its rate only with --connections beyond 256 for each thread.
It needs the load generator (make bench)."""
import argparse
import json
import pathlib
import re
import shutil
import statistics
import subprocess

from nodes import BUILDDIR, Cluster, equal


def new_cluster(prefix):
    cluster = Cluster(3, "lmdb", tokens=True)
    for node in cluster.nodes:
        node.start(release=prefix)
    return cluster


def make_token(node, name, **more):
    return node.ask_settled("PUT", "/access/tokens/" + name, {"rules": ["allow write *"], **more}).json()["token"]


def start(node, token, seconds, *args):
    command = [BUILDDIR + "/tests/bench/load/load", "--json", "--keys", 10000, "--warmup", 0.5, "-d", seconds,
               "--token", token, *args, f"127.0.0.1:{node.port}"]
    return subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE)


def errors_of(result):
    """A request that still waits for a connection at the end has not failed."""
    return result["failed"] - result["errors"].get("never_sent", 0)


def measure(*args):
    result = json.loads(start(*args).communicate()[0])
    equal(errors_of(result), 0, result["errors"])
    return result


def compare(titles, rounds, one, other):
    """Runs both in each round, in alternating order. Each returns its figures by name."""
    results = {one: [], other: []}
    for number in range(rounds):
        for side in (one, other) if number % 2 else (other, one):
            results[side].append(side())
    print(f"| median | {titles} | ratio within a round |\n|---|---|---|---|")
    for name in results[one][0]:
        ours, theirs = ([result[name] for result in results[side]] for side in (one, other))
        ratios = [a / b for a, b in zip(ours, theirs)]
        print(f"| {name} | {statistics.median(ours):.1f} | {statistics.median(theirs):.1f} | "
              f"{statistics.median(ratios):.3f} ({min(ratios):.2f} to {max(ratios):.2f}) |")


def figure_flood(options):
    def alone():
        times = measure(leader, calm, options.seconds, "--rate", 500)["put"]["latency_us"]
        return {name + ", µs": times[name] for name in ("p50", "p99")}

    def flooded():
        with start(leader, runaway, options.seconds, "--rate", 10 * options.limit,
                   "--connections", options.connections) as flood:
            figures = alone()
            floods.append(json.loads(flood.communicate()[0]))
        return figures

    with new_cluster(options.build) as cluster:
        leader, floods = cluster.leader(), []
        calm, runaway = make_token(leader, "calm"), make_token(leader, "runaway", max_writes=options.limit)
        compare("beside the flood | alone", options.rounds, flooded, alone)
    print(f"\nWith a limit of {options.limit}, the flood had "
          f"{statistics.median(flood['per_second'] for flood in floods):.0f} writes and "
          f"{statistics.median(errors_of(flood) / flood['seconds'] for flood in floods):.0f} refusals a second.")


def cost_of_writes(prefix, seconds):
    with new_cluster(prefix) as cluster:
        leader = cluster.leader()
        rate = measure(leader, make_token(leader, "billing"), seconds)["per_second"]
        metrics = leader.ask("GET", "/metrics").body.decode()
        writes = sum(map(int, re.findall(r'requests_total{method="PUT",route="/kv/\*",code="20."} (\d+)', metrics)))
        log = int(re.search(r"^dkv_wal_write_bytes_total (\d+)", metrics, re.M)[1]) / writes
        leader.stop()
        history = sum(file.stat().st_size for file in pathlib.Path(leader.path, "history").iterdir()) / writes
    shutil.rmtree(cluster.directory)
    return {"writes a second": rate, "log bytes a write": log, "history bytes a write": history, "both": log + history}


def main():
    parser = argparse.ArgumentParser("tests/python.sh tests/bench/limits.py", description=__doc__)
    parser.add_argument("--build", metavar="PREFIX", help="an installed build to measure instead of this tree's")
    parser.add_argument("--against", metavar="PREFIX", help="an installed build to compare with")
    for name, default in ("rounds", 7), ("seconds", 2), ("limit", 500), ("connections", 64):
        parser.add_argument("--" + name, type=int, default=default, help="default: %(default)s")
    options = parser.parse_args()
    if options.against:
        compare("this build | the other", options.rounds, lambda: cost_of_writes(options.build, options.seconds),
                lambda: cost_of_writes(options.against, options.seconds))
    else:
        figure_flood(options)


main()
