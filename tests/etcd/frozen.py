"""What a node does with the requests that it finds in its sockets after a freeze, on both APIs."""
# needs: module:grpc module:etcd3 module:hpack plugin:tls openssl
import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import socket
import ssl
import time
from typing import Iterator

import election_messages
from client import METHODS, Status
from etcd_cluster import EtcdCluster, EtcdNode
from grpc_cluster import GrpcCluster
from nodes import PATIENCE_S, Tap, equal, wait_for
from raw import DATA, END_STREAM, PING, RST_STREAM, Connection, Stream, frame, framed

REFUSED_STREAM = 7
# Half of this TTL limits the age, so that the request timeout can suit a busy machine.
AGE_MAX_S = 3
CONF = f"[cluster]\nidempotency_ttl = {2 * AGE_MAX_S}s\n[http]\nrequest_timeout = 2m\n"


@contextlib.contextmanager
def frozen(node: EtcdNode) -> Iterator[None]:
    node.pause()
    os.waitid(os.P_PID, node.process.pid, os.WSTOPPED)
    try:
        yield
    finally:
        node.resume()


def request(line: str, body: bytes = b"") -> bytes:
    return f"{line} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


def gateway(path: str, field: str, key: bytes) -> bytes:
    return request("POST /v3/" + path, json.dumps({field: base64.b64encode(key).decode()}).encode())


def status_of(client: socket.socket) -> int:
    response = http.client.HTTPResponse(client)
    response.begin()
    response.read()
    return response.status


def send(port: int, data: bytes) -> socket.socket:
    client = socket.create_connection(("127.0.0.1", port), PATIENCE_S)
    client.sendall(data)
    return client


def secured(node: EtcdNode, client: socket.socket) -> socket.socket:
    if not node.cluster.certs:
        return client
    context = ssl.create_default_context(cafile=node.cluster.certs + "/ca.pem")
    return context.wrap_socket(client, server_hostname="127.0.0.1")


def kept(node: EtcdNode, port: int) -> socket.socket:
    """A connection that has been served before, like that of a proxy."""
    client = secured(node, send(port, b""))
    client.sendall(request("GET /livez"))
    status_of(client)
    return client


def begin(raw: Connection, name: str, timeout: str = "1H", /, **fields: bytes) -> Stream:
    stream, frames = raw.opening(name, {"grpc-timeout": timeout})
    raw.write(frames + frame(DATA, END_STREAM, stream.number, framed(METHODS[name].request(**fields))))
    return stream


def changed_keys(node: EtcdNode) -> list[str]:
    return sorted(change["key"] for change in node.ask_settled("GET", "/history/?prefix=").json()["changes"])


def test_old_writes_do_not_begin(tls: bool, workers: int) -> None:
    with EtcdCluster(1, conf=CONF + f"[threads]\nworkers = {workers}", tls=tls) as cluster:
        node = cluster.leader()
        writes = [(node.port, request("PUT /kv/old")), (node.port, request("POST /lock/old?ttl=1h")),
                  (node.etcd_port, gateway("kv/put", "key", b"old"))]
        old = [kept(node, port) for port, _ in writes]
        pipelined, large, reader, fresh, idle = (kept(node, node.port) for _ in range(5))
        with frozen(node):
            for client, (_, data) in zip(old, writes):
                client.sendall(data)
            old += [] if tls else [send(*write) for write in writes]
            pipelined.sendall(request("PUT /kv/pipelined"))
            reader.sendall(request("GET /kv/old"))
            value = request("PUT /kv/large", bytes(200_000))
            large.sendall(value[:1000])
            time.sleep(AGE_MAX_S + 0.1)
            pipelined.sendall(request("GET /livez"))
            fresh.sendall(request("PUT /kv/fresh"))
        large.sendall(value[1000:])
        equal({status_of(client) for client in (*old, pipelined, large)}, {503})
        equal([status_of(reader), status_of(fresh)], [404, 201])
        for key, client in ("again", large), ("idle", idle):
            client.sendall(request("PUT /kv/" + key, bytes(200_000)))
            equal(status_of(client), 201)
        equal(changed_keys(node), ["again", "fresh", "idle"])


def test_a_write_that_has_waited_for_the_handshake_is_old() -> None:
    def put(client: socket.socket, key: str, pause: float, size: int) -> int:
        client = secured(node, client)
        time.sleep(pause)
        client.sendall(request("PUT /kv/" + key, bytes(size)))
        return status_of(client)
    with EtcdCluster(1, conf=CONF, tls=True) as cluster, concurrent.futures.ThreadPoolExecutor() as proxy:
        node = cluster.leader()
        with frozen(node):
            old = proxy.submit(put, send(node.port, b""), "old", 0, 1)
            pooled = proxy.submit(put, send(node.port, b""), "pooled", 2, 200_000)
            time.sleep(AGE_MAX_S + 0.5)
        equal([old.result(), pooled.result()], [503, 201])


def test_short_freezes_do_not_add_up_on_a_busy_connection() -> None:
    with EtcdCluster(1, conf=CONF) as cluster:
        node, data = cluster.leader(), request("PUT /kv/busy", bytes(40_000))
        client = send(node.port, data[:100])
        for _ in range(2 * AGE_MAX_S):
            with frozen(node):
                time.sleep(0.6)
            client.sendall(data[100:] + data[:100])
            assert status_of(client) in (201, 204)


def test_old_grpc_writes_do_not_begin() -> None:
    with GrpcCluster(tap, 1, "trie", CONF + "[threads]\nworkers = 2") as cluster:
        node = cluster.leader()
        with Connection(node.etcd) as raw:
            with frozen(node):
                old = [begin(raw, "Put", key=b"old", value=bytes(100)) for _ in range(100)]
                read = begin(raw, "Range", key=b"old")
                time.sleep(AGE_MAX_S + 0.1)
                raw.write(frame(PING, 0, 0, bytes(8)))
            equal({raw.finish(stream).reset for stream in old}, {REFUSED_STREAM})
            equal(raw.finish(read).status(), Status(0, ""))
            raw.ping()
            equal(raw.finish(begin(raw, "Put", key=b"again")).status(), Status(0, ""))
        equal(changed_keys(node), ["again"])


def test_a_short_freeze_takes_no_lock_for_a_client_that_has_gone() -> None:
    with GrpcCluster(tap, 1, "trie", "") as cluster, Connection(cluster.nodes[0].etcd) as raw:
        node = cluster.leader()
        with frozen(node):
            closed = [send(node.port, request("PUT /kv/half-closed")),
                      send(node.port, request("POST /lock/gone?ttl=1h&ticket=" + "t" * 16)),
                      send(node.etcd_port, gateway("lock/lock", "name", b"gone"))]
            for client in closed:
                client.shutdown(socket.SHUT_WR)
            send(node.port, request("PUT /kv/closed")).close()
            waiting = send(node.port, request("POST /lock/waiting?ttl=1h"))
            raw.write(frame(RST_STREAM, 0, begin(raw, "Lock", name=b"gone").number, bytes(4)))
            late = begin(raw, "Put", "500m", key=b"late")
            timely = begin(raw, "Put", key=b"timely")
            time.sleep(1)
        equal([status_of(client) for client in (*closed[:2], waiting)], [201, 503, 200])
        equal(raw.finish(late).reset, REFUSED_STREAM)
        equal(raw.finish(timely).status(), Status(0, ""))
        wait_for(lambda: node.get("closed") is not None)
        equal(changed_keys(node), ["closed", "half-closed", "timely", "waiting"])


def test_a_forwarded_write_does_not_begin_after_its_follower_has_given_up() -> None:
    # Two nodes cannot elect another leader meanwhile.
    with EtcdCluster(2, conf="[raft]\nelection_timeout = 1s") as cluster:
        leader, follower = cluster.leader(), cluster.follower()
        follower.put("before", "")
        with frozen(leader):
            assert follower.ask("PUT", "/kv/old").status in (503, 504)
            time.sleep(1)
        follower.put("after", "")
        equal(follower.get("old"), None)


election_messages.register()
tap = Tap()
tap.run(test_old_writes_do_not_begin, False, 0)
tap.run(test_old_writes_do_not_begin, True, 2, title="nor do they with TLS and workers")
tap.run(test_a_write_that_has_waited_for_the_handshake_is_old)
tap.run(test_short_freezes_do_not_add_up_on_a_busy_connection)
tap.run(test_old_grpc_writes_do_not_begin)
tap.run(test_a_short_freeze_takes_no_lock_for_a_client_that_has_gone)
tap.run(test_a_forwarded_write_does_not_begin_after_its_follower_has_given_up)
tap.finish()
