"""The requests of etcd_ranges.sh, against a model.  The arguments are the nodes' addresses."""
import base64
import http.client
import json
import random
import sys

rng = random.Random(1)
nodes = [http.client.HTTPConnection(address, timeout=120) for address in sys.argv[1:]]
model = {}


def b64(data):
    return base64.b64encode(data).decode()


def post(node, path, **request):
    node.request("POST", "/v3/kv/" + path, json.dumps(request))
    response = node.getresponse()
    answer = json.load(response)
    assert response.status == 200, (node.port, path, request, answer)
    return answer


def random_key(lengths):
    """Its bytes are those at which the predecessor of a bound is hard to find."""
    key = bytes(rng.choices(b"\x01a\xff") + rng.choices(b"\0\x01\n\xfe\xff", k=rng.randrange(3)))
    key = key.ljust(rng.choice(lengths), rng.choice([b"\0", b"\xff"]))
    return key[:-1] + bytes(rng.choices(b"\0\x01\xff")) if len(key) > 3 else key


def random_range():
    lengths = [0, 0, 0, 500, 501, 502, 510, 511, 1024, 4095, 4096, 4097]
    first, end = sorted(random_key(lengths) for _ in range(2))
    return rng.choice([(first, end)] * 5 + [(b"\0", end), (first, b"\0"), (end, first)])


def keys_in(content, first, end):
    return sorted(key for key in content if first <= key and (end == b"\0" or key < end))


def bounds(first, end):
    return {"key": b64(first), "range_end": b64(end)}


def pairs(kvs):
    return [(base64.b64decode(kv["key"]), base64.b64decode(kv["value"])) for kv in kvs]


def write(count):
    puts = {random_key([0, 0, 510, 511, 4095, 4096]): b"\0" + rng.randbytes(4) for _ in range(count)}
    model.update(puts)
    answer = post(nodes[0], "txn", success=[
        {"request_put": {"key": b64(key), "value": b64(value)}} for key, value in puts.items()])
    return int(answer["header"]["revision"])


def check_read(node, content, revision):
    first, end = random_range()
    keys, limit = keys_in(content, first, end), rng.choice([0, 1, 7])
    answer = post(node, "range", **bounds(first, end), limit=limit, revision=revision)
    wanted = [(key, content[key]) for key in keys[:limit or None]]
    assert pairs(answer.get("kvs", [])) == wanted, (node.port, first, end, revision)
    assert int(answer.get("count", 0)) == len(keys), (node.port, first, end, revision)


def check_delete(node):
    first, end = random_range()
    wanted = [(key, model.pop(key)) for key in keys_in(model, first, end)]
    answer = post(node, "txn", compare=[{**bounds(first, end), "target": "VERSION", "version": 0}],
                  failure=[{"request_delete_range": {**bounds(first, end), "prev_kv": True}}])
    assert answer.get("succeeded", False) == (not wanted), (node.port, first, end)
    if wanted:
        assert pairs(answer["responses"][0]["response_delete_range"]["prev_kvs"]) == wanted


def check_watch(node, start, wanted):
    watcher = http.client.HTTPConnection(node.host, node.port, timeout=120)
    request = {**bounds(b"\x01\0", b"\xff" * 4097), "start_revision": start}
    watcher.request("POST", "/v3/watch", json.dumps({"create_request": request}))
    wanted = {key: wanted[key] for key in keys_in(wanted, b"\x01\0", b"\0")}
    response, seen = watcher.getresponse(), {}
    while len(seen) < len(wanted):
        result = json.loads(response.readline())["result"]
        assert not result.get("canceled"), result
        seen.update(pairs(event["kv"] for event in result.get("events", [])))
    watcher.close()
    assert seen == wanted, node.port


def numbered(number):
    return b"n/%04d" % number


def put_numbered(numbers):
    model.update((numbered(number), b"v") for number in numbers)
    return [{"request_put": {"key": b64(numbered(number)), "value": b64(b"v")}}
            for number in numbers]


def delete_between(first, end):
    for key in keys_in(model, first, end):
        del model[key]
    return {"request_delete_range": bounds(first, end)}


def check_counts_in_txn(node, old, old_revision):
    """Counts one range before and after the transaction's writes, and in the past."""
    first, end = numbered(rng.randrange(400)), numbered(rng.randrange(1100, 1500))
    at = rng.randrange(1400)
    count = {**bounds(first, end), **rng.choice([{"count_only": True}, {"limit": 2}])}
    before = dict(model)
    answer = post(node, "txn", success=[
        {"request_range": count},
        delete_between(numbered(at), numbered(at + 30)), *put_numbered(range(at + 30, at + 50)),
        {"request_range": count}, {"request_range": {**count, "revision": old_revision}}])
    counts = [int(r["response_range"]["count"]) for r in answer["responses"] if "response_range" in r]
    assert counts == [len(keys_in(content, first, end)) for content in (before, model, old)], node.port


def check_counts_of_many_keys():
    for first in range(12):
        answer = post(nodes[0], "txn", success=put_numbered(range(first, 1500, 15)))
    old = dict(model)
    for node in nodes * 3:
        check_counts_in_txn(node, old, answer["header"]["revision"])
    post(nodes[0], "txn", success=[delete_between(b"n/", b"n0")])


check_counts_of_many_keys()
first_revision = write(120)
for node in nodes:
    check_watch(node, first_revision, model)
for node in nodes * 4:
    old_revision, old = write(120), dict(model)
    check_delete(node)
    write(20)
    for reader in nodes:
        for _ in range(5):
            check_read(reader, model, 0)
            check_read(reader, old, old_revision)
write(120)
# An import sends a large value in another way than a small one.
post(nodes[0], "put", key=b64(b"large\0"), value=b64(rng.randbytes(50000)))
