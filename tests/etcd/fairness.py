"""While one client fills a limit of a node with 256 MiB and TLS, another is served, and a warning names the first.

The test runs in a network namespace of its own, which has the clients' addresses.
"""
# needs: ip module:grpc module:etcd3 module:hpack plugin:lmdb plugin:tls
# stages: full:gcc
import concurrent.futures
import contextlib
import ctypes
import http.client
import json
import random
import re
import resource
import subprocess
from pathlib import Path
from typing import Callable, Iterator, NamedTuple

import dkvctl
from leaks import LIST, LONG_PUT, OK, Client, Leaker, watch_of
from limited import LimitedNode, limited, why_not
from messages import pb
from nodes import Tap, equal, wait_for
from raw import WINDOW_DEFAULT, WINDOW_LARGE, framed

GOOD, BAD = "192.0.2.1", "192.0.2.2"
KEYS = 20
GETS = json.dumps({"then": [{"get": {"key": f"list/{key}"}} for key in range(KEYS)]}).encode()
ANY_ADDRESS = "max_connections_per_ip = 0"
FEW = "max_connections = 100"


class Row(NamedTuple):
    pool: str
    leak: Callable[[Leaker], object]
    connections: int = 1
    http_conf: str = ""


ROWS = [
    Row("connections (", Leaker.idle_rest, 1700, ANY_ADDRESS),
    Row("connections (", Leaker.idle_grpc, 1700, ANY_ADDRESS),
    Row("connections (", Leaker.watching_grpc, 600, FEW),
    Row("connections (", Leaker.renewing_grpc, 600, FEW),
    Row("connections from one address", Leaker.watching_grpc, 400, "max_connections_per_ip = 64"),
    Row("waiting requests", Leaker.rest_watch, 600, FEW),
    Row("waiting requests", Leaker.gateway_watch, 600, FEW),
    Row("bytes of waiting requests", Leaker.lock_waiter, 100),
    Row("open streams", Leaker.watch_streams),
    Row("bytes of streams' input", Leaker.unfinished_streams),
    Row("watches", Leaker.watches),
    Row("HTTP requests", Leaker.rest_flood, 1, "max_requests_in_flight = 2"),
    Row("etcd calls", Leaker.grpc_flood, 1, "max_requests_in_flight = 2"),
    Row("bytes of HTTP requests", Leaker.slow_rest_body, 30),
    Row("bytes of HTTP requests", Leaker.slow_gateway_body, 30),
    Row("bytes of gRPC requests", Leaker.unfinished_puts, 50),
    Row("bytes of queued etcd calls", Leaker.queued_puts),
    Row("bytes of REST responses", Leaker.unread_rest_list, 40),
    Row("bytes of etcd responses", Leaker.unread_ranges),
    Row("bytes of etcd responses", Leaker.unread_gateway_range, 30),
    Row("bytes of etcd responses", Leaker.unread_events),
]


@contextlib.contextmanager
def serving(workers: int, conf: str = "") -> Iterator[LimitedNode]:
    """The time-outs are so long that none of them makes space."""
    conf = f"[http]\nbody_timeout = 1h\nwrite_timeout = 1h\nrequest_timeout = 1m\n{conf}"
    with limited(1, "lmdb", f"[threads]\nworkers = {workers}\n{conf}", tokens=True, tls=True) as cluster:
        for key in range(KEYS):
            cluster.nodes[0].put(f"list/{key}", random.Random(key).randbytes(100_000))
        yield cluster.nodes[0]
        cluster.check("peak")


def token_of(node: LimitedNode, name: str) -> str:
    rules = [f"allow {right} *" for right in ("read", "write", "list")]
    return node.ask_settled("PUT", "/access/tokens/" + name, {"rules": rules}).json()["token"]


def warning_of(node: LimitedNode, kind: str) -> str:
    return "".join(each["text"] for each in node.ask("GET", "/node").json()["warnings"] if each["kind"] == kind)


def control(node: LimitedNode, *words: str) -> str:
    return dkvctl.run([node], "--cacert", node.cluster.certs + "/ca.pem", *words, token=node.cluster.token).stdout


def check_served(good: Client, lease: str) -> None:
    connection = good.grpc()
    stream, lines = good.open(connection, "Watch", watch_of(b"key")), good.response(good.send("GET /watch?key=key"))
    gateway = good.response(good.send("POST /v3/watch", b'{"create_request":{"key":"a2V5"}}'))
    connection.read_until(lambda: stream.ended or stream.data)
    equal((stream.messages()[0].canceled, lines.status, b"canceled" in gateway.readline()), (False, 200, False))
    good.ask("PUT /kv/key", b"v" * 50_000)
    connection.read_until(lambda: len(stream.messages()) > 1)
    assert stream.messages()[1].events and any(b"vvv" in line for line in lines) and b"events" in gateway.readline()
    good.call(connection, "Put", LONG_PUT)
    good.ask("POST /v3/kv/put", b'{"key":"Yg==","value":"%s"}' % (b"A" * 400_000))
    equal(len(good.call(connection, "Range", LIST).kvs), KEYS)
    assert len(good.ask("GET /kv/?prefix=list/")) > 2**20
    assert len(good.ask("POST /txn", GETS)) > 2**21
    equal(good.call(connection, "LeaseKeepAlive", framed(pb.LeaseKeepAliveRequest(ID=int(lease, 16)))).TTL, 3600)
    for line in f"POST /leases/{lease}/renew", "GET /readyz", "GET /health":
        good.ask(line)
    assert "vvv" in control(good.node, "get", "key")


def test_leak(row: Row, workers: int, shares_address: bool) -> None:
    with serving(workers, row.http_conf) as node, Leaker(node, BAD, token_of(node, "leaker")) as leaker:
        with Client(node, BAD, token_of(node, "app")) if shares_address else Client(node, GOOD, leaker.token) as good:
            lease, earlier = good.grant(), good.grpc()
            good.call(earlier, "Put", LONG_PUT)
            for _ in range(row.connections):
                with contextlib.suppress(OSError, http.client.HTTPException):
                    row.leak(leaker)
            wait_for(lambda: re.search(rf"\d {re.escape(row.pool)}[^,]*, {BAD} as leaker ",
                                       warning_of(node, "pool_full")), "the warning")
            seen = good.ask("GET /node") + good.ask("GET /cluster")
            assert b"pool_full" in seen and b"leaker" not in seen and BAD.encode() not in seen, seen
            check_served(good, lease)
            good.call(earlier, "Put", LONG_PUT)
            log, line = Path(node.path + ".log"), rf'pool_full.*pool="{re.escape(row.pool)}.*{BAD} as leaker'
            equal(len(wait_for(lambda: re.findall(line, log.read_text()), "the log line")), 1)


def test_leases(workers: int) -> None:
    with serving(workers, "[cluster]\nmax_deadlines = 20") as node, Client(node, GOOD, node.cluster.token) as good:
        leases = [good.grant() for _ in range(20)]
        assert b"too_many_deadlines" in good.response(good.send("POST /leases", b'{"ttl":"1h"}')).read()
        wait_for(lambda: "cluster.max_deadlines" in warning_of(node, "leases_low"), "the warning")
        check_served(good, leases[0])
        assert leases[1] in control(node, "lease", "list")
        for lease in leases[1:6]:
            control(node, "lease", "revoke", lease)
        control(node, "put", "key", "value")
        wait_for(lambda: not warning_of(node, "leases_low"), "the end of the warning")


def test_probes(workers: int) -> None:
    """Beyond their limit, probes share a result. So nobody is refused, and there is no warning."""
    with serving(workers, "max_pipelined = 128") as node, Leaker(node, BAD, node.cluster.token) as leaker:
        leaker.probe_flood()
        with Client(node, GOOD, leaker.token) as good:
            check_served(good, good.grant())


def test_pipelined_lists(workers: int) -> None:
    with serving(workers) as node, Client(node, GOOD, node.cluster.token) as client:
        for answer in client.pipeline([client.dial(node.port)], "GET /kv/?prefix=list/", 40):
            assert len(answer) > 2**20, answer


def test_capacity(workers: int) -> None:
    """One client has 1,000 connections on each API and 50,000 watches, and lists 40 times at once on each."""
    def read_list(number: int) -> None:
        connections[number].grant(lists[number].number, WINDOW_LARGE)
        equal(connections[number].finish(lists[number]).status(), OK)
        assert len(client.response(sockets[number]).read()) > 2**20

    with serving(workers) as node, Client(node, GOOD, node.cluster.token) as client:
        connections, sockets = client.open_quiet(WINDOW_DEFAULT)
        equal(warning_of(node, "pool_full"), "")
        lists = [client.open(connection, "Range", LIST, end=True) for connection in connections[:40]]
        for rest in sockets[:40]:
            client.send("GET /kv/?prefix=list/", to=rest)
        wait_for(lambda: warning_of(node, "pool_full").count("responses") == 2, "lists that wait")
        client.call(connections[39], "Range", framed(pb.RangeRequest(key=b"list/", range_end=b"list0", keys_only=True)))
        with concurrent.futures.ThreadPoolExecutor(40) as readers:
            list(readers.map(read_list, range(40)))
            sent = [client.send("POST /txn", GETS, to=rest) for rest in sockets[:40]]
            assert min(readers.map(lambda rest: len(client.response(rest).read()), sent)) > 2**21


def main() -> None:
    tap, clone_newnet = Tap(), 0x40000000
    if reason := why_not() or ctypes.CDLL(None).unshare(clone_newnet) and "no network namespace can be made":
        tap.skip("fairness", reason)
        tap.finish()
    for words in "link set lo up", f"address add {GOOD}/32 dev lo", f"address add {BAD}/32 dev lo":
        subprocess.run(["ip", *words.split()], check=True)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for workers in 0, 4:
        for number, row in enumerate(ROWS):
            shares_address = number % 2 == bool(workers)
            tap.run(test_leak, row, workers, shares_address,
                    name=f"{row.leak.__name__}_{workers}_workers_by_{'identity' if shares_address else 'address'}")
        tap.run(test_leases, workers, name=f"leases_{workers}_workers")
        tap.run(test_probes, workers, name=f"probes_{workers}_workers")
        tap.run(test_pipelined_lists, workers, name=f"pipelined_lists_{workers}_workers")
        tap.run(test_capacity, workers, name=f"capacity_{workers}_workers")
    tap.finish()


main()
