"""Prints a Markdown table of what `dkvctl export --dir` into a new directory costs, beside `cp -r` of its result and
`sync`. One node runs on lmdb, and each folder has 100 files of 1 KiB. The figures are medians of the rounds."""
# needs: /usr/bin/time plugin:lmdb
import base64
import json
import os
import random
import statistics
import subprocess
import time
from pathlib import Path

import dkvctl
from nodes import WORK, Cluster, equal

ROUNDS = 7


def measure(*command):
    """Returns seconds and MiB. A child of Python would count its parent's memory."""
    os.sync()
    start = time.monotonic()
    result = subprocess.run(["/usr/bin/time", "-f", "%M", *command], env=dkvctl.environment(), capture_output=True,
                            text=True, check=True)
    return time.monotonic() - start, int(result.stderr.split()[-1]) / 1024


def fill(nodes, prefix, count):
    rng = random.Random(1)
    lines = (json.dumps({"key": f"{prefix}{i // 100}/{i}", "value_b64": base64.b64encode(rng.randbytes(1024)).decode()})
             for i in range(count))
    dkvctl.run(nodes, "import", "--format=dkv", "-", stdin="\n".join(lines))


def main():
    print("| files | export, s | cp -r and sync, s | ratio | export of one file, µs | peak memory, MiB |")
    print("|---|---|---|---|---|---|")
    with Cluster(1, "lmdb") as cluster:
        for count in 1_000, 10_000:
            prefix, rows = f"files{count}/", []
            fill(cluster.nodes, prefix, count)
            for number in range(ROUNDS):
                path = Path(WORK, f"{count}-{number}")
                exported, memory = measure(*dkvctl.command(cluster.nodes, "export", "--dir", path, prefix))
                copied, _ = measure("sh", "-c", 'cp -r "$0" "$0.copy" && sync', path)
                equal(len(list(path.glob("..data/*/*"))), count)
                rows.append((exported, copied, exported / copied, exported / count * 1e6, memory))
            print(f"| {count:,} |", *(f"{statistics.median(column):.3g} |" for column in zip(*rows)))


main()
