"""Ranges, transactions, deletes and leases at their limits."""
from concurrent.futures import ThreadPoolExecutor

from client import METHODS, Gateway, prefix
from nodes import equal, wait_for

ALL = prefix(b"k/")
BY_REVISION = {"sort_order": "DESCEND", "sort_target": "MOD"}
# One entry changes at most 10,000 keys and 32 MiB.
ENTRY_KEYS, ENTRY_VALUE = 10_000, b"v" * 3300


def numbered(stem, count):
    return [b"%s%05d" % (stem, number) for number in range(count)]


def nested(ops):
    """Up to 4,096 operations, within etcd's limit on the lists of nested transactions."""
    return [{"request_txn": {"success": ops[start:start + 64]}} for start in range(0, len(ops), 64)]


def call(bench, what, method, **fields):
    with bench.measure(what):
        bench.grpc.send_bytes(METHODS[method].path, METHODS[method].request(**fields).SerializeToString())


def ask(bench, what, *request):
    with bench.measure(what):
        answer = bench.node.ask(*request)
        assert answer.status == 200, answer.body


def scenario_ranges(bench):
    call(bench, "Range with limit 1", "Range", **ALL, limit=1)
    call(bench, "Range of all keys", "Range", **ALL)
    call(bench, "Range of all keys, sorted", "Range", **ALL, **BY_REVISION)
    with bench.measure("Range of all keys as JSON"), Gateway(bench.address) as gateway:
        equal(gateway.http("POST", "/v3/kv/range", gateway.to_json(METHODS["Range"].request(**ALL)))[0], 200)
    ask(bench, "REST list", "GET", "/kv/?prefix=k/&limit=1000")


def scenario_transactions(bench):
    put = {"request_put": {"key": b"t"}}
    call(bench, "Txn: 600 empty range deletes", "Txn",
         success=nested([{"request_delete_range": prefix(key)} for key in numbered(b"k/0-", 600)]))
    call(bench, "Txn: compare of 39,000 keys", "Txn", success=[put],
         compare=[{"key": bench.key(0), "range_end": bench.key(39_000), "result": "GREATER"}])
    puts = nested([{"request_put": {"key": key, "prev_kv": True}} for key in numbered(b"t/", 4096)[::-1]])
    call(bench, "Txn: 4,096 puts with prev_kv", "Txn", success=puts)
    request = METHODS["Txn"].request(success=nested([{"request_put": {"key": key}} for key in numbered(b"t/", 4096)]))
    with bench.measure("32 Txns of 4,096 puts at once"), ThreadPoolExecutor(32) as pool:
        list(pool.map(lambda _: bench.grpc.call("Txn", request), range(32)))
    call(bench, "Txn: a put and all keys, sorted", "Txn", success=[put, {"request_range": {**ALL, **BY_REVISION}}])
    count = {"request_range": {"key": bench.key(0), "range_end": bench.key(bench.keys // 50), "count_only": True}}
    call(bench, "Txn: 128 counts", "Txn", success=[count] * 128)


def scenario_large_requests(bench):
    call(bench, "Txn of 8 MB", "Txn",
         success=nested([{"request_put": {"key": key, "value": bytes(1950)}} for key in numbered(b"t/", 4096)]))
    ask(bench, "REST /txn of 2.4 MB", "POST", "/txn", {"then": [{"put": {"key": "t", "value": "v" * 19_000}}] * 128})
    with bench.measure("Txn of 2.4 MB as JSON"), Gateway(bench.address) as gateway:
        gateway.call("Txn", success=nested([{"request_put": {"key": key, "value": bytes(400)}}
                                            for key in numbered(b"t/", 4096)]))


def scenario_deletes(bench):
    bench.put_all(numbered(b"d/", ENTRY_KEYS), ENTRY_VALUE)
    revision = bench.grpc.revision()
    call(bench, "DeleteRange of 10,000 keys and 32 MiB with prev_kv", "DeleteRange", **prefix(b"d/"), prev_kv=True)
    call(bench, "Range of them before the delete", "Range", **prefix(b"d/"), revision=revision)
    bench.put_all(numbered(b"d/", bench.keys // 10))
    call(bench, f"DeleteRange of {bench.keys // 10:,} keys", "DeleteRange", **prefix(b"d/"))
    call(bench, "Txn: 600 deletes of that range", "Txn",
         success=nested([{"request_delete_range": prefix(b"d/")}] * 600))


def scenario_large_values(bench):
    keys = numbered(b"v/", 90)
    with bench.measure("write 90 values of 1 MiB"):
        bench.put_all(keys, b"v" * (1 << 20))
    call(bench, "Range of them, sorted by value", "Range", **prefix(b"v/"), sort_target="VALUE")
    call(bench, "Txn: compare of them", "Txn", success=[{"request_put": {"key": b"t"}}],
         compare=[{**prefix(b"v/"), "target": "VALUE", "result": "GREATER"}])
    call(bench, "Txn: 31 puts that keep such values", "Txn",
         success=[{"request_put": {"key": key, "ignore_value": True}} for key in keys[:31]])
    ask(bench, "REST /txn that reads 15 MiB", "POST", "/txn", {"then": [{"get": {"key": "v/00000"}}] * 15})
    bench.put_all(keys[:1], b"\1" * (1 << 20))
    ask(bench, "the same, all escaped in JSON", "POST", "/txn", {"then": [{"get": {"key": "v/00000"}}] * 15})
    call(bench, "DeleteRange of the 90 values", "DeleteRange", **prefix(b"v/"))


def scenario_leases(bench):
    lease = bench.grpc.call("LeaseGrant", TTL=3600).ID
    bench.put_all(numbered(b"l/", ENTRY_KEYS), ENTRY_VALUE, lease)
    call(bench, "LeaseTimeToLive with 10,000 keys", "LeaseTimeToLive", ID=lease, keys=True)
    call(bench, "LeaseRevoke of 10,000 keys and 32 MiB", "LeaseRevoke", ID=lease)
    keys = numbered(b"l/", bench.keys // 20)
    with bench.measure(f"grant, list and expire {len(keys):,} leases"):
        for start in range(0, len(keys), 100):
            puts = [{"put": {"key": key.decode(), "value": "", "ttl": "5s"}} for key in keys[start:start + 100]]
            answer = bench.node.ask("POST", "/txn", {"then": puts})
            assert answer.status == 200, answer.body
        bench.grpc.call("LeaseLeases")
        wait_for(lambda: bench.node.get(keys[-1]) is None, "the expiry")
