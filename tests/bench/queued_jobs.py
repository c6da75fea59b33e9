"""The queue of docs/recipes.md beside a constant number of waiting jobs, for peers_applications.sh.

usage: queued_jobs.py fill HOST:PORT WAITING | work HOST:PORT JOBS

`work` prints the number of finished jobs as "requests", and the workers' requests for each as "per_job".
"""
import contextlib
import json
import os
import re
import subprocess
import sys
import urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "contrib/python"))
import dkv  # noqa: E402

WORKERS, BATCH = 8, 100


def enqueue(client: dkv.Client, count: int) -> None:
    for done in range(0, count, BATCH):
        client.txn([], [dkv.append("queue/jobs/", "task")] * min(BATCH, count - done))


def requests_of_workers(address: str) -> int:
    """The workers send nothing to /kv/, and this program nothing else while it counts."""
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address}/metrics") as answer:
        pattern = rb'^dkv_http_requests_total{.*route="/(?:lock|node|txn|watch).* (\d+)$'
        return sum(map(int, re.findall(pattern, answer.read(), re.M)))


def work(client: dkv.Client, address: str, jobs: int) -> None:
    source, = re.findall(r"<!-- run: worker.py -->\n```python\n(.*?)```", (ROOT / "docs/recipes.md").read_text(), re.S)
    environment = dict(os.environ, PYTHONPATH=sys.path[0], DKVCTL_ENDPOINTS=address)
    with contextlib.ExitStack() as workers, client.watch(prefix="results/") as results:
        requests, done = requests_of_workers(address), client.count("results/")
        for _ in range(WORKERS):
            worker = workers.enter_context(subprocess.Popen([sys.executable, "-B", "-c", source], env=environment))
            workers.callback(worker.kill)
        for _ in range(jobs):
            next(results)
            client.append("queue/jobs/", "task")
    requests, done = requests_of_workers(address) - requests, client.count("results/") - done
    print(json.dumps({"requests": done, "per_job": requests / done}))


def main() -> None:
    command, address, count = sys.argv[1:]
    with dkv.Client(address) as client:
        if command == "fill":
            client.delete_prefix("queue/")
            enqueue(client, int(count))
        else:
            work(client, address, int(count))


main()
