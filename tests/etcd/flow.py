"""Calls that wait, deadlines, cancellations and batches of renewals, with low limits in flight."""
# needs: module:grpc module:etcd3 module:hpack
import concurrent.futures
import contextlib
import json
import select
import socket
import struct
import time

from client import METHODS, PATIENCE, Gateway, Status, prefix
from grpc_cluster import GrpcCluster, created, numbered
from messages import pb
from nodes import Tap, equal, is_sanitized, tests_of, wait_for
from raw import DATA, PING, RST_STREAM, Connection, frame, framed

MIB = 2**20
MAX_RESPONSE_BYTES = 32 * MIB
OK = Status(0, "")
EXPIRED = Status(4, "context deadline exceeded")
GET = framed(pb.RangeRequest(key=b"a"))
WATCH = framed(pb.WatchRequest(create_request={"key": b"a"}))


def put(key, size=0):
    return framed(pb.PutRequest(key=key, value=bytes(size)))


def renewals(leases):
    return b"".join(framed(pb.LeaseKeepAliveRequest(ID=lease)) for lease in leases)


def cancel(connection, stream):
    connection.write(frame(RST_STREAM, 0, stream.number, struct.pack(">I", 8)))


def count(node, stem):
    return node.grpc.call("Range", **prefix(stem), count_only=True).count


def burst(node, name, requests):
    """Starts all calls at once on one connection; raises if one fails."""
    start = node.grpc.channel.unary_unary(METHODS[name].path)
    for call in [start.future(request.SerializeToString(), timeout=PATIENCE) for request in requests]:
        call.result()


def post_unread(node, path, body):
    """A connection of the gateway that takes little of its answer."""
    host, port = node.etcd.split(":")
    client = socket.socket()
    client.settimeout(PATIENCE)
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1000)
    client.connect((host, int(port)))
    client.sendall(b"POST /v3/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s" % (path, len(body), body))
    return client


def test_flow_bandwidth_pings(node):
    """each ping with which grpc-go measures the bandwidth is answered, and after a long response at once"""
    ping = frame(PING, 0, 0, bytes([2, 4, 16, 16, 9, 14, 7, 7]))
    with Connection(node.etcd) as connection:
        connection.write(ping * 3)
        connection.read_until(lambda: connection.pongs == 3)
        connection.call("Put", put(b"sample", 40000))
        connection.call("Range", framed(pb.RangeRequest(key=b"sample")))
        connection.write(ping)
        equal((connection.call("Range", GET).status(), connection.pongs), (OK, 4))


def test_flow_unread_answers(node):
    """answers that nobody reads stay within etcd.max_response_bytes, and further ones wait, on both transports"""
    node.put_all(numbered(b"list/", 300), bytes(4200))
    node.grpc.call("Put", key=b"one", value=bytes(MIB))
    before = node.peak_memory()
    for name in "Range", "RangeStream":
        with Connection(node.etcd, window=0) as connection:
            streams = [connection.open(name, framed(pb.RangeRequest(**prefix(b"list/")))) for _ in range(60)]
            connection.read_until(lambda: sum(bool(stream.headers) for stream in streams) >= 20)
            for stream in streams:
                connection.grant(stream.number, 2 * MIB)
            equal([connection.finish(stream).status() for stream in streams], [OK] * 60)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(post_unread(node, b"kv/range", b'{"key":"b25l"}')) for _ in range(80)]
        wait_for(lambda: len(select.select(clients, [], [], 0)[0]) >= 20)
        while clients:
            with select.select(clients, [], [], PATIENCE)[0][0] as client:
                equal(client.recv(12), b"HTTP/1.1 200")
                clients.remove(client)
    growth = node.peak_memory() - before
    assert is_sanitized() or growth < 1.6 * MAX_RESPONSE_BYTES, growth // MIB


def test_flow_grpc_burst(node):
    """a burst of short and long calls beyond both limits succeeds"""
    sizes = ([0] * 60 + [16_360, 16_400, 70_000, 300_000, MIB]) * 8
    keys = numbered(b"burst/", len(sizes))
    burst(node, "Put", [pb.PutRequest(key=key, value=bytes(size)) for key, size in zip(keys, sizes)])
    equal(count(node, b"burst/"), len(keys))


def test_flow_gateway_burst(node):
    """so does one on the gateway, with and without Content-Length"""
    def send(number):
        request = pb.PutRequest(key=b"gateway/%d" % number, value=bytes((0, 0, 0, 9000, 400_000)[number % 5]))
        with Gateway(node.etcd) as gateway:
            body = gateway.to_json(request)
            return gateway.http("POST", "/v3/kv/put", iter([body]) if number % 2 else body)[0]

    with concurrent.futures.ThreadPoolExecutor(40) as pool:
        equal(set(pool.map(send, range(120))), {200})
    equal(count(node, b"gateway/"), 120)


def test_flow_closed_window(node):
    """a request that waits for memory gets no window, and holds up no other kind of call"""
    long = put(b"window", 400_000)
    with Connection(node.etcd) as connection:
        stalled, leaving, waiting = (connection.open("Put", long[:100], end=False) for _ in range(3))
        late = connection.open("Put", long[:100], end=False, headers={"grpc-timeout": "50m"})
        equal(connection.finish(late).status(), EXPIRED)
        equal(connection.call("Range", GET).status(), OK)
        equal(len(connection.call("LeaseKeepAlive", renewals([7] * 5000)).messages()), 5000)
        node.grpc.call("Put", key=b"beside", value=bytes(400_000))
        equal([stream.window >= len(long) - 100 for stream in (stalled, leaving, waiting)], [True, False, False])
        cancel(connection, leaving)
        cancel(connection, stalled)
        connection.send(waiting, long[100:], end=True)
        equal(connection.finish(waiting).status(), OK)


def test_flow_large_windows(node):
    """long requests need no round trip for their window, unless calls of their connection wait"""
    long = put(b"large", 400_000)
    with Connection(node.etcd) as connection:
        small = connection.first_window()
        equal(connection.call("Put", long).status(), OK)
        connection.read_until(lambda: connection.first_window() >= len(long))
        streams = [connection.open("Put", long[:100_000], end=False) for _ in range(2)]
        connection.read_until(lambda: connection.first_window() == small)
        for stream in streams:
            connection.send(stream, long[100_000:], end=True)
            equal(connection.finish(stream).status(), OK)


def test_flow_padding(node):
    """the padding of frames does not use up a request's window"""
    padded, data = 8, put(b"padded", 30_000)
    with Connection(node.etcd) as connection:
        stream = connection.open("Put", end=False)
        for at in range(0, 20_000, 200):
            connection.read_until(lambda: stream.window >= 456)
            connection.write(frame(DATA, padded, stream.number, b"\xff" + data[at:at + 200] + bytes(255)))
            stream.window -= 456
        connection.send(stream, data[20_000:], end=True)
        equal(connection.finish(stream).status(), OK)


def test_flow_deadlines(node):
    """grpc-timeout ends a stream, and no request is carried out after it"""
    with Connection(node.etcd) as connection:
        equal(connection.call("Watch", WATCH, headers={"grpc-timeout": "50m"}).status(), EXPIRED)
        stream = connection.open("Put", end=False, headers={"grpc-timeout": "1000u"})
        connection.ping()
        time.sleep(0.002)
        connection.send(stream, put(b"late"), end=True)
        equal(connection.finish(stream).status(), EXPIRED)
        for timeout, code in ("0n", 4), ("99999999H", 0), ("3M", 0), ("", 13), ("1s", 13), ("123456789S", 13):
            equal(connection.call("Range", GET, headers={"grpc-timeout": timeout}).status().code, code, timeout)
    with Gateway(node.etcd, {"Grpc-Timeout": "1n"}) as gateway:
        equal((gateway.outcome("Put", key=b"late"), gateway.http_status), (EXPIRED, 504))
        equal(gateway.http("POST", "/v3/kv/put", '{"key":"bGF0ZQ=="}', {"Grpc-Timeout": "soon"})[0], 400)
        body = gateway.http("POST", "/v3/watch", '{"create_request":{"key":"YQ=="}}', {"Grpc-Timeout": "50m"})[1]
        error = json.loads(body.splitlines()[-1])["error"]
        equal((error["grpc_code"], error["http_code"], error["http_status"]), (4, 504, "Gateway Timeout"))
    equal(count(node, b"late"), 0)


def test_flow_cancellations(node):
    """neither many cancellations nor bad metadata end a connection"""
    with Connection(node.etcd) as connection:
        for _ in range(2000):
            cancel(connection, connection.open("Watch", WATCH, end=False))
        equal(connection.call("Range", GET, headers={"x": "y" * 40_000}).status(), OK)
        equal(connection.call("Range", GET, headers={name: "y" * 50_000 for name in "abcde"}).status().code, 8)
        equal(connection.call("Range", GET, headers={":method": "GET"}).headers[":status"], "405")
        equal(connection.call("Range", b"\1" + GET[1:]).status().code, 13)
        packed = connection.call("Range", b"\1" + GET[1:], headers={"grpc-encoding": "snappy"})
        equal((packed.status().code, packed.headers["grpc-accept-encoding"]), (12, "identity,gzip"))
        equal((connection.call("Range", GET).status(), connection.goaway), (OK, None))


def test_flow_long_event(node):
    """an event whose JSON takes several turns is one line of the gateway"""
    value = bytes(range(251)) * 4000
    with Gateway(node.etcd) as gateway, contextlib.closing(created(gateway.watch(key=b"long"))) as watch:
        node.grpc.call("Put", key=b"long", value=value)
        equal(watch.receive().events[0].kv.value, value)


def roles(first):
    """The leader and a follower."""
    leader = wait_for(lambda: next((node for node in first.cluster.nodes if node.state()["role"] == "leader"), None))
    return leader, next(node for node in first.cluster.nodes if node is not leader)


@contextlib.contextmanager
def paused(node):
    node.pause()
    try:
        yield
    finally:
        node.resume()


def test_cluster_turns(first):
    """connections take turns for the slots, and a call that is canceled in the queue is not carried out"""
    leader, follower = roles(first)
    with Connection(follower.etcd) as busy, Connection(follower.etcd) as other:
        with paused(leader):
            streams = [busy.open("Put", put(key)) for key in numbered(b"turn/", 20)]
            cancel(busy, streams.pop())
            busy.ping()
            single = other.open("Put", put(b"single"))
            other.ping()
        first, last = other.finish(single).messages()[0], busy.finish(streams[-1]).messages()[0]
        assert first.header.revision < last.header.revision
    equal(count(follower, b"turn/00019"), 0)


def test_cluster_renewals_share_commits(first):
    """the renewals of a stream share log entries, keep their order, and outlast the leader"""
    leader, follower = roles(first)
    burst(leader, "LeaseGrant", [pb.LeaseGrantRequest(ID=lease, TTL=1000 + lease) for lease in range(1, 200, 2)])
    wanted = [(lease, lease % 2 * (1000 + lease)) for lease in range(200)]
    before = leader.grpc.call("Status").raftIndex
    with Connection(follower.etcd) as connection:
        def renew():
            stream = connection.call("LeaseKeepAlive", renewals(range(200)))
            equal((stream.status(), [(answer.ID, answer.TTL) for answer in stream.messages()]), (OK, wanted))

        renew()
        assert leader.grpc.call("Status").raftIndex - before < 50
        with paused(leader):
            renew()


def main():
    tap = Tap()
    conf = (f"[etcd]\nmax_response_bytes = {MAX_RESPONSE_BYTES // MIB}MiB\n[history]\nmax_size = 8MiB\ndisk_size = 0\n"
            "[http]\nmax_requests_in_flight = 4\nmax_bytes_in_flight = 1MiB\nbody_timeout = 1h\nwrite_timeout = 1h")
    with GrpcCluster(tap, 1, "memory", conf) as cluster:
        cluster.run(tests_of(globals(), "flow"))
    with GrpcCluster(tap, 3, "memory", "[threads]\nworkers = 1\n[http]\nmax_requests_in_flight = 1") as cluster:
        cluster.run(tests_of(globals(), "cluster"))
    tap.finish()


main()
