"""Prints a Markdown table of what `dkvctl apply --prune` of an unchanged .env file costs, beside its import into a new
prefix. Three nodes run on lmdb, and the lines of the file are in random order."""
# needs: /usr/bin/time plugin:lmdb
import random
import statistics
import subprocess
import time
from pathlib import Path

import dkvctl
from nodes import WORK, Cluster

ROUNDS = 5


def measure(nodes, *args, says):
    """Returns seconds and MiB. A child of Python would count its parent's memory."""
    start = time.monotonic()
    result = subprocess.run(["/usr/bin/time", "-f", "%M", *dkvctl.command(nodes, *args)], env=dkvctl.environment(),
                            capture_output=True, text=True, check=True)
    assert says in result.stderr, result.stderr
    return time.monotonic() - start, int(result.stderr.split()[-1]) / 1024


def main():
    rng, path = random.Random(1), Path(WORK, "settings.env")
    print("| keys | import, s | unchanged apply, s | ratio | its peak memory, MiB |\n|---|---|---|---|---|")
    for count in 10_000, 100_000:
        path.write_text("".join(f"SETTING_{i}={rng.randbytes(32).hex()}\n" for i in rng.sample(range(count), count)))
        rows = []
        with Cluster(3, "lmdb") as cluster:
            for number in range(ROUNDS):
                operands = "--prefix", f"prod/shop{number}/", path
                imported, _ = measure(cluster.nodes, "import", *operands, says="Imported")
                applied, memory = measure(cluster.nodes, "apply", "--prune", *operands, says="Nothing differs")
                rows.append((imported, applied, applied / imported, memory))
        print(f"| {count:,} |", *(f"{statistics.median(column):.3g} |" for column in zip(*rows)))


main()
