"""A client with TLS on both APIs, and the ways in which it can fill a limit that it shares with others."""
import contextlib
import http.client
import json
import socket
import ssl
import threading
from typing import Any, Callable, Iterator

from client import Status, prefix
from messages import pb
from nodes import PATIENCE_S, equal
from raw import WINDOW_LARGE, Connection, Stream, framed

LIST = framed(pb.RangeRequest(**prefix(b"list/")))
LONG_PUT = framed(pb.PutRequest(key=b"long", value=bytes(400_000)))
OK = Status(0, "")


def watch_of(key: bytes) -> bytes:
    return framed(pb.WatchRequest(create_request={"key": key}))


class Client(contextlib.ExitStack):
    def __init__(self, node: Any, address: str, token: str) -> None:
        super().__init__()
        self.node, self.address, self.token = node, address, token
        self.tls = ssl.create_default_context(cafile=node.cluster.certs + "/ca.pem")

    def dial(self, port: int) -> socket.socket:
        plain = socket.create_connection(("127.0.0.1", port), PATIENCE_S, (self.address, 0))
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self.enter_context(self.tls.wrap_socket(plain, server_hostname="127.0.0.1"))

    def grpc(self, window: int = WINDOW_LARGE) -> Connection:
        return self.enter_context(Connection(self.node.etcd, window, self.dial(self.node.etcd_port)))

    def open(self, connection: Connection, name: str, data: bytes, end: bool = False) -> Stream:
        return connection.open(name, data, end, {"token": self.token})

    def call(self, connection: Connection, name: str, data: bytes) -> Any:
        stream = connection.finish(self.open(connection, name, data, end=True))
        equal(stream.status(), OK, name)
        return stream.messages()[0]

    def send(self, line: str, body: bytes = b"", missing: int = 0, to: Any = None) -> socket.socket:
        to = to or self.dial(self.node.etcd_port if " /v3/" in line or "/health" in line else self.node.port)
        to.sendall(f"{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {self.token}\r\n"
                   f"Content-Length: {len(body) + missing}\r\n\r\n".encode() + body)
        return to

    def response(self, connection: socket.socket) -> http.client.HTTPResponse:
        response = self.enter_context(http.client.HTTPResponse(connection))
        response.begin()
        return response

    def ask(self, line: str, body: bytes = b"") -> bytes:
        with self.send(line, body) as connection, self.response(connection) as response:
            assert response.status < 300, (line, response.read())
            return response.read()

    def pipeline(self, connections: list[socket.socket], line: str, count: int) -> Iterator[bytes]:
        request = f"{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {self.token}\r\n\r\n".encode()
        for connection in connections:
            connection.sendall(request * count)
        for connection in connections:
            with connection.makefile("rb") as answers:
                for _ in range(count):
                    answers.readline()
                    yield answers.read(int(http.client.parse_headers(answers)["Content-Length"]))

    def grant(self) -> str:
        return json.loads(self.ask("POST /leases", b'{"ttl":"1h"}'))["id"]

    def open_quiet(self, window: int = WINDOW_LARGE) -> tuple[list[Connection], list[socket.socket]]:
        """Opens what a node with 256 MiB must hold: 1,000 connections on each API, and 50,000 watches."""
        connections, sockets = [], []
        for _ in range(1000):
            connections.append(self.grpc(window))
            watches = self.open(connections[-1], "Watch", watch_of(b"none") * 50)
            connections[-1].read_until(lambda: watches.ended or len(watches.messages()) == 50)
            equal([answer.canceled for answer in watches.messages()], [False] * 50)
            sockets.append(self.send("GET /revision"))
            assert b"revision" in self.response(sockets[-1]).read()
        return connections, sockets


class Leaker(Client):
    """Each method from idle_rest on leaks on one more connection."""

    def flood(self, step: Callable[[], Any]) -> None:
        def run() -> None:
            while not is_over.wait(0.05):
                step()

        is_over, thread = threading.Event(), threading.Thread(target=run)
        thread.start()
        self.callback(thread.join)
        self.callback(is_over.set)

    def streams(self, count: int, name: str, data: bytes, window: int = WINDOW_LARGE) -> None:
        connection = self.grpc(window)
        for _ in range(count):
            self.open(connection, name, data)
        connection.ping()

    def idle_rest(self) -> None:
        self.response(self.send("GET /kv/none")).read()

    def idle_grpc(self) -> None:
        self.streams(1, "Range", framed(pb.RangeRequest(key=b"none")))

    def watching_grpc(self) -> None:
        self.streams(1, "Watch", watch_of(b"none"))

    def renewing_grpc(self) -> None:
        self.streams(1, "LeaseKeepAlive", framed(pb.LeaseKeepAliveRequest(ID=1)))

    def rest_watch(self) -> None:
        self.response(self.send("GET /watch?key=none"))

    def gateway_watch(self) -> None:
        self.response(self.send("POST /v3/watch", b'{"create_request":{"key":"YQ=="}}'))

    def lock_waiter(self) -> None:
        self.send("POST /lock/held?ttl=1h&wait=10m", bytes(65536))

    def watch_streams(self) -> None:
        self.streams(3500, "Watch", watch_of(b"none"))

    def watches(self) -> None:
        self.streams(1, "Watch", b"".join(watch_of(b"%d" % key) for key in range(65000)))

    def unfinished_streams(self) -> None:
        self.streams(2000, "Watch", framed(bytes(60000))[:16000])

    def unread_ranges(self) -> None:
        self.streams(60, "Range", LIST, window=0)

    def unread_events(self) -> None:
        self.streams(100, "Watch", framed(pb.WatchRequest(create_request={**prefix(b"list/"), "start_revision": 1})), 0)

    def unread_rest_list(self) -> None:
        self.send("GET /kv/?prefix=list/")

    def unread_gateway_range(self) -> None:
        self.send("POST /v3/kv/range", b'{"key":"bGlzdC8=","range_end":"bGlzdDA="}')

    def slow_body(self, line: str) -> None:
        def drip() -> None:
            with contextlib.suppress(OSError):
                connection.send(b" " * 200)

        connection = self.send(line, b" " * 10000, missing=2**20 - 10000)
        connection.setblocking(False)
        self.flood(drip)

    def slow_rest_body(self) -> None:
        self.slow_body("PUT /kv/slow")

    def slow_gateway_body(self) -> None:
        self.slow_body("POST /v3/kv/put")

    def unfinished_puts(self) -> None:
        self.streams(3, "Put", LONG_PUT[:100])

    def queued_puts(self) -> None:
        self.streams(1000, "Put", LONG_PUT[:16000])

    def rest_flood(self) -> None:
        def burst() -> None:
            for connection in [self.send("PUT /kv/flood", to=each) for each in connections]:
                with http.client.HTTPResponse(connection) as response:
                    response.begin()
                    response.read()

        connections = [self.dial(self.node.port) for _ in range(60)]
        self.flood(burst)

    def probe_flood(self) -> None:
        def burst() -> None:
            list(self.pipeline(connections, "GET /readyz", 128))

        connections = [self.dial(self.node.port) for _ in range(20)]
        burst()
        self.flood(burst)

    def grpc_flood(self) -> None:
        connection, put = self.grpc(), framed(pb.PutRequest(key=b"flood"))
        self.flood(lambda: connection.finish([self.open(connection, "Put", put, end=True) for _ in range(60)][-1]))
