"""Many, large and odd messages of gRPC and the JSON gateway."""
import base64
import contextlib
import json
import random

from client import METHODS, PATIENCE, Gateway, prefix
from messages import pb
from nodes import equal
from raw import DATA, END_STREAM, Connection, frame, framed

VALUE = random.Random(1).randbytes(2**20)


def burst(bench, name, requests):
    start = bench.grpc.channel.unary_unary(METHODS[name].path)
    for call in [start.future(request.SerializeToString(), timeout=PATIENCE) for request in requests]:
        call.result()


def scenario_many_calls(bench):
    with bench.measure("4,000 puts in one write"), Connection(bench.address) as connection:
        calls, put = [connection.opening("Put") for _ in range(4000)], framed(pb.PutRequest(key=b"wire"))
        connection.write(b"".join(head + frame(DATA, END_STREAM, stream.number, put) for stream, head in calls))
        equal({connection.finish(stream).status().code for stream, _ in calls}, {0})
    with bench.measure("100 puts of 1 MiB at once"):
        burst(bench, "Put", [pb.PutRequest(key=b"wire", value=VALUE)] * 100)
    with bench.measure("20,000 streams reach their deadline"), contextlib.ExitStack() as stack:
        connections = [stack.enter_context(Connection(bench.address)) for _ in range(5)]
        heads = [[c.opening("Watch", {"grpc-timeout": "1S"})[1] for _ in range(4000)] for c in connections]
        for connection, frames in zip(connections, heads):
            connection.write(b"".join(frames))
        equal({c.finish(stream).status().code for c in connections for stream in c.streams.values()}, {4})


def scenario_renewals(bench):
    lease = bench.grpc.call("LeaseGrant", TTL=600).ID
    with bench.measure("100,000 renewals on one stream"), Connection(bench.address) as connection:
        equal(connection.call("LeaseKeepAlive", framed(pb.LeaseKeepAliveRequest(ID=lease)) * 100_000).status().code, 0)


def scenario_parsing(bench):
    with Connection(bench.address) as connection:
        for count in 260_000, 4_000_000:
            with bench.measure(f"a Txn of {count:,} empty fields"):
                equal(connection.call("Txn", framed(b"\x0a\x00" * count)).status().code, 3)
    put = {"key": "d2lyZQ==", "value": base64.encodebytes(VALUE).decode()}
    for what, path, body, status in (("a value of 1 MiB", "put", put, 200),
                                     ("130,000 empty objects", "txn", {"compare": [{}] * 130_000}, 400),
                                     ("65,000 conditions", "txn", {"compare": [{"range_end": "YQ=="}] * 65_000}, 400)):
        with bench.measure("JSON with " + what), Gateway(bench.address) as gateway:
            equal(gateway.http("POST", "/v3/kv/" + path, json.dumps(body))[0], status)


def scenario_json_events(bench):
    bench.put_all([b"wire/%d" % number for number in range(5000)], VALUE[:2000])
    revision = bench.grpc.call("DeleteRange", **prefix(b"wire/")).header.revision
    with bench.measure("a revision of 5,000 events as JSON"), Gateway(bench.address) as gateway:
        with contextlib.closing(gateway.watch(**prefix(b"wire/"), start_revision=revision, prev_kv=True)) as watch:
            assert watch.receive().created
            assert watch.receive().events
