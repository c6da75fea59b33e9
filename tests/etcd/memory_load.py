"""Clients that together ask a node for far more memory than it has."""
import base64
import collections
import contextlib
import http.client
import itertools
import json
import random
import socket
import ssl
import threading
from typing import Any, Callable

from client import PATIENCE, prefix
from messages import pb
from raw import Connection, framed

MIB = 2**20
VALUE = random.Random(1).randbytes(2 * MIB)
# JSON makes this six times as long.
ESCAPED = b"\1" * len(VALUE)
SIZES = (2 * MIB, MIB, 1_400_000, 300_000, 100_000)
KEYS = 100


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


LARGEST_TXN = framed(pb.TxnRequest(success=[
    {"request_put": {"key": b"big/txn%d" % i, "value": random.Random(i).randbytes(2 * MIB)}} for i in range(4)]))
PUTS = [framed(pb.PutRequest(key=b"big/grpc%d" % size, value=VALUE[:size], prev_kv=True)) for size in SIZES]
GATEWAY_PUT = json.dumps({"key": b64(b"big/gateway"), "value": b64(VALUE)}).encode()
GATEWAY_RANGE = json.dumps({"key": b64(b"big/"), "range_end": b64(b"big0"), "limit": 4}).encode()
GATEWAY_WATCH = json.dumps({"create_request": {"key": b64(b"big/"), "range_end": b64(b"big0")}}).encode()
READING_TXN = json.dumps({"then": [{"get": {"key": f"big/{i}"}} for i in range(7)]}).encode()


class Load(contextlib.ExitStack):
    """Its clients run until the context ends. Each method from rest_put on is one attempt of a client.

    They connect from `hosts` addresses, beginning with 127.0.0.1. The node takes each address for one client.
    """

    def __init__(self, node: Any, hosts: int) -> None:
        super().__init__()
        self.node, self.is_over = node, threading.Event()
        self.results: dict[str, collections.Counter] = {}
        self.hosts = itertools.cycle(range(1, hosts + 1))
        self.sockets: set[socket.socket] = set()
        self.tls = node.cluster.certs and ssl.create_default_context(cafile=node.cluster.certs + "/ca.pem")

    def __exit__(self, *failure: Any) -> None:
        self.is_over.set()
        for each in list(self.sockets):
            with contextlib.suppress(OSError):
                socket.socket.shutdown(each, socket.SHUT_RDWR)
        super().__exit__(*failure)

    def start(self, **counts: int) -> None:
        for name, count in counts.items():
            self.results[name] = collections.Counter()
            for number in range(count):
                thread = threading.Thread(target=self.repeat, args=(getattr(self, name), random.Random(number)))
                thread.start()
                self.callback(thread.join)

    def has_answers(self) -> bool:
        return any(set(results) - {"closed", "unread"} for results in self.results.values())

    def repeat(self, attempt: Callable, rng: random.Random) -> None:
        while not self.is_over.is_set():
            with contextlib.ExitStack() as stack:
                try:
                    result = attempt(stack, rng)
                except (OSError, http.client.HTTPException):
                    result = "closed"
            if not self.is_over.is_set():
                self.results[attempt.__name__][result] += 1
            if result != "ok":
                self.is_over.wait(1 + 2 * rng.random())

    def dial(self, stack: contextlib.ExitStack, port: int) -> socket.socket:
        client = socket.create_connection(("127.0.0.1", port), PATIENCE, (f"127.0.0.{next(self.hosts)}", 0))
        if self.tls:
            client = self.tls.wrap_socket(client, server_hostname="127.0.0.1")
        self.sockets.add(client)
        stack.callback(self.sockets.discard, client)
        return client

    def http(self, stack: contextlib.ExitStack, port: int, *request: Any, pause_s: float = 0) -> str:
        client = stack.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)))
        client.sock = self.dial(stack, port)
        client.request(*request)
        response = client.getresponse()
        while response.read1(65536) and not self.is_over.wait(pause_s):
            pass
        return "ok" if response.status < 300 else str(response.status)

    def grpc(self, stack: contextlib.ExitStack, name: str, *requests: bytes, reads: bool = True) -> str:
        client = stack.enter_context(Connection(self.node.etcd, connected=self.dial(stack, self.node.etcd_port)))
        streams = [client.open(name, request, end=name != "Watch") for request in requests]
        if not reads:
            self.is_over.wait(12)
            return "unread"
        status = client.finish(streams[-1]).status()
        return "closed" if status is None else "ok" if status.code == 0 else str(status.code)

    def rest_put(self, stack: contextlib.ExitStack, rng: random.Random) -> str:
        value = memoryview(ESCAPED if rng.random() < 0.1 else VALUE)[:rng.choice(SIZES)]
        return self.http(stack, self.node.port, "PUT", f"/kv/big/{rng.randrange(KEYS)}", value)

    def rest_delete(self, stack: contextlib.ExitStack, rng: random.Random) -> str:
        """The largest revision is that of a range, and the most old values are read for many keys at once."""
        path = "/kv/?prefix=big/" if rng.random() < 0.05 else f"/kv/big/{rng.randrange(KEYS)}"
        return self.http(stack, self.node.port, "DELETE", path)

    def rest_list(self, stack: contextlib.ExitStack, rng: random.Random) -> str:
        path = f"/kv/?prefix=big/&after=big/{rng.randrange(KEYS)}"
        return self.http(stack, self.node.port, "GET", path, pause_s=rng.choice((0, 0.1)))

    def rest_get(self, stack: contextlib.ExitStack, rng: random.Random) -> str:
        return self.http(stack, self.node.port, "GET", f"/kv/big/{rng.randrange(KEYS)}", pause_s=rng.choice((0, 0.1)))

    def rest_txn(self, stack: contextlib.ExitStack, _: random.Random) -> str:
        return self.http(stack, self.node.port, "POST", "/txn", READING_TXN)

    def rest_watch(self, stack: contextlib.ExitStack, rng: random.Random) -> str:
        path = "/watch?prefix=big/" + rng.choice(("", "&since=20", "&initial=1"))
        return self.http(stack, self.node.port, "GET", path, pause_s=rng.choice((0.05, 12)))

    def gateway_put(self, stack: contextlib.ExitStack, _: random.Random) -> str:
        return self.http(stack, self.node.etcd_port, "POST", "/v3/kv/put", GATEWAY_PUT)

    def gateway_list(self, stack: contextlib.ExitStack, _: random.Random) -> str:
        return self.http(stack, self.node.etcd_port, "POST", "/v3/kv/range", GATEWAY_RANGE, pause_s=0.02)

    def gateway_watch(self, stack: contextlib.ExitStack, _: random.Random) -> str:
        return self.http(stack, self.node.etcd_port, "POST", "/v3/watch", GATEWAY_WATCH, pause_s=1)

    def grpc_put(self, stack: contextlib.ExitStack, rng: random.Random) -> str:
        return self.grpc(stack, "Put", rng.choice(PUTS))

    def grpc_txn(self, stack: contextlib.ExitStack, _: random.Random) -> str:
        return self.grpc(stack, "Txn", LARGEST_TXN)

    def grpc_list(self, stack: contextlib.ExitStack, rng: random.Random) -> str:
        request = pb.RangeRequest(**prefix(b"big/"), limit=rng.choice((0, 3)), revision=rng.choice((0, 50)))
        return self.grpc(stack, "Range", *[framed(request)] * 4, reads=rng.random() < 0.7)

    def grpc_get(self, stack: contextlib.ExitStack, rng: random.Random) -> str:
        keys = rng.sample(range(KEYS), 40)
        requests = [pb.RangeRequest(key=b"big/%d" % key, revision=rng.choice((0, 50))) for key in keys]
        return self.grpc(stack, "Range", *map(framed, requests))

    def grpc_watch(self, stack: contextlib.ExitStack, rng: random.Random) -> str:
        watch = {**prefix(b"big/"), "prev_kv": True, "start_revision": rng.choice((0, 20))}
        return self.grpc(stack, "Watch", *[framed(pb.WatchRequest(create_request=watch))] * 3, reads=False)
