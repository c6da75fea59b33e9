"""Clients and limits see plain values, although the nodes store frames. A corrupted frame is repaired."""
# needs: plugin:lmdb module:grpc module:etcd3
import concurrent.futures
import contextlib
import ctypes
import ctypes.util
import itertools
import json
import random
import struct
import subprocess
import urllib.request

import dkvctl
import election_messages
from client import METHODS, Grpc, prefix
from etcd_cluster import EtcdCluster
from nodes import PATIENCE_S, Cluster, Tap, equal, tests_of, wait_for
from purge import can_run, log_of

MIB = 1 << 20


def text(seed, size):
    """It shrinks to about a fortieth, so a limit that counted stored bytes would be far off."""
    return random.Random(seed).randbytes(size // 48).hex().ljust(size, ".")


SIZES = {"v0": 1023, "v1": 1024, "v2": 7000, "v3": 200_000, "v4": 2 * MIB}
OLD, NEW = ({key: text(age + key, size) for key, size in SIZES.items()} for age in ("old", "new"))
CHANGES = [(key, OLD[key], NEW[key]) for key in SIZES]


def read(node, path):
    return node.ask_settled("GET", path).json()


def pages(node, path, field):
    page = read(node, path)
    yield page[field]
    while page.get("next"):
        page = read(node, f"{path}&after={page['next']}")
        yield page[field]


def listed(node, query=""):
    return {item["key"]: item["value"] for page in pages(node, "/kv/?prefix=v" + query, "items") for item in page}


def write(node, values):
    for key, value in values.items():
        node.put(key, value)
    return int(node.ask_settled("HEAD", "/kv/" + key).headers["ETag"].strip('"'))


def txn(node, **lists):
    return node.ask_settled("POST", "/txn", {name.rstrip("_"): members for name, members in lists.items()})


def pairs(records):
    return [(record.key.decode(), record.value.decode()) for record in records]


def etcd_changes(watch):
    events = []
    while len(events) < len(CHANGES):
        events += watch.receive().events
    watch.close()
    return [(event.kv.key.decode(), event.prev_kv.value.decode(), event.kv.value.decode()) for event in events]


def rest_changes(events):
    return [(event["key"], event["previous"]["value"], event["value"]) for event in events]


def rest_watch(node, since):
    with urllib.request.urlopen(f"{node.url}/watch?prefix=v&previous=1&since={since}", timeout=PATIENCE_S) as lines:
        events = (event for line in lines for event in json.loads(line)["events"])
        return rest_changes(itertools.islice(events, len(CHANGES)))


def check_rest(node, old):
    for key, was, value in CHANGES:
        equal(node.get(key).decode(), value)
        equal(node.ask_settled("HEAD", "/kv/" + key).headers["Content-Length"], str(len(value)))
        equal(node.ask_settled("GET", f"/kv/{key}?revision={old}").body.decode(), was)
        equal(read(node, "/key/" + key), {key: value})
        results = txn(node, if_=[{"key": key, "value": value}], then=[{"get": {"prefix": key}}]).json()["results"]
        equal(results[0]["items"][0]["value"], value)
    equal((listed(node), listed(node, f"&revision={old}")), (NEW, OLD))
    equal(rest_changes(sum(pages(node, f"/history/?prefix=v&previous=1&since={old}", "changes"), [])), CHANGES[::-1])
    equal(rest_watch(node, old), CHANGES)
    assert NEW["v2"].encode() in node.ask("GET", "/watch?key=v2&initial=1", lines=2).body


def check_etcd(grpc, old):
    for revision, values in (0, NEW), (old, OLD):
        equal(pairs(grpc.call("Range", key=b"v4", revision=revision).kvs), [("v4", values["v4"])])
        equal(dict(pairs(grpc.call("Range", **prefix(b"v"), revision=revision).kvs)), values)
        by_value = grpc.call("Range", **prefix(b"v"), revision=revision, sort_target="VALUE", sort_order="ASCEND",
                             keys_only=True)
        equal(pairs(by_value.kvs), [(key, "") for key in sorted(values, key=values.get)])
    equal(etcd_changes(grpc.watch(**prefix(b"v"), prev_kv=True, start_revision=old + 1)), CHANGES)


def test_cluster_reads_and_watches(node, grpc):
    old = write(node, OLD)
    watch = grpc.watch(**prefix(b"v"), prev_kv=True)
    assert watch.receive().created
    with concurrent.futures.ThreadPoolExecutor() as pool:
        poll = pool.submit(node.ask, "GET", "/kv/v4?wait=2m", headers={"If-None-Match": f'"{old}"'})
        events = pool.submit(rest_watch, node, old)
        wait_for(lambda: b"\ndkv_watchers 3\n" in node.ask("GET", "/metrics").body)
        write(node, NEW)
        equal((poll.result().body.decode(), events.result(), etcd_changes(watch)), (NEW["v4"], CHANGES, CHANGES))
    assert len(node.ask_settled("GET", "/snapshot").body) < MIB, "the values are stored plain"
    check_rest(node, old)
    check_etcd(grpc, old)
    # After a restart, old values come from the history's files.
    node.stop()
    node.cluster.start()
    check_rest(node, old)
    with Grpc(node.etcd) as again:
        check_etcd(again, old)
    dkvctl.run([node], "revert", "--prefix", "v", "--revision", str(old), "--yes")
    export = dkvctl.run([node], "export", "v").stdout
    assert all(f'"{value}"' in export for value in OLD.values())


def test_cluster_writes_that_read(_, grpc):
    for _, *values in CHANGES:
        was, value = map(str.encode, values)
        grpc.call("Put", key=b"w", value=was)
        lease = grpc.call("LeaseGrant", TTL=3600).ID
        equal(grpc.call("Put", key=b"w", ignore_value=True, lease=lease, prev_kv=True).prev_kv.value, was)
        put = {"request_put": {"key": b"w", "value": value, "prev_kv": True}}
        swap = {"compare": [{**prefix(b"w"), "target": "VALUE", "value": was}],
                "success": [{"request_txn": {"success": [put]}}, {"request_range": {"key": b"w"}}]}
        inner, got = grpc.call("Txn", **swap).responses
        equal(inner.response_txn.responses[0].response_put.prev_kv.value, was)
        equal(got.response_range.kvs[0].value, value)
        assert not grpc.call("Txn", **swap).succeeded
        equal(grpc.call("DeleteRange", **prefix(b"w"), prev_kv=True).prev_kvs[0].value, value)


def test_cluster_a_retry_at_another_node_takes_effect_once(node, _):
    answers = [each.ask_settled("PUT", "/kv/once", OLD["v2"], {"Idempotency-Key": "1"}) for each in node.cluster.nodes]
    equal({(answer.status, answer.headers["ETag"]) for answer in answers}, {(201, answers[0].headers["ETag"])})
    equal(node.ask_settled("PUT", "/kv/once", NEW["v2"], {"Idempotency-Key": "1"}).status, 422)
    equal(node.get("once").decode(), OLD["v2"])


def test_cluster_locks_and_elections(node, grpc):
    first, second = OLD["v2"].encode(), NEW["v3"].encode()
    equal(node.ask_settled("POST", "/lock/job?ttl=1h", first).status, 200)
    holder = read(node, "/locks?prefix=job")["locks"][0]["holder"]
    equal((holder["value"].encode(), holder["value_bytes"]), (first[:256], len(first)))
    leader = grpc.call("Campaign", name=b"e", lease=grpc.call("LeaseGrant", TTL=3600).ID, value=first).leader
    observer = grpc.stream("Observe", METHODS["Observe"].request(name=b"e"))
    observer.send(None)
    equal(observer.receive().kv.value, first)
    grpc.call("Proclaim", leader=leader, value=second)
    equal((observer.receive().kv.value, grpc.call("Leader", name=b"e").kv.value), (second, second))


def test_cluster_limits_count_plain_bytes(node, grpc):
    equal(node.ask_settled("POST", "/txn", {"then": [{"put": {"key": "l", "value": OLD["v4"] + "."}}]}).status, 413)
    lease = grpc.call("LeaseGrant", TTL=3600).ID
    outcomes = [grpc.outcome("Put", key=b"l%02d" % i, value=OLD["v4"].encode(), lease=lease) for i in range(16)]
    equal([hasattr(outcome, "header") for outcome in outcomes], [True] * 15 + [False], "a lease holds 32 MiB")
    equal(len(read(node, "/kv/?prefix=l")["items"]), 1)
    equal(txn(node, then=[{"get": {"key": "l00"}}] * 9).status, 413)
    old = grpc.revision()
    write(node, {f"l{i:02}": "short" for i in range(15)})
    equal(len(read(node, f"/kv/?prefix=l&revision={old}")["items"]), 1)
    for query in "previous=1", f"revision={old}":
        size = len(node.ask_settled("GET", "/history/?prefix=l&" + query).body)
        assert 2 * MIB < size < 7 * MIB, (query, size)


def test_cluster_hashkv_covers_plain_values(node, grpc):
    # The delete of a range would leave the lock of an earlier test.
    node.ask_settled("DELETE", "/kv/job")
    grpc.call("DeleteRange", key=b"\0", range_end=b"\0")
    value = OLD["v2"].encode()
    revision = grpc.call("Put", key=b"h", value=value).header.revision
    head = struct.pack("<6Q", 1, len(value), revision, revision, 1, 0)
    equal(grpc.call("HashKV").hash, xxh3(value, xxh3(b"h", xxh3(head, 1))) % 2**32)


# --- corruption ---

class RedisCluster(Cluster):
    def configuration(self, node):
        return super().configuration(node) + f'[storage "redis"]\nserver = {self.directory}/s\nprefix = {node.name}:\n'

    def redis(self, *words, stdin=b""):
        return subprocess.run(["redis-cli", "-s", self.directory + "/s", *words], input=stdin, capture_output=True,
                              check=True).stdout[:-1]


def xxh3(data, seed=0):
    function = ctypes.CDLL(ctypes.util.find_library("xxhash")).XXH3_64bits_withSeed
    function.restype = ctypes.c_uint64
    return function(data, ctypes.c_size_t(len(data)), ctypes.c_uint64(seed))


def with_checksum(record):
    """The plugin's own checksum would notice the change before the frame is read."""
    return bytes(record) + struct.pack("<Q", xxh3(bytes(record), xxh3(b"kv2")))


def survives(node, offset, bit, path):
    def stored():
        return node.cluster.redis("HGET", node.name + ":data", "kv2")

    def serves():
        with contextlib.suppress(OSError):
            answer = node.ask("GET", path)
            assert answer.status >= 500 or OLD["v2"].encode() in answer.body, answer.body
            return answer.status == 200

    wait_for(serves)
    good = stored()
    record = bytearray(good[:-8])
    equal((with_checksum(record), record[24:28]), (good, struct.pack("<I", SIZES["v2"])))
    record[offset] ^= bit
    node.cluster.redis("-x", "HSET", node.name + ":data", "kv2", stdin=with_checksum(record))
    wait_for(serves, "the repair")
    assert "storage.damaged" in log_of(node)
    equal(stored(), good)


def test_a_corrupted_frame_is_repaired():
    cluster = RedisCluster(3, "redis", "[raft]\nelection_timeout = 1s")
    with subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", cluster.directory + "/s",
                           "--dir", cluster.directory], stdout=subprocess.DEVNULL) as server:
        try:
            with cluster:
                await_compression(cluster.nodes[0])
                revision = write(cluster.nodes[0], {"v2": OLD["v2"]})
                in_frame, shorter, longer = cluster.nodes
                survives(in_frame, 100, 1, "/kv/v2")
                survives(shorter, 24, 8, "/kv/?prefix=v")
                survives(longer, 24, 1, f"/kv/v2?revision={revision}")
        finally:
            server.kill()


def await_compression(node):
    """A node compresses once it knows the versions of all members."""
    wait_for(lambda: write(node, {"v3": OLD["v3"]}) and len(node.ask_settled("GET", "/snapshot").body) < SIZES["v3"])


def main():
    tap = Tap()
    election_messages.register()
    with EtcdCluster(3, "lmdb") as cluster:
        node = cluster.follower()
        await_compression(node)
        for test in tests_of(globals(), "cluster"):
            with Grpc(node.etcd) as grpc:
                tap.run(test, node, grpc)
    if can_run("redis"):
        tap.run(test_a_corrupted_frame_is_repaired)
    else:
        tap.skip("a corrupted frame is repaired", "needs redis")
    tap.finish()


main()
