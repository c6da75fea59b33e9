"""Prints a Markdown table of extractions from a bucket that answers each request late. The bucket is a directory
behind a small S3 server on loopback, so that the latency is all that it costs."""
import argparse
import os
import subprocess
import time
import urllib.parse

from buckets import BUCKET, Archive, Proxy, new_directory, new_file, refusal
from nodes import Cluster, equal, wait_for


def write_segments(archive, count):
    with Cluster(1, conf=archive.conf()) as cluster:
        for i in range(count):
            cluster.nodes[0].put(f"key{i}", "value")
            equal(cluster.nodes[0].ask_settled("POST", "/archive/flush").status, 200)


def write_base(archive, megabytes):
    with Cluster(1, storage="lmdb") as cluster:
        node = cluster.nodes[0]
        for i in range(4 * megabytes):
            node.put(f"key{i}", os.urandom(250_000))
        node.stop()
        cluster.conf = archive.conf()
        cluster.start()
        wait_for(lambda: node.ask("POST", "/archive/flush").status == 200, "the base")


def serve(directory, latency_s):
    names = sorted(str(path.relative_to(directory)) for path in directory.rglob("*") if path.is_file())

    def page(query):
        after = query.get("continuation-token", query.get("start-after", ""))
        rest = [name for name in names if name.startswith(query.get("prefix", "")) and name > after]
        shown = rest[:int(query["max-keys"])]
        text = "".join(f"<Contents><Key>{name}</Key><Size>{(directory / name).stat().st_size}</Size></Contents>"
                       for name in shown)
        if shown != rest:
            text += f"<NextContinuationToken>{shown[-1]}</NextContinuationToken>"
        return f"<ListBucketResult><IsTruncated>{str(shown != rest).lower()}</IsTruncated>{text}</ListBucketResult>"

    def answer(request):
        time.sleep(latency_s)
        path, _, query = request.path.partition("?")
        if query:
            return 200, {}, page(dict(urllib.parse.parse_qsl(query))).encode()
        file = directory / path[len(BUCKET) + 2:]
        return (200, {}, file.read_bytes()) if file.is_file() else refusal(404, "NoSuchKey")

    return Proxy(None, answer)


def measure(title, archive, latency_s, *goal):
    proxy = serve(archive.directory, latency_s)
    conf = new_file(f"[node]\nname = tool\ndata_dir = {new_directory()}\n" + Archive(proxy).conf(url=f"s3://{BUCKET}"))
    began = time.monotonic()
    done = subprocess.run([os.environ["TEST_DKVD"], "--config", conf, "--archive-extract", new_directory() / "backup",
                           *goal], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    print(f"| {title} | {len(proxy.requests)} | {time.monotonic() - began:.1f} s |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--segments", type=int, default=1100)
    parser.add_argument("--mb", type=int, default=100, help="size of the base; 0 leaves that row out")
    parser.add_argument("--latency-ms", type=float, default=20)
    options = parser.parse_args()
    latency_s, log, base = options.latency_ms / 1000, Archive(), Archive()
    print(f"| extraction at {options.latency_ms:g} ms a request | requests | time |\n|---|---|---|")
    write_segments(log, options.segments)
    count = len(list(log.directory.glob("*/log/*")))
    measure(f"{count} segments", log, latency_s)
    measure("the same with `--time`", log, latency_s, "--time", "2200-01-01T00:00:00Z")
    if options.mb:
        write_base(base, options.mb)
        measure(f"a base of {options.mb} MB", base, latency_s)


main()
