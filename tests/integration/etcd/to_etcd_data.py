"""The parts of to_etcd.sh that need binary data."""
import sys

from from_etcd_data import LEASES, b64, post, put

WAITERS = [b"lock/b", b"lock/c", b"lock/a"]


def fill(address):
    for lease, ttl in LEASES.items():
        post(address, "lease/grant", ID=lease, TTL=ttl)
    for first in range(0, 300, 100):
        post(address, "kv/txn", success=[{"request_put": {"key": b64(b"many/%d" % i), "value": b64(b"%d" % i)}}
                                         for i in range(first, first + 100)])
    for key in b"a\0", b"\x01\n\x1b", b"\xff" * 500:
        put(address, key, bytes(range(256)))
    put(address, b"empty", b"")
    # A node compresses this value, and not the next.
    put(address, b"large/1", str(list(range(100000))).encode()[:600000])
    put(address, b"large/2", b"y" * 700000)
    for key, lease in zip(WAITERS, (0x1234, -5, 0x1234)):
        put(address, key, str(list(range(1000))).encode(), lease)


def everything(address):
    return post(address, "kv/range", key="AA==", range_end="AA==")["kvs"]


def compare(source, copy):
    old, new = ([(kv["key"], kv.get("value"), kv.get("lease")) for kv in everything(a)] for a in (source, copy))
    assert len(old) > 300 and old == new
    for lease, ttl in LEASES.items():
        assert int(post(copy, "lease/timetolive", ID=lease)["grantedTTL"]) == ttl
    first, second, third = (int(post(copy, "kv/range", key=b64(key))["kvs"][0]["create_revision"]) for key in WAITERS)
    assert first < second < third


def rises(source, copy):
    newest = int(post(source, "kv/range", key="YQ==")["header"]["revision"])
    assert min(int(kv["create_revision"]) for kv in everything(copy)) > newest


{"fill": fill, "compare": compare, "rises": rises}[sys.argv[1]](*sys.argv[2:])
