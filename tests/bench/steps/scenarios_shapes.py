"""Requests whose cost is in their shape: escapes, nesting and long keys."""
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from client import prefix
from nodes import equal
from scenarios_keys import ENTRY_KEYS, call, numbered

LONG_STEM = b"s/" + b"s" * 493


def grouped(ops):
    return [{"request_txn": {"success": ops[start:start + 25]}} for start in range(0, len(ops), 25)]


def scenario_escapes(bench):
    bench.put_all([b"e0", b"e1"], b"\1" * ((1 << 20) - 8))
    for request in (("GET", "/kv/?prefix=e"), ("GET", "/key/e0"),
                    ("POST", "/txn", {"then": [{"get": {"key": "e0"}}] * 2})):
        with bench.measure(f"4 times {request[0]} {request[1]} of control characters"), ThreadPoolExecutor(4) as pool:
            equal(set(pool.map(lambda _: bench.node.ask(*request).status, range(4))), {200})


def scenario_nesting(bench):
    keys = numbered(LONG_STEM, 14_400)
    ops = [{"request_put": {"key": keys[number * 7919 % len(keys)]}} for number in range(len(keys))]
    ops = grouped(grouped(ops))
    for _ in range(13):
        ops = [{"request_txn": {"failure": ops}}, {"request_txn": {}}]
    call(bench, "Txn: 14,400 long keys in 16 levels", "Txn", success=ops)
    ops = [{"request_range": {"key": bench.key(number)}} for number in range(15_625)]
    ops = grouped(grouped(ops))
    call(bench, "Txn: 15,625 gets", "Txn", success=ops)


def scenario_wide(bench):
    keys = numbered(b"w/", ENTRY_KEYS)[::-1]
    puts = [{"request_put": {"key": key, "prev_kv": True}} for key in keys]
    for branch in "puts", "gets":
        call(bench, f"Txn: three lists of 10,000, {branch}", "Txn", compare=[{"key": key} for key in keys],
             success=puts, failure=[{"request_range": {"key": key}} for key in keys])
    inner = puts[:4500][::-1] + [{"request_delete_range": prefix(b"w/")}] * 4500
    call(bench, "Txn: 9,000 inner ones", "Txn", failure=[{"request_txn": {"success": [op]}} for op in inner])
    with bench.measure("POST /txn: 10,000 puts"):
        puts = [{"put": {"key": key.decode(), "value": "v" * 400}} for key in keys]
        equal(bench.node.ask("POST", "/txn", {"then": puts}).status, 200)


def scenario_longest_keys(bench):
    lease = bench.grpc.call("LeaseGrant", TTL=3600).ID
    keys = [key.ljust(4096, b"x") for key in numbered(b"x/", 4000)] + numbered(b"x/".ljust(4080, b"x"), 3900)
    bench.put_all(keys, b"", lease)
    call(bench, "Range: 7,900 keys of 4 KiB", "Range", count_only=True, **prefix(b"x/"))
    call(bench, "LeaseRevoke of them", "LeaseRevoke", ID=lease)


def scenario_long_keys(bench):
    lease = bench.grpc.call("LeaseGrant", TTL=3600).ID
    ops = [{"request_put": {"key": key, "lease": lease}} for key in numbered(LONG_STEM, ENTRY_KEYS)[::-1]]
    ops = grouped(grouped(ops))
    call(bench, "Txn: 10,000 long keys on a lease", "Txn", success=ops)
    bench.put_all(numbered(LONG_STEM, ENTRY_KEYS), bytes(2800), lease)
    call(bench, "LeaseRevoke of them", "LeaseRevoke", ID=lease)
    keys = numbered(LONG_STEM, ENTRY_KEYS)
    for start in range(0, len(keys), 100):
        puts = [{"put": {"key": key.decode(), "value": "", "ttl": "1h"}} for key in keys[start:start + 100]]
        equal(bench.node.ask("POST", "/txn", {"then": puts}).status, 200)
    call(bench, "DeleteRange of 10,000 long keys with a lease each", "DeleteRange", **prefix(b"s/"))


def scenario_long_revision(bench):
    bench.put_all(numbered(b"r/", 31), b"\1" * (1 << 20))
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(bench.node.url + "/watch?prefix=r/&previous=1") as lines:
        stream = bench.grpc.watch(**prefix(b"r/"), prev_kv=True)
        assert stream.receive().created
        with bench.measure("watch a delete of 31 MiB with its old values, through both APIs"):
            bench.grpc.call("DeleteRange", **prefix(b"r/"))
            equal(len(stream.receive().events), 31)
            assert any(line.count(b"previous") == 31 for line in lines)
        stream.close()
