#!/usr/bin/env python3
"""Runs h2load against etcd's gRPC API, checks the answers, and prints the rate as JSON.

usage: h2load.py put|get VALUE-BYTES IN-FLIGHT SECONDS HOST:PORT

h2load sends one body, so all calls have the same key. It ignores grpc-status and counts an error as
a success. So each put must have raised the key's version, and each get must have brought the bytes
of a whole answer.
"""
import base64
import collections
import http.client
import json
import os
import re
import struct
import subprocess
import sys
import tempfile

KEY = b"/h2load/00000000"
Run = collections.namedtuple("Run", "requests per_second data_bytes")


def field(number, data):
    """Encodes a protobuf field of bytes."""
    length, size = b"", len(data)
    while size > 127:
        length += bytes([size & 127 | 128])
        size >>= 7
    return bytes([number << 3 | 2]) + length + bytes([size]) + data


def version(server):
    connection = http.client.HTTPConnection(server, timeout=60)
    connection.request("POST", "/v3/kv/range", json.dumps({"key": base64.b64encode(KEY).decode()}))
    answer = json.load(connection.getresponse())
    if "header" not in answer:
        sys.exit(f"h2load.py: the gateway answers {answer}")
    return int(answer["kvs"][0]["version"]) if "kvs" in answer else 0


def h2load(server, method, message, *options):
    with tempfile.NamedTemporaryFile() as body:
        body.write(struct.pack(">BI", 0, len(message)) + message)
        body.flush()
        output = subprocess.run(
            ["h2load", *options, "-d", body.name, "-H", "content-type: application/grpc", "-H", "te: trailers",
             f"http://{server}/etcdserverpb.KV/{method}"], check=True, stdout=subprocess.PIPE, text=True).stdout
    found = re.search(r"([\d.]+) req/s.* (\d+) succeeded, 0 failed, 0 errored.*\((\d+)\) data", output, re.S)
    if found is None or found[2] == "0":
        sys.exit(f"h2load.py: requests failed:\n{output}")
    return Run(int(found[2]), float(found[1]), int(found[3]))


def put(server, size, *options):
    before = version(server)
    run = h2load(server, "Put", field(1, KEY) + field(2, os.urandom(size)), *options)
    applied = version(server) - before
    if applied < run.requests:
        sys.exit(f"h2load.py: only {applied} of {run.requests} puts took effect")
    return run


def get(server, size, *options):
    put(server, size, "-n", "1")
    answer_bytes = h2load(server, "Range", field(1, KEY), "-n", "1").data_bytes
    run = h2load(server, "Range", field(1, KEY), *options)
    if answer_bytes < len(KEY) + size or run.data_bytes < run.requests * answer_bytes:
        sys.exit(f"h2load.py: {run.requests} gets brought {run.data_bytes} bytes, and one brings {answer_bytes}")
    return run


def main():
    if len(sys.argv) != 6 or sys.argv[1] not in ("put", "get"):
        sys.exit(__doc__)
    command, size, in_flight, seconds, server = sys.argv[1:]
    run = {"put": put, "get": get}[command](server, int(size), "-m", in_flight, "-D", f"{float(seconds) * 1000:.0f}ms")
    print(json.dumps({"requests": run.requests, "per_second": run.per_second}))


if __name__ == "__main__":
    main()
