"""Measures dkv and etcd with milliseconds between the nodes, and prints Markdown tables.

Run it as tests/bench/distance.sh. The rows are those of `peers.sh --only wide`, and these:

  resume/2ms, resume/20ms  1,000 watches of etcd's Go client resume after a follower's restart
  resume/2ms-user, ...     the same with TLS and a user
  history/80ms             an empty follower gets a snapshot, and then as many bytes of history

It exits with 1 if a measurement fails. docs/benchmarks.md has the method.
"""
# needs: module:grpc module:etcd3 namespace:net namespace:mount nsenter plugin:lmdb
import argparse
import contextlib
import json
import os
import pathlib
import random
import re
import statistics
import subprocess
import sys
import time
import traceback
from typing import Any, Callable, Optional

from network import PIPES
from nodes import equal, exit_without_destructors, wait_for
from rows import FOLLOWER, LEADER
from testbed import SHORT_LOG, Dkv, Etcd, Server, Testbed

# The figures of each row.
Results = dict[str, dict[str, Any]]
Systems = dict[str, type[Server]]

CLIENT = os.environ["GRPC_CLIENT"]
RESUME_ROWS = {f"resume/{rtt_ms}ms{'-user' * has_user}": (rtt_ms, has_user)
               for has_user in (False, True) for rtt_ms in (2, 20)}
HISTORY_ROW, HISTORY_RTT_MS = "history/80ms", 80
HISTORY_VALUE_BYTES, HISTORY_TXN_PUTS = 5000, 100
MB = 1_000_000
failures: list[str] = []


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/bench/distance.sh", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", default="", metavar="REGEXP", help="only the rows whose names match")
    parser.add_argument("--rtt", type=int, default=10, metavar="MS", help="the round trip of the wide rows (10)")
    parser.add_argument("--seconds", type=float, default=0.4, help="of each wide row (0.4)")
    parser.add_argument("--megabytes", type=int, default=135, help="of the snapshot, and of the history (135)")
    parser.add_argument("--baseline", type=pathlib.Path, metavar="DIR",
                        help="the prefix of a second installed dkv, for resume/ and history/")
    options = parser.parse_args()
    if options.rtt < 0 or options.rtt % 2 or options.seconds <= 0 or options.megabytes < 10:
        parser.error("--rtt takes an even number, --seconds a positive one, and --megabytes at least 10")
    if options.baseline and not (options.baseline / "sbin/dkvd").exists():
        parser.error(f"there is no {options.baseline}/sbin/dkvd")
    names = subprocess.check_output([CLIENT, "wide", "-list"], text=True).splitlines()
    names = [line.split()[0] for line in names] + [*RESUME_ROWS, HISTORY_ROW]
    try:
        options.names = [name for name in names if re.search(options.rows, name)]
    except re.error as error:
        parser.error(f"--rows: {error}")
    if not options.names:
        parser.error("--rows matches no row")
    return options


def installed(prefix: pathlib.Path) -> type[Server]:
    class Installed(Dkv):
        def command(self) -> list[str]:
            return ["env", f"DKV_PLUGIN_PATH={prefix}/lib/dkv/plugins", f"{prefix}/sbin/dkvd", *super().command()[1:]]
    return Installed


def client_command(name: str, bed: Testbed, *options: str) -> list[str]:
    return [CLIENT, name, *options, "-ca", bed.ca if bed.tls else "", *(f"{node.host}:2379" for node in bed.nodes)]


# --- measurements ---

def measure_wide(system: type[Server], names: list[str], rtt_ms: int, seconds: float) -> Results:
    """The rows are of one group."""
    with Testbed(system=system, tls=names[0].startswith("tls/")) as bed:
        bed.network.delay(rtt_ms)
        command = client_command("wide", bed, "-rows", f"^({'|'.join(names)})$", "-duration", f"{seconds}s",
                                 "-pids", ",".join(str(node.process.pid) for node in bed.nodes))
        lines = subprocess.check_output(command, text=True).splitlines()
    return {figures["row"]: figures for figures in map(json.loads, lines)}


def measure_resume(system: type[Server], name: str) -> Results:
    rtt_ms, has_user = RESUME_ROWS[name]
    with Testbed(system=system, tls=has_user) as bed:
        with subprocess.Popen(client_command("resume", bed), **PIPES) as client:
            equal(client.stdout.readline(), "watching\n")
            bed.nodes[-1].kill()
            bed.network.delay(rtt_ms)
            print(file=client.stdin, flush=True)
            equal(client.stdout.readline(), "written\n")
            bed.nodes[-1].start()
            return {name: {"seconds": float(client.stdout.readline())}}


def write_twice(node: Server, megabytes: int) -> None:
    """The history keeps the values that are replaced, so it gets as large as the store."""
    choices, count = random.Random(1), megabytes * MB // HISTORY_VALUE_BYTES
    for first in 2 * list(range(0, count, HISTORY_TXN_PUTS)):
        puts = [{"request_put": {"key": b"%07d" % number, "value": choices.randbytes(HISTORY_VALUE_BYTES)}}
                for number in range(first, first + HISTORY_TXN_PUTS)]
        wait_for(lambda: node.call("Txn", 30, success=puts), "a transaction")


def measure_history(system: type[Server], megabytes: int) -> Results:
    def await_event(name: str) -> tuple[float, int]:
        wait_for(lambda: f"event={name}" in node.log().partition("event=snapshot.receiving")[2], name)
        return time.monotonic(), bed.network.received_bytes(FOLLOWER)

    with Testbed(system=system, conf=SHORT_LOG) as bed:
        node = bed.nodes[FOLLOWER]
        node.kill()
        write_twice(bed.nodes[LEADER], megabytes)
        bed.network.delay(HISTORY_RTT_MS)
        before = bed.network.received_bytes(FOLLOWER)
        node.start()
        wait_for(lambda: "event=snapshot.receiving" in node.log(), "a snapshot")
        began_s = time.monotonic()
        installed_s, between = await_event("snapshot.installed")
        fetched_s, after = await_event("history.fetched")
    return {HISTORY_ROW: {"snapshot_s": installed_s - began_s, "snapshot_mb": (between - before) / MB,
                          "history_s": fetched_s - installed_s, "history_mb": (after - between) / MB}}


def on_each(systems: Systems, what: str, measure: Callable[..., Results], *args: Any) -> dict[str, Results]:
    """Returns the figures by row and system, or nothing if one of the systems has failed."""
    by_row: dict[str, Results] = {}
    for who, system in systems.items():
        print(time.strftime("%T"), what, "on", who, file=sys.stderr)
        try:
            # After a failure the testbed prints the ends of the logs, which do not belong into a table.
            with contextlib.redirect_stdout(sys.stderr):
                results = measure(system, *args)
        except Exception:
            traceback.print_exc()
            failures.append(f"{what} on {who}")
            return {}
        for name, figures in results.items():
            by_row.setdefault(name, {})[who] = figures
    return by_row


# --- tables ---

def number(value: float) -> str:
    return f"{float(f'{value:.3g}'):,.10g}"


def print_table(head: list[str], rows: list[list[str]], remark: Optional[str] = None) -> None:
    if not rows:
        return
    for cells in head, ["---"] * len(head), *rows:
        print("|", " | ".join(cells), "|")
    print(f"\n{remark}\n" if remark else "", flush=True)


def run_wide(options: argparse.Namespace) -> None:
    groups: dict[str, list[str]] = {}
    for name in options.names:
        if name not in (*RESUME_ROWS, HISTORY_ROW):
            groups.setdefault(name.split("/")[0], []).append(name)
    rows, ratios, in_mean = [], [], []
    for group, names in groups.items():
        results = on_each({"dkv": Dkv, "etcd": Etcd}, group, measure_wide, names, options.rtt, options.seconds)
        for name, figures in results.items():
            dkv, etcd = figures["dkv"], figures["etcd"]
            ratios.append(ratio := dkv["value"] / etcd["value"])
            in_mean += [ratio] if dkv["target"] else []
            rows.append([name, dkv["work"], number(dkv["value"]), number(etcd["value"]),
                         number(ratio) if ratio >= 1 else f"**{number(ratio)}**"])
    remark = f"At {options.rtt} ms, dkv is faster in {sum(ratio >= 1 for ratio in ratios)} of {len(ratios)} rows."
    if in_mean and not failures:
        remark += (f" The geometric mean of {len(in_mean)} ratios is {number(statistics.geometric_mean(in_mean))}."
                   " It leaves out logins, and reads far in the past.")
    print_table(["row", "one operation", "dkv, a second", "etcd", "ratio"], rows, remark)


def run_resume(options: argparse.Namespace, systems: Systems) -> None:
    rows = []
    for row in filter(RESUME_ROWS.__contains__, options.names):
        for name, figures in on_each(systems, row, measure_resume, row).items():
            rows.append([name, *(number(each["seconds"]) for each in figures.values()),
                         number(figures["dkv"]["seconds"] / figures["etcd"]["seconds"])])
    print_table(["row", *(f"{who}, s" for who in systems), "dkv / etcd"], rows)


def run_history(options: argparse.Namespace, systems: Systems) -> None:
    keys = ["snapshot_mb", "snapshot_s", "history_mb", "history_s"]
    results = on_each(systems, HISTORY_ROW, measure_history, options.megabytes).get(HISTORY_ROW, {})
    rows = [[who, *(number(figures[key]) for key in keys), number(figures["history_s"] / figures["snapshot_s"])]
            for who, figures in results.items()]
    print_table([HISTORY_ROW, "snapshot, MB", "s", "history, MB", "s", "ratio of times"], rows)


def main() -> int:
    options = parse_options()
    builds: Systems = {"dkv": Dkv}
    if options.baseline:
        builds["baseline"] = installed(options.baseline.resolve())
    print(subprocess.check_output([os.environ["ETCD"], "--version"], text=True).splitlines()[0], end="\n\n")
    run_wide(options)
    run_resume(options, builds | {"etcd": Etcd})
    if HISTORY_ROW in options.names:
        run_history(options, builds)
    if failures:
        print(f"Not measured: {'; '.join(failures)}.")
    return 1 if failures else 0


exit_without_destructors(main())
