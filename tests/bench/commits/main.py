"""The rows of tests/bench/commits.sh, which builds the commits and describes the options."""
import argparse
import contextlib
import os
import re
import signal
import subprocess
import sys
from functools import partial

import capacity
import disk_bytes
import large_delete
import limited_disk
import rates
import rounds
import sessions
import values
from comparison import Row, table
from nodes import PATIENCE_S, SRCDIR
from rounds import Figures, Measurement, Side


def pauses(storage: str, prefix: str) -> Figures:
    """Only these rows need namespaces, so they have a process of their own."""
    command = SRCDIR + "/tests/python.sh", SRCDIR + "/tests/bench/commits/pauses.py", storage
    # timeout ends the whole process group, and so the nodes too.
    child = subprocess.run(["timeout", "--verbose", "--kill-after=10", str(PATIENCE_S + 30), *command],
                           env={**os.environ, "DKVD": prefix + "/sbin/dkvd",
                                "DKV_PLUGIN_PATH": prefix + "/lib/dkv/plugins"}, capture_output=True, text=True)
    assert child.returncode == 0 and "SKIP" not in child.stdout, (child.stdout + child.stderr).splitlines()[-1:]
    yield from map(float, child.stdout.split())


def measurements_of(options: argparse.Namespace) -> list[Measurement]:
    gain = partial(Row, more_is_better=True)

    def bytes_of(kind: str, value: values.Maker, versions: int) -> Measurement:
        return Measurement(partial(disk_bytes.measure, options.storage, value, versions),
                           [Row(f"{where} bytes for a put, {kind} values") for where in ("disk", "history")])

    def capacity_of(what: str, clients: type[capacity.Clients]) -> Measurement:
        return Measurement(partial(capacity.measure, options.storage, clients),
                           [gain(f"{what} with 256 MiB, of {clients.steps[-1]:,}")])

    slow = [
        Measurement(partial(sessions.measure_cost, options.storage),
                    [Row("CPU time of puts with a TTL, over plain ones"),
                     Row("CPU time of a start with TTLs, over Redis"), Row("memory with TTLs, over Redis")]),
        Measurement(partial(sessions.measure_expiry, options.storage), [Row("p99 while TTLs expire, over idle")]),
        Measurement(partial(sessions.measure_outage, options.storage),
                    [Row("ms from election to first get, after an outage that ends all TTLs"),
                     Row("ms from election to first get, after an outage without TTLs")]),
    ]
    return (slow if options.rows else []) + [
        Measurement(partial(rates.small, options),
                    [Row("idle memory, MiB"), gain("small gets a second"), gain("small lists a second"),
                     gain("small puts a second"), Row("peak memory with small values, MiB")]),
        Measurement(partial(rates.large, options),
                    [gain("5 kB gets a second"), gain("5 kB lists a second"), Row("p99 of 5 kB puts, ms"),
                     gain("5 kB puts a second"), Row("peak memory with 5 kB values, MiB")]),
        bytes_of("small", values.small, 50),
        bytes_of("similar", values.similar, 20),
        bytes_of("random", values.incompressible, 20),
        Measurement(partial(disk_bytes.large_store, options.storage), [Row("disk bytes for a put, large store")]),
        Measurement(partial(limited_disk.measure, options.storage), [Row("longest put on a limited disk, ms")]),
        Measurement(partial(large_delete.measure, options.storage),
                    [Row("CPU time of a large delete, ms"), Row("growth of a delete with ten times the keys")]),
        Measurement(partial(pauses, options.storage),
                    [Row(f"pause after a {fault} of the leader, ms") for fault in ("crash", "partition")]),
        capacity_of("connections", capacity.Connections),
        capacity_of("watches", capacity.Watches),
        capacity_of("simultaneous lists", capacity.Lists),
    ]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    for name, kind in {"rounds": int, "seconds": float, "warmup": float, "storage": str, "rows": str}.items():
        parser.add_argument("--" + name, type=kind, required=True)
    parser.add_argument("--wrk", action="store_true")
    parser.add_argument("prefixes", nargs="+", help="of installed builds, that of HEAD first")
    options = parser.parse_args()
    measurements, rows = measurements_of(options), []
    with contextlib.suppress(re.error):
        rows = [row for each in measurements for row in each.rows if re.search(options.rows, row.name)]
    if not rows:
        print("commits.sh: --rows needs a regular expression that matches a row", file=sys.stderr)
        return os.EX_USAGE
    head, *others = sides = [Side(os.path.basename(prefix), prefix) for prefix in options.prefixes]
    head.name = f"HEAD ({head.name})"
    try:
        rounds.run(sides, measurements, rows, options.rounds)
    finally:
        # An interrupted run still shows the rounds that it has made.
        for other in others:
            print("", table(head.name, other.name, rounds.compare(head, other, rows)), sep="\n")
    print("", *dict.fromkeys(failure for side in sides for failure in side.failures), sep="\n")
    return int(any(side.series[row].has_failed() for side in sides for row in rows))


for ending in signal.SIGINT, signal.SIGTERM:
    signal.signal(ending, lambda number, _: sys.exit(128 + number))
sys.exit(main())
