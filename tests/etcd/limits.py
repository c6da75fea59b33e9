"""Limits and bad input. After each case the node still serves, and its memory has stayed small."""
# needs: module:grpc module:etcd3 module:hpack
# It leaves out some checks under a sanitizer.
# stages: gcc full:asan
import functools
import gzip
import re
import resource
import socket
import struct

from client import METHODS, PATIENCE, Gateway, Status, prefix
from grpc_cluster import GrpcCluster, created, numbered
from messages import pb
from nodes import Tap, equal, is_sanitized, tests_of, wait_for
from raw import (DATA, END_HEADERS, END_STREAM, HEADERS, MAX_CONCURRENT_STREAMS, PING, PREFACE, RST_STREAM, SETTINGS,
                 WINDOW_LARGE, WINDOW_UPDATE, Connection, frame, framed)

MIB = 2**20
OK = Status(0, "")
GET = framed(pb.RangeRequest(key=b"probe"))
CANCEL = struct.pack(">I", 8)
NESTING_MAX = 16
MAX_WATCHES = 1000
MAX_RESPONSE_BYTES = 16 * MIB
# A sanitizer takes memory of its own, so there is no bound then.
PEAK_MAX = 0 if is_sanitized() else 256 * MIB


def check(function):
    @functools.wraps(function)
    def checked(node):
        before = node.peak_memory()
        function(node)
        wait_for(lambda: not isinstance(node.grpc.outcome("Put", key=b"probe"), Status))
        peak = node.peak_memory()
        assert not PEAK_MAX or peak <= max(before, PEAK_MAX), f"the node has taken {peak // MIB} MiB"
    return checked


def field(number, payload):
    """A field of protobuf that holds bytes or a message."""
    length, head = len(payload), bytearray([number << 3 | 2])
    while length > 127:
        head.append(length & 127 | 128)
        length >>= 7
    return bytes(head) + bytes([length]) + payload


def nested(depth, value=b""):
    """A TxnRequest with that many levels, of which the innermost has a put."""
    txn = pb.TxnRequest(success=[{"request_put": {"key": b"nested", "value": value}}]).SerializeToString()
    for _ in range(depth - 1):
        txn = field(2, field(4, txn))
    return txn


def refused(connection, stream, *codes):
    status = connection.finish(stream).status()
    assert status and status.code in codes and status.text and not stream.data, (status, stream.headers, stream.reset)


def serves(connection):
    equal(connection.call("Range", GET).status(), OK)


@check
def test_nesting(node):
    """transactions nest 16 deep; deeper ones are refused, also on the gateway"""
    with Connection(node.etcd) as connection, Gateway(node.etcd) as gateway:
        for depth in NESTING_MAX + 2, 100, 20_000:
            refused(connection, connection.open("Txn", framed(nested(depth))), 3)
            body = '{"success":[{"request_txn":' * depth + "{}" + "}]}" * depth
            equal(gateway.http("POST", "/v3/kv/txn", body)[0], 400, depth)
        equal(node.grpc.call("Range", key=b"nested").count, 0)
        equal(connection.call("Txn", framed(nested(NESTING_MAX, bytes(2 * MIB)))).status(), OK)
        equal(node.grpc.call("Range", key=b"nested").count, 1)


@check
def test_empty_messages(node):
    """a million empty messages, which would each become a struct, are refused"""
    with Connection(node.etcd) as connection, Gateway(node.etcd) as gateway:
        for txn in field(1, b"") * 10**6, field(2, b"") * 10**6, field(2, field(4, field(1, b"") * 8000)) * 120:
            refused(connection, connection.open("Txn", framed(txn)), 3, 8)
        assert gateway.http("POST", "/v3/kv/txn", '{"compare":[' + "{}," * 10**6 + "{}]}")[0] in (400, 413, 429)
        # Unknown fields are skipped or kept, but within the same limit.
        assert connection.call("Range", framed(GET[5:] + b"\xf8\x07\x00" * 600_000)).status().code in (0, 3, 8)
        serves(connection)


@check
def test_oversized(node):
    """a message that is too long is refused by its length, before it has arrived"""
    with Connection(node.etcd) as connection:
        for length in 64 * MIB, 2**31, 2**32 - 1:
            for name in "Put", "Watch", "LeaseKeepAlive":
                refused(connection, connection.open(name, struct.pack(">BI", 0, length), end=False), 3, 8)
        serves(connection)
    with Gateway(node.etcd) as gateway:
        assert gateway.http("POST", "/v3/kv/put", None, {"Content-Length": str(2**30)})[0] in (400, 413, 429)


@check
def test_compressed(node):
    """a message with an unknown compression gets status 12"""
    with Connection(node.etcd) as connection:
        message = framed(gzip.compress(GET[5:]), compressed=1)
        refused(connection, connection.open("Range", message, headers={"grpc-encoding": "snappy"}), 12)
        refused(connection, connection.open("Range", message), 12, 13)
        serves(connection)


@check
def test_bad_messages(node):
    """missing, cut, doubled and malformed messages get a status, and write nothing"""
    put = framed(pb.PutRequest(key=b"malformed", value=b"value"))
    with Connection(node.etcd) as connection:
        for data in (b"", put[:3], put[:-1], b"\2" + put[1:], framed(put[5:-1]), framed(b"\xff" * 20),
                     framed(put[5:] + b"\x12\xff\xff\xff\xff\x0f"), framed(put[5:] + b"\x0f")):
            refused(connection, connection.open("Put", data), 3, 12, 13)
        refused(connection, connection.open("Txn", framed(field(2, field(4, b"\xff\xff")))), 3, 13)
        refused(connection, connection.open("Watch", framed(b"\xff\xff"), end=False), 3, 13)
        equal(node.grpc.call("Range", key=b"malformed").count, 0)
        assert len(connection.call("Range", GET + GET).messages()) <= 1
        serves(connection)


@check
def test_split_messages(node):
    """a message may come byte by byte, and several may come in one frame"""
    with Connection(node.etcd) as connection:
        stream = connection.open("Range", end=False)
        for byte in GET:
            connection.send(stream, bytes([byte]))
            connection.ping()
        connection.send(stream, b"", end=True)
        equal(connection.finish(stream).status(), OK)
        equal(len(connection.call("LeaseKeepAlive", framed(pb.LeaseKeepAliveRequest(ID=1)) * 50).messages()), 50)


@check
def test_authority(node):
    """any :authority is served, as etcdctl sends odd ones"""
    with Connection(node.etcd) as connection:
        for value in ("#initially=[127.0.0.1:2379]", "etcd-endpoints://0xc000/127.0.0.1:2379", "a b", "", None):
            equal(connection.call("Range", GET, headers={":authority": value}).status(), OK, value)


@check
def test_bad_headers(node):
    """a request that is not gRPC is refused, and writes nothing"""
    put = framed(pb.PutRequest(key=b"not-grpc"))
    for headers in ({":method": "GET"}, {":method": None}, {":path": None}, {":path": "/"}, {":path": "/" * 5000},
                    {":path": METHODS["Put"].path + "x"}, {":path": b"/\xff\r\n%"}, {"content-type": "text/plain"},
                    {"content-type": None}, {"token": "x" * 200_000}):
        with Connection(node.etcd) as connection:
            stream = connection.call("Put", put, headers=headers)
            assert stream.status() != OK, headers
            assert all(" " <= char <= "~" for char in stream.headers.get("grpc-message", "")), stream.headers
    equal(node.grpc.call("Range", key=b"not-grpc").count, 0)


@check
def test_bad_frames(node):
    """a violation of HTTP/2 ends its connection"""
    for data in (frame(DATA, 0, 0, b"x"), frame(HEADERS, END_HEADERS, 1, b"\xff" * 10), frame(SETTINGS, 0, 0, b"x"),
                 frame(HEADERS, END_HEADERS, 2, b"\x83"), frame(WINDOW_UPDATE, 0, 0, bytes(4)), b"\xff" * 100,
                 frame(HEADERS, 0, 1, b"\x83") + frame(PING, 0, 0, bytes(8))):
        with Connection(node.etcd) as connection:
            connection.write(data)
            connection.read_until(lambda: False)
            assert connection.goaway, data
    host, port = node.etcd.split(":")
    with socket.create_connection((host, int(port)), PATIENCE) as plain:
        plain.sendall(PREFACE[:16] + b"\r\nnot a preface\r\n\r\n")
        while plain.recv(4096):
            pass


@check
def test_too_many_streams(node):
    """streams beyond the node's limit are refused, and the log names its setting"""
    with Connection(node.etcd) as connection:
        streams, frames = zip(*(connection.opening("Watch")
                                for _ in range(connection.settings[MAX_CONCURRENT_STREAMS])))
        connection.write(b"".join(frames))
        assert connection.finish(streams[-1]).reset
        node.await_log("http.overloaded", "open streams (etcd.max_response_bytes)")


@check
def test_defaults_all_streams(node):
    """the log tells when a connection has all the streams that it was offered, and further ones are refused"""
    with Connection(node.etcd) as connection:
        limit = connection.settings[MAX_CONCURRENT_STREAMS]
        connection.write(b"".join(connection.opening("Watch")[1] for _ in range(limit)))
        node.await_log("etcd.limit", "streams on a connection", f"streams={limit}", "client=127.")
        stream = connection.finish(connection.open("Watch", end=False))
        assert stream.reset or connection.goaway or stream.status().code == 8


@check
def test_rapid_resets(node):
    """calls that are reset at once leave nothing behind"""
    node.put_all(numbered(b"reset/", 200), b"x" * 1000)
    requests = [("Range", framed(pb.RangeRequest(**prefix(b"reset/")))), ("Put", framed(pb.PutRequest(key=b"reset"))),
                ("Watch", framed(pb.WatchRequest(create_request={"key": b"reset"})))]
    for _ in range(4):
        with Connection(node.etcd) as connection:
            frames = []
            for name, data in requests * 300:
                stream, opening = connection.opening(name)
                frames += [opening, frame(DATA, END_STREAM, stream.number, data),
                           frame(RST_STREAM, 0, stream.number, CANCEL)]
            connection.write(b"".join(frames))
            connection.ping()


def create_watches(connection, count):
    """The stream, and its answers."""
    stream = connection.open("Watch", framed(pb.WatchRequest(create_request={"key": b"many"})) * count, end=False)
    connection.read_until(lambda: stream.ended or len(stream.messages()) >= count)
    return stream, stream.messages()


def all_watches_are_free(node):
    with Connection(node.etcd) as connection:
        answers = create_watches(connection, MAX_WATCHES)[1]
    return sum(not answer.canceled for answer in answers) == MAX_WATCHES


@check
def test_too_many_watches(node):
    """watches beyond etcd.max_watches are refused to their holder; a cancellation, a reset and a close free them"""
    wait_for(lambda: all_watches_are_free(node))
    with Connection(node.etcd) as connection, Gateway(node.etcd) as gateway:
        connection.ping()
        stream, answers = create_watches(connection, MAX_WATCHES + 1)
        equal([answer.canceled for answer in answers], [False] * MAX_WATCHES + [True])
        assert "max_watches" in answers[-1].cancel_reason, answers[-1]
        node.await_log("http.overloaded", "(etcd.max_watches)", f"limit={MAX_WATCHES}")
        created(gateway.watch(key=b"many")).close()
        connection.send(stream, framed(pb.WatchRequest(cancel_request={"watch_id": 0})))
        connection.read_until(lambda: len(stream.messages()) > len(answers))
        wait_for(lambda: not create_watches(connection, 1)[1][0].canceled)
        connection.write(frame(RST_STREAM, 0, max(connection.streams), CANCEL))
        connection.write(frame(RST_STREAM, 0, stream.number, CANCEL))
        wait_for(lambda: all_watches_are_free(node))
    wait_for(lambda: all_watches_are_free(node))


@check
def test_response_bytes(node):
    """answers beyond etcd.max_response_bytes get status 8 alone, and wait together; RangeStream passes"""
    keys = numbered(b"large/", MAX_RESPONSE_BYTES // MIB + 4)
    node.put_all(keys, b"x" * MIB)
    half = {"key": keys[0], "range_end": keys[10]}
    with Gateway(node.etcd) as gateway:
        for client in node.grpc, gateway:
            equal(client.outcome("Range", **prefix(b"large/")).code, 8)
            equal(client.outcome("Range", **prefix(b"large/"), sort_order="DESCEND").code, 8)
            equal(client.outcome("Txn", success=[{"request_range": half}] * 128).code, 8)
    line = node.await_log("etcd.limit", "limit=etcd.max_response_bytes", f"bytes={MAX_RESPONSE_BYTES}", "method=Range")
    assert int(re.search(r"needs_at_least=(\d+)", line)[1]) > MAX_RESPONSE_BYTES, line
    pieces = node.grpc.pieces("RangeStream", **prefix(b"large/"))
    equal(sum(len(piece.range_response.kvs) for piece in pieces), len(keys))
    with Connection(node.etcd, window=1000) as connection:
        unread = connection.open("Range", framed(pb.RangeRequest(**half)))
        connection.read_until(lambda: unread.data or unread.ended)
        txn = framed(pb.TxnRequest(success=[{"request_range": half}]))
        waiting = connection.open("Txn", txn)

        def times_out_at_the_limit():
            equal(connection.call("Txn", txn, headers={"grpc-timeout": "500m"}).status().code, 4)
            return node.log_lines("http.overloaded", "bytes of etcd responses (etcd.max_response_bytes)")

        # On a busy machine the deadline can pass before the call reaches the limit.
        wait_for(times_out_at_the_limit)
        serves(connection)
        equal(waiting.headers, {})
        for stream in unread, waiting:
            connection.grant(stream.number, WINDOW_LARGE)
            equal(connection.finish(stream).status(), OK)


@check
def test_gives_up_waiting(node):
    """the log names the limit for which a call has waited when its client cancels it"""
    with Connection(node.etcd) as connection:
        # Each announces 8 MiB and sends none, so the later ones wait for a reservation.
        streams = [connection.open("Put", struct.pack(">BI", 0, 8 * MIB), end=False) for _ in range(5)]
        node.await_log("http.pool_full", "bytes of gRPC requests")
        connection.write(frame(RST_STREAM, 0, streams[-1].number, CANCEL))
        node.await_log("http.overloaded", "bytes of gRPC requests (http.max_bytes_in_flight)")


@check
def test_does_not_read(node):
    """a client that reads none of its lists and watches delays no other"""
    start = node.grpc.revision() + 1
    node.put_all(numbered(b"unread/", 100), b"x" * 100_000)
    watch = pb.WatchRequest(create_request={**prefix(b"unread/"), "start_revision": start})
    with Connection(node.etcd) as connection:
        connection.open("Watch", framed(watch) * 100, end=False)
        for _ in range(100):
            connection.open("Watch", framed(watch), end=False)
        for _ in range(4):
            connection.open("RangeStream", framed(pb.RangeRequest(**prefix(b"unread/"))))
        other = created(node.grpc.watch(**prefix(b"unread/")))
        for key in numbered(b"unread/", 50):
            node.grpc.call("Put", key=key, value=b"y" * 100_000)
            equal(other.receive().events[0].kv.key, key)
            equal(node.grpc.call("Range", key=key).count, 1)
        other.close()


@check
def test_blocked_watches(node):
    """a stream of watches that is not read delays no short event beside it, and loses none of its own"""
    count = MAX_RESPONSE_BYTES // MIB + 4
    with Connection(node.etcd, window=1000) as connection:
        unread = connection.open("Watch", framed(pb.WatchRequest(create_request={"key": b"long"})) * count, end=False)
        beside = connection.open("Watch", framed(pb.WatchRequest(create_request={"key": b"short"})), end=False)
        connection.read_until(lambda: len(unread.messages()) == count and beside.messages())
        node.grpc.call("Put", key=b"long", value=bytes(MIB))
        node.grpc.call("Put", key=b"short")
        connection.read_until(lambda: len(beside.messages()) > 1)
        equal(len(node.grpc.call("Range", key=b"long").kvs[0].value), MIB)
        connection.grant(unread.number, WINDOW_LARGE)
        connection.read_until(lambda: len(unread.data) > count * MIB and len(unread.messages()) == 2 * count)
        equal(sorted(answer.watch_id for answer in unread.messages() if answer.events), list(range(count)))


@check
def test_blocked_stream(node):
    """a watch goes on while a list on its connection is not read"""
    node.put_all(numbered(b"blocked/", 30), b"x" * 100_000)
    with Connection(node.etcd, window=1000) as connection:
        listing = connection.open("Range", framed(pb.RangeRequest(**prefix(b"blocked/"))))
        watch = connection.open("Watch", framed(pb.WatchRequest(create_request={"key": b"beside"})), end=False)
        connection.read_until(lambda: listing.data and watch.messages())
        node.grpc.call("Put", key=b"beside")
        connection.read_until(lambda: len(watch.messages()) > 1)
        equal(len(watch.messages()), 2)
        connection.grant(listing.number, WINDOW_LARGE)
        equal(connection.finish(listing).messages()[0].count, 30)


def main():
    tap = Tap()
    with_defaults = tests_of(globals(), "defaults")
    # The time-outs outlast every wait, so that no case passes because the node has dropped a client.
    conf = (f"[etcd]\nmax_watches = {MAX_WATCHES}\nmax_response_bytes = {MAX_RESPONSE_BYTES // MIB}MiB\n"
            "[http]\nmax_bytes_in_flight = 32MiB\nbody_timeout = 1h\nwrite_timeout = 1h")
    with GrpcCluster(tap, 1, "memory", conf) as cluster:
        if PEAK_MAX:
            resource.prlimit(cluster.nodes[0].process.pid, resource.RLIMIT_DATA, (768 * MIB, 768 * MIB))
        cluster.run([test for test in tests_of(globals()) if test not in with_defaults])
    with GrpcCluster(tap, 1, "memory", "") as cluster:
        cluster.run(with_defaults)
    tap.finish()


main()
