"""Ranges, writes and leases: what a comparison with etcd cannot show."""
import json

from client import etcd_error, prefix
from grpc_cluster import created, numbered
from messages import pb
from nodes import equal, wait_for
from raw import WINDOW_LARGE, Connection, framed

MIB = 2**20
TOO_LARGE = etcd_error(3, "request is too large")
# What one entry of the log deletes, and what one lease takes.
ENTRY_KEYS = 10_000


def records_of(pieces):
    return [record for piece in pieces for record in piece.range_response.kvs]


def test_range_stream(node):
    """RangeStream sends pieces of about 1 MiB; only the last has header, count and more"""
    node.put_all(numbered(b"big/", 50), b"x" * 100_000)
    for limit in 0, 45:
        whole = node.grpc.call("Range", **prefix(b"big/"), limit=limit)
        pieces = node.grpc.pieces("RangeStream", **prefix(b"big/"), limit=limit)
        equal(records_of(pieces), list(whole.kvs))
        *first, last = [piece.range_response for piece in pieces]
        assert len(first) >= 3
        for piece in first:
            assert MIB / 2 < piece.ByteSize() < 2 * MIB, piece.ByteSize()
            equal([field.name for field, _ in piece.ListFields()], ["kvs"])
        equal((last.count, last.more, last.header.revision), (50, limit > 0, whole.header.revision))


def test_range_stream_ends(node):
    """the last message of RangeStream is never empty if it says more, and an empty range has one"""
    node.put_all(numbered(b"ends/", 4), b"x" * 600_000)
    for limit in 1, 2, 3:
        last = node.grpc.pieces("RangeStream", **prefix(b"ends/"), limit=limit)[-1].range_response
        assert last.more and last.kvs, limit
    (only,) = node.grpc.pieces("RangeStream", **prefix(b"nothing/"))
    equal([field.name for field, _ in only.range_response.ListFields()], ["header"])


def test_range_stream_revision(node):
    """RangeStream stays at its revision while keys change"""
    keys = numbered(b"moving/", 50)
    revision = node.put_all(keys, b"x" * 100_000)
    with Connection(node.etcd, window=1000) as connection:
        stream = connection.open("RangeStream", framed(pb.RangeRequest(**prefix(b"moving/"))))
        connection.read_until(lambda: stream.data)
        node.grpc.call("DeleteRange", key=keys[-2])
        node.put_all([keys[-1], b"moving/new"])
        connection.grant(stream.number, WINDOW_LARGE)
        pieces = connection.finish(stream).messages()
    equal([(record.key, len(record.value)) for record in records_of(pieces)], [(key, 100_000) for key in keys])
    equal((pieces[-1].range_response.count, pieces[-1].range_response.header.revision), (50, revision))


def test_range_stream_compacted(node):
    """a Compact ends a running RangeStream only if it is above the stream's revision"""
    node.put_all(numbered(b"overtaken/", 3), bytes(600_000))
    for is_above in False, True:
        revision = node.grpc.call("Put", key=b"elsewhere").header.revision
        with Connection(node.etcd, window=1000) as connection:
            request = pb.RangeRequest(**prefix(b"overtaken/"), revision=revision)
            stream = connection.open("RangeStream", framed(request))
            connection.read_until(lambda: stream.data)
            later = node.grpc.call("Put", key=b"elsewhere").header.revision
            node.grpc.call("Compact", revision=later if is_above else revision)
            connection.grant(stream.number, WINDOW_LARGE)
            equal((connection.finish(stream).status().code, len(records_of(stream.messages()))),
                  (11, 2) if is_above else (0, 3))


def test_range_stream_refusals(node):
    """RangeStream refuses other orders and revision filters with status 12"""
    for fields in ({"sort_order": "DESCEND"}, {"sort_order": "ASCEND", "sort_target": "MOD"}, {"min_mod_revision": 1},
                   {"max_mod_revision": 1}, {"min_create_revision": 1}, {"max_create_revision": 1}):
        answers, status = node.grpc.stream("RangeStream", pb.RangeRequest(key=b"a", **fields)).finish()
        equal((answers, status.code), ([], 12), fields)


def test_counts(node):
    """each page counts the rest of its own range at its own revision"""
    keys = numbered(b"page/", 100)
    old = node.put_all(keys)
    node.grpc.call("DeleteRange", key=keys[50], range_end=keys[60])
    new = node.put_all([b"page/x", b"page/y"])
    changed = keys[:50] + keys[60:] + [b"page/x", b"page/y"]
    # The three lists continue at the same keys, and take turns.
    lists = [(old, b"page0", keys), (new, b"page0", changed), (old, keys[80], keys[:80])]
    for at in range(0, 100, 7):
        for revision, end, wanted in lists:
            start = wanted[at - 1] + b"\0" if 0 < at < len(wanted) else b"page/"
            rest = [key for key in wanted if key >= start]
            page = node.grpc.call("Range", key=start, range_end=end, limit=7, revision=revision)
            equal(([record.key for record in page.kvs], page.count, page.more), (rest[:7], len(rest), len(rest) > 7))
        node.grpc.call("Put", key=keys[99] + b"/%d" % at)


def test_long_sort(node):
    """a sort with a limit finds the best of thousands of keys"""
    keys = numbered(b"sort/", 3000)
    node.put_all(keys, b"m")
    node.put_all([keys[2900], keys[1500]], b"a")
    node.put_all([keys[1700]], b"z")
    for fields, wanted in (({"sort_target": "VALUE", "sort_order": "ASCEND"}, [1500, 2900]),
                           ({"sort_order": "DESCEND"}, [2999, 2998]),
                           ({"sort_target": "MOD", "sort_order": "DESCEND"}, [1700, 1500])):
        answer = node.grpc.call("Range", **prefix(b"sort/"), limit=2, **fields)
        equal(([record.key for record in answer.kvs], answer.count), ([keys[at] for at in wanted], 3000), fields)


def test_past_in_txn(node):
    """a transaction that writes reads the past, and writes nothing if its branch has a future revision"""
    def get(revision):
        return {"request_range": {"key": b"past", "revision": revision}}

    old = node.grpc.call("Put", key=b"past", value=b"old").header.revision
    node.grpc.call("Put", key=b"past")
    put, future = {"request_put": {"key": b"past/new"}}, get(old + 10**6)
    equal(node.grpc.outcome("Txn", success=[put, future]),
          etcd_error(11, "mvcc: required revision is a future revision"))
    equal(node.grpc.call("Range", key=b"past/new").count, 0)
    answer = node.grpc.call("Txn", success=[put, get(old)], failure=[future])
    equal((answer.responses[1].response_range.kvs[0].value, node.grpc.call("Range", key=b"past/new").count),
          (b"old", 1))


def test_sizes(node):
    """keys of 4 KiB and values of 2 MiB are stored; longer ones are too large"""
    node.grpc.call("Put", key=b"k" * 4096, value=b"v" * 2 * MIB)
    equal(len(node.grpc.call("Range", key=b"k" * 4096).kvs[0].value), 2 * MIB)
    for put in {"key": b"k" * 4097}, {"key": b"k", "value": b"v" * (2 * MIB + 1)}:
        equal(node.grpc.outcome("Put", **put), TOO_LARGE)
        equal(node.grpc.outcome("Txn", success=[{"request_put": put}]), TOO_LARGE)


def test_longest_key_pages(node):
    """a list continues after a key of the greatest length"""
    node.put_all([b"l" * 4096, b"lm"])
    answer = node.grpc.call("Range", key=b"l" * 4096 + b"\0", range_end=b"ln")
    equal([record.key for record in answer.kvs], [b"lm"])


def test_own_keys(node):
    """keys that begin with a zero byte cannot be written, and dkv's own are never shown or deleted"""
    node.grpc.call("Compact", revision=node.grpc.call("Put", key=b"own").header.revision)
    lease = node.grpc.call("LeaseGrant", TTL=3600).ID
    equal(node.grpc.outcome("Put", key=b"\0x").code, 3)
    equal(node.grpc.outcome("Txn", success=[{"request_put": {"key": b"\0x"}}]).code, 3)
    equal(node.grpc.call("Range", key=b"\0", range_end=b"\1").count, 0)
    equal(node.grpc.call("DeleteRange", key=b"\0", range_end=b"\1").deleted, 0)
    equal(node.grpc.call("LeaseTimeToLive", ID=lease).grantedTTL, 3600)


def test_native_api(node):
    """/kv/ has the same keys and revisions, and a compaction does not bind it"""
    first = node.grpc.call("Put", key=b"/same/a b", value=b"\0one").header.revision
    equal(node.rest("GET", "/kv//same/a%20b"), (200, b"\0one"))
    equal(node.rest("PUT", "/kv//same/a%20b", b"two", {"If-Match": f'"{first}"'})[0], 204)
    (record,) = node.grpc.call("Range", key=b"/same/a b").kvs
    equal((record.value, record.create_revision, record.version), (b"two", first, 2))
    node.grpc.call("Compact", revision=record.mod_revision)
    equal(node.grpc.outcome("Range", key=b"/same/a b", revision=first),
          etcd_error(11, "mvcc: required revision has been compacted"))
    equal(node.rest("GET", f"/kv//same/a%20b?revision={first}"), (200, b"\0one"))
    lease = json.loads(node.rest("POST", "/leases", b'{"ttl":"1234s"}')[1])["id"]
    equal(node.rest("PUT", f"/kv/leased?lease={lease}", b"")[0], 201)
    left = node.grpc.call("LeaseTimeToLive", ID=node.grpc.call("Range", key=b"leased").kvs[0].lease, keys=True)
    equal((left.grantedTTL, list(left.keys)), (1234, [b"leased"]))


def test_delete_in_steps(node):
    """a large range is deleted in steps; in a transaction, and for a lease, it is too large"""
    keys, lease = numbered(b"many/", ENTRY_KEYS + 1), node.grpc.call("LeaseGrant", TTL=3600).ID
    node.put_all(keys[:-1], lease=lease)
    equal(node.grpc.outcome("Put", key=keys[-1], lease=lease), TOO_LARGE)
    node.grpc.call("Put", key=keys[-1])
    equal(node.grpc.outcome("Txn", success=[{"request_delete_range": prefix(b"many/")}]), TOO_LARGE)
    watch = created(node.grpc.watch(**prefix(b"many/")))
    answer = node.grpc.call("DeleteRange", **prefix(b"many/"), prev_kv=True)
    equal((answer.deleted, [record.key for record in answer.prev_kvs]), (len(keys), keys))
    events = []
    while len(events) < len(keys):
        events += watch.receive().events
    watch.close()
    equal([event.kv.key for event in events], keys)
    assert events[0].kv.mod_revision < events[-1].kv.mod_revision == answer.header.revision


def test_expiry(node):
    """a lease that expires deletes its keys in one revision, and is unknown then"""
    watch = created(node.grpc.watch(**prefix(b"brief/"), filters=["NOPUT"]))

    # On a busy machine a lease may expire before it gets its keys.
    def attach():
        lease = node.grpc.call("LeaseGrant", TTL=1).ID
        puts = [{"request_put": {"key": key, "lease": lease}} for key in numbered(b"brief/", 3)]
        return node.grpc.outcome("Txn", success=puts) != etcd_error(5, "requested lease not found") and lease
    lease = wait_for(attach)
    events = watch.receive().events
    watch.close()
    equal((len(events), len({event.kv.mod_revision for event in events})), (3, 1))
    equal(node.grpc.call("LeaseKeepAlive", ID=lease).TTL, 0)
    equal(node.grpc.call("LeaseTimeToLive", ID=lease).TTL, -1)


def test_keep_alive_stream(node):
    """one stream renews several leases, in order, and ends when the client has ended it"""
    leases = [node.grpc.call("LeaseGrant", TTL=ttl).ID for ttl in (1000, 2000)] + [12345]
    stream = node.grpc.stream("LeaseKeepAlive")
    for lease in leases * 10:
        stream.send(pb.LeaseKeepAliveRequest(ID=lease))
    answers, status = stream.finish()
    equal(([(answer.ID, answer.TTL) for answer in answers], status.code), (list(zip(leases, (1000, 2000, 0))) * 10, 0))
