"""The plugin guide's filter and durable storage serve peers, and the clients of both APIs."""
# needs: module:grpc module:etcd3 plugin:lmdb cc make pkg-config
# stages: gcc full:asan
import contextlib
import json
import os
import random
import shutil
import socket
import struct
import subprocess
import threading
import zlib
from pathlib import Path
from typing import Iterator

from client import Gateway, prefix
from grpc_cluster import GrpcCluster, GrpcNode, created
from messages import pb
from nodes import BUILDDIR, PATIENCE_S, SRCDIR, WORK, Tap, equal, free_port, is_sanitized, wait_for

PLUGINS = Path(WORK, "plugins")
VALUE = random.Random(1).randbytes(1 << 20)
# A variant of the example has two filters, deferred callbacks and a flush(), and reports no bad records.
STACKED = {
    '"framed"': '"stacked"',
    "filter_new(lower,": "filter_new(bufferevent_filter_new(lower, NULL, NULL, BEV_OPT_CLOSE_ON_FREE, NULL, NULL),",
    "BEV_OPT_CLOSE_ON_FREE": "BEV_OPT_CLOSE_ON_FREE | BEV_OPT_DEFER_CALLBACKS",
    ".peer =": ".flush = (void *)abort, .peer =",
    "bufferevent_trigger_event": "if (0) bufferevent_trigger_event",
}


def build() -> None:
    os.umask(0o022)
    shutil.copytree(os.environ["DKV_PLUGIN_PATH"], PLUGINS)
    os.environ["DKV_PLUGIN_PATH"] = str(PLUGINS)
    for name in "Makefile", "durable.c", "framed.c":
        shutil.copy(f"{SRCDIR}/tests/plugins/outside/{name}", PLUGINS)
    source = (PLUGINS / "framed.c").read_text()
    for old, new in STACKED.items():
        assert old in source, old
        source = source.replace(old, new)
    (PLUGINS / "stacked.c").write_text(source)
    subprocess.run(["make", "-s", "CFLAGS=-O1", f"DKV_CFLAGS=-I{SRCDIR}/include"], check=True,
                   cwd=PLUGINS, env={"PATH": os.environ["PATH"], "PKG_CONFIG_PATH": BUILDDIR})


def record(data: bytes) -> bytes:
    return struct.pack(">II", len(data), zlib.adler32(data)) + data


def decoded(connection: socket.socket) -> Iterator[bytes]:
    with connection.makefile("rb") as file:
        while header := file.read(8):
            data = file.read(int.from_bytes(header[:4], "big"))
            if record(data) != header + data:
                raise ConnectionError("a bad record")
            yield data


def start_proxy(port: int, target: int) -> None:
    """Lets ordinary clients speak in records."""
    def copy(pieces: Iterator[bytes], to: socket.socket) -> None:
        with contextlib.suppress(OSError):
            for piece in pieces:
                to.sendall(piece)
        with contextlib.suppress(OSError):
            to.shutdown(socket.SHUT_WR)

    def connect(client: socket.socket) -> None:
        node = socket.create_connection(("127.0.0.1", target))
        for args in (map(record, iter(lambda: client.recv(16384), b"")), node), (decoded(node), client):
            threading.Thread(target=copy, args=args, daemon=True).start()

    def serve(listener: socket.socket) -> None:
        while True:
            with contextlib.suppress(ConnectionError):
                connect(listener.accept()[0])

    threading.Thread(target=serve, args=[socket.create_server(("127.0.0.1", port))], daemon=True).start()


class FramedNode(GrpcNode):
    """Its usual ports are those of proxies."""

    def __init__(self, cluster: GrpcCluster, name: str) -> None:
        super().__init__(cluster, name)
        self.transport = "stacked" if name == "n2" else "framed"
        self.framed_port, self.framed_etcd_port = free_port(), free_port()
        start_proxy(self.port, self.framed_port)
        start_proxy(int(self.etcd.split(":")[1]), self.framed_etcd_port)

    def spawn(self, command: list[str], **options: object) -> None:
        self.command = command + ["--set", f"transport.plugin={self.transport}",
                                  "--set", f"http.listen=127.0.0.1:{self.framed_port}",
                                  "--set", f"http.advertise=127.0.0.1:{self.port}",
                                  "--set", f"etcd.listen=127.0.0.1:{self.framed_etcd_port}"]
        super().spawn(self.command, **options)

    def dial(self) -> socket.socket:
        return socket.create_connection(("127.0.0.1", self.framed_port), PATIENCE_S)


class FramedCluster(GrpcCluster):
    node_class = FramedNode


def request(header: bytes = b"") -> bytes:
    return record(b"GET /kv/large HTTP/1.1\r\nHost: localhost\r\n" + header + b"\r\n")


def conforms(node: FramedNode) -> None:
    result = subprocess.run([BUILDDIR + "/dkv-plugin-check", node.transport], capture_output=True, text=True)
    equal(result.stdout.splitlines()[-1], f"# {node.transport}: 20 passed, 0 failed, 11 skipped", result.stdout)


def a_close_loses_no_bytes(node: FramedNode) -> None:
    with node.dial() as closed, node.dial() as half_closed:
        closed.sendall(request(b"Connection: close\r\n"))
        half_closed.sendall(request())
        half_closed.shutdown(socket.SHUT_WR)
        for connection in closed, half_closed:
            assert b"".join(decoded(connection)).endswith(VALUE)


def a_client_that_does_not_read_is_closed(node: FramedNode) -> None:
    before = node.peak_memory()
    with node.dial() as connection:
        connection.sendall(request() * 400)

        def is_closed() -> bool:
            with contextlib.suppress(ConnectionError):
                return not connection.send(request())
            return True
        wait_for(is_closed)
    assert is_sanitized() or node.peak_memory() - before < 200 * len(VALUE), node.peak_memory() - before


def bad_records_end_the_connection(node: FramedNode) -> None:
    with node.dial() as connection, contextlib.suppress(ConnectionError):
        for _ in range(100):
            connection.sendall(VALUE)
        raise AssertionError("the node has taken 100 MiB")


def etcd_clients_get_large_answers(node: FramedNode) -> None:
    keys = prefix(node.name.encode())
    with node.connect() as client, Gateway(node.etcd) as gateway:
        watch = created(client.stream("Watch", pb.WatchRequest(create_request=keys)))
        for suffix in b"a", b"b":
            client.call("Put", key=keys["key"] + suffix, value=VALUE)
            equal(watch.receive().events[0].kv.value, VALUE)
        for reader in client, gateway:
            equal([kv.value for kv in reader.call("Range", **keys).kvs], [VALUE] * 2)


def the_tools_know_the_transport(node: FramedNode) -> None:
    wait_for(lambda: subprocess.run(node.command + ["--health"]).returncode == 0)
    state = node.state()
    equal({state["transport"], state["http_transport"], state["etcd_transport"]}, {node.transport})

    def status(output: str) -> str:
        command = [BUILDDIR + "/dkvctl", "--endpoints", node.url, "status", "--output", output]
        return subprocess.run(command, capture_output=True, text=True).stdout
    position = node.cluster.nodes.index(node)
    equal(json.loads(status("json"))["members"][position]["transport"], node.transport)
    equal(status("raw").splitlines()[position].split("\t")[9], node.transport)


def the_cluster_survives_its_leader(cluster: FramedCluster) -> None:
    leader, follower = cluster.leader(), cluster.follower()
    leader.kill()
    follower.put("after", VALUE)
    cluster.start()
    equal([leader.get("large"), leader.get("after")], [VALUE] * 2)
    wait_for(lambda: len({node.state()["digest"] for node in cluster.nodes}) == 1, "equal digests")


tap = Tap()
build()
with FramedCluster(tap, 3, "durable", "[http]\nwrite_timeout = 5s\nidle_timeout = 10m\n") as cluster:
    cluster.nodes[0].put("large", VALUE)
    for node in cluster.nodes[:2]:
        for test in (conforms, a_close_loses_no_bytes, a_client_that_does_not_read_is_closed,
                     bad_records_end_the_connection, etcd_clients_get_large_answers, the_tools_know_the_transport):
            tap.run(test, node, name=f"{node.transport}: {test.__name__}")
    tap.run(the_cluster_survives_its_leader, cluster)
tap.finish()
