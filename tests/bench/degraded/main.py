"""Measures dkv and etcd on slow disks, bad lines and starved CPUs, and prints a Markdown table.

Run it as `ETCD=/path/to/etcd tests/python.sh tests/bench/degraded/main.py` after `make bench`. It exits with 1 if dkv
loses a row or a run fails. docs/benchmarks.md has the method.
"""
# needs: module:grpc module:etcd3 namespace:net namespace:mount nsenter plugin:lmdb
import argparse
import concurrent.futures
import json
import math
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import threading
import time
from typing import Optional

from nodes import exit_without_destructors
from rows import ROWS
from testbed import Dkv, Etcd, Testbed
from workload import Workload

Figures = dict[str, float]
SYSTEMS = {"dkv": Dkv, "etcd": Etcd}
COLUMNS = [("answered, %", "answered", 1), ("pause, s", "pause_s", 1), ("put, ms", "put_ms", 0),
           ("get, ms", "get_ms", 0), ("large puts", "large", 0), ("new terms", "terms", 0), ("lost leases", "lost", 0)]
LAG_MAX_S = 0.25
starting = threading.Lock()


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, epilog="rows: " + " ".join(ROWS))
    parser.add_argument("--rows", default="", metavar="REGEXP", help="only the rows whose names match")
    parser.add_argument("--rounds", type=int, default=1, help="the table has their medians (1)")
    parser.add_argument("--jobs", type=int, default=4 * len(os.sched_getaffinity(0)),
                        help="clusters at a time (four for each core)")
    parser.add_argument("--dkvd", type=pathlib.Path, help="that of another build directory, or an installed one")
    parser.add_argument("--only", choices=SYSTEMS, help="measures one system, and compares nothing")
    parser.add_argument("--logs", metavar="DIR", help="keeps the logs and the requests of each run there")
    parser.add_argument("--run", nargs=3, help=argparse.SUPPRESS)
    options = parser.parse_args()
    options.names = [name for name in ROWS if re.search(options.rows, name)]
    if not options.names or options.rounds < 1 or options.jobs < 1:
        parser.error("these options select nothing to run")
    if options.only != "dkv" and not shutil.which(os.environ.setdefault("ETCD", "etcd")):
        parser.error("set ETCD to the path of etcd 3.7")
    return options


def use_dkvd(path: pathlib.Path) -> None:
    os.environ["TEST_DKVD"] = str(path.resolve(strict=True))
    del os.environ["DKV_PLUGIN_PATH"]
    if (plugins := path.resolve().parent / "tests/plugindir").is_dir():
        os.environ["DKV_PLUGIN_PATH"] = str(plugins)


def measure(name: str, system: str, seed: str, logs: Optional[str]) -> Figures:
    row, logs = ROWS[name], logs and f"{logs}/{name}.{system}.{seed}"
    os.environ["TEST_SEED"] = seed
    with Testbed(row.nodes, SYSTEMS[system], row.tls, logs=logs) as bed:
        with Workload(bed, row.rate, row.deadline_s, int(seed)) as load:
            row.begin(load)
            load.sleep(row.seconds)
    if logs:
        pathlib.Path(logs, "requests").write_text("".join(f"{request}\n" for request in load.requests))
    return load.figures()


def measure_apart(*run: str) -> Optional[Figures]:
    """All processes, mounts and addresses of a run end with its namespaces."""
    with starting:
        # Clusters that start together would take the CPU from those that are being measured.
        time.sleep(1.5)
    child = subprocess.run(["unshare", "--net", "--pid", "--mount-proc", "--kill-child", sys.executable, "-B",
                            *sys.argv, "--run", *run], stdout=subprocess.PIPE, text=True)
    print(*run, child.stdout.strip(), file=sys.stderr)
    return json.loads(child.stdout) if child.returncode == 0 else None


def losses(dkv: Figures, etcd: Figures) -> list[str]:
    tests = {"3% fewer answers": dkv["answered"] <= 0.97 * etcd["answered"] and etcd["answered"] > 0,
             "pauses 1 s longer": dkv["pause_s"] >= etcd["pause_s"] + 1,
             "more lost leases": dkv["lost"] > etcd["lost"]}
    return [text for text, holds in tests.items() if holds]


def print_cells(*cells: str) -> None:
    print("|", " | ".join(cells), "|")


def print_row(title: str, rounds_by_system: list[list[Optional[Figures]]]) -> bool:
    """False if dkv loses, or a run has failed."""
    if not all(map(all, rounds_by_system)):
        print_cells(title, *[""] * len(COLUMNS), "**a run failed**")
        return False
    medians = [{key: statistics.median(figures[key] for figures in rounds) for key in rounds[0]}
               for rounds in rounds_by_system]
    cells = ["/".join(f"{figures[key]:.{digits}f}" if figures[key] < math.inf else "-" for figures in medians)
             for _, key, digits in COLUMNS]
    if len(medians) == 1:
        print_cells(title, *cells, "not compared")
        return True
    lost = losses(*medians)
    print_cells(title, *cells, f"**{', '.join(lost)}**" if lost else "no")
    return not lost


def compare(options: argparse.Namespace) -> bool:
    systems = [options.only] if options.only else list(SYSTEMS)
    seeds = [str(seed + 1) for seed in range(options.rounds)]
    runs = [(name, system, seed) for seed in seeds for name in options.names for system in systems]
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = dict(zip(runs, pool.map(lambda run: measure_apart(*run), runs)))
    if "etcd" in systems:
        print(subprocess.check_output([os.environ["ETCD"], "--version"], text=True).splitlines()[0], end="\n\n")
    print_cells("/".join(systems), *(title for title, _, _ in COLUMNS), "dkv loses")
    print("|---" * (len(COLUMNS) + 2) + "|")
    passed = [print_row(ROWS[name].title, [[results[name, system, seed] for seed in seeds] for system in systems])
              for name in options.names]
    if late := sum(figures["lag_s"] > LAG_MAX_S for figures in results.values() if figures):
        print(f"\nThe machine was busy: in {late} of {len(runs)} runs a request left over {LAG_MAX_S} s late.")
    return all(passed)


def main() -> int:
    options = parse_options()
    if options.run:
        print(json.dumps({key: round(value, 2) for key, value in measure(*options.run, options.logs).items()}))
        return 0
    if options.dkvd:
        use_dkvd(options.dkvd)
    return 0 if compare(options) else 1


exit_without_destructors(main())
