"""from, to and reverse against a sorted model, on every backend, now and at old revisions.

TEST_SEEDS="$(seq 20)" tries more cases.
"""
import base64
import contextlib
import http.client
import json
import os
import random
import shutil
import tempfile
import urllib.parse
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from etcd_cluster import EtcdCluster, EtcdNode
from mixed_cluster import log_of, must, redis
from nodes import PATIENCE_S, WORK, Tap, equal, quote, wait_for

Content = dict[bytes, str]
Entry = tuple[bytes, str | None]  # A common prefix has no value.

KEY_MAX = 4096
# The history's window is so small that old revisions come from its files.
SMALL_WINDOW = "[history]\nmax_size = 64KiB\n"
# This decorator has the slots of ABI 1.6 only.
OLDER_PLUGIN = '[storage "limited"]\nwraps = trie\n'


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def decode(value: Any, name: str = "key") -> bytes:
    if isinstance(value, str):
        return value.encode()
    return value[name].encode() if name in value else base64.b64decode(value[name + "_b64"])


def random_key(rng: random.Random) -> bytes:
    """Keys are prefixes of each other and have the extreme bytes. Some end near a segment of lmdb's long keys."""
    stem = b""
    if rng.random() < 0.15:
        stem = rng.choice([b"l", b"\xff"]) * rng.choice([499, 507, 1001, KEY_MAX - 4])
    return (stem or rng.choice([b"a", b"b", b"\xff"])) + bytes(rng.choices(b"//0a\x00\xff", k=rng.randint(0, 4)))


def change(node: EtcdNode, rng: random.Random, content: Content, rounds: int) -> tuple[int, Content]:
    """Returns the last revision, and the content then."""
    content = dict(content)
    for _ in range(rounds):
        keys, operations = {random_key(rng) for _ in range(40)}, []
        for key in sorted(keys | set(rng.sample(sorted(content), min(len(content), 10)))):
            if key in content and rng.random() < 0.5:
                del content[key]
                operations.append({"delete": {"key_b64": b64(key)}})
            else:
                content[key] = rng.randbytes(rng.choice([2, 40])).hex()
                operations.append({"put": {"key_b64": b64(key), "value": content[key]}})
        revision = must(node, "POST", "/txn", {"then": operations}).json()["revision"]
    return revision, content


@dataclass
class Query:
    prefix: bytes
    low: bytes
    high: bytes
    reverse: bool
    separator: bytes
    after: bytes

    def bounds(self) -> str:
        return f"prefix={quote(self.prefix)}&from={quote(self.low)}&to={quote(self.high)}"

    def keys_of(self, content: Content) -> list[bytes]:
        return sorted((key for key in content if key.startswith(self.prefix) and key >= self.low
                       and (not self.high or key < self.high)), reverse=self.reverse)

    def group_of(self, key: bytes) -> bytes | None:
        if not self.separator or not key.startswith(self.prefix):
            return None
        head, found, _ = key[len(self.prefix):].partition(self.separator)
        return self.prefix + head + found if found else None

    def entries_of(self, content: Content) -> list[Entry]:
        entries = dict((group, None) if (group := self.group_of(key)) else (key, content[key])
                       for key in self.keys_of(content))
        after = self.group_of(self.after) or self.after
        return [(name, value) for name, value in entries.items()
                if not after or (name < after if self.reverse else name > after)]


def random_query(rng: random.Random, content: Content) -> Query:
    def bound(share: float) -> bytes:
        key = rng.choice([random_key(rng), rng.choice(sorted(content)), rng.choice(sorted(content)), b"\0"])
        # Several of the longest keys would not fit into a request.
        return key if rng.random() < share and len(key) < KEY_MAX / 2 else b""

    low, high = bound(0.6), bound(0.6)
    if high and low > high:
        low, high = high, low
    after = rng.choice(sorted(content)) if rng.random() < 0.2 else bound(0.2)
    prefix = os.path.commonprefix([key for key in (low, high) if key] or [bound(0.5)])[:rng.choice([0, 1, 1, 2, 505])]
    return Query(prefix, low, high, rng.random() < 0.7, rng.choice([b"", b"", b"/", b"\xff"]), after)


def list_pages(node: EtcdNode, query: Query, limit: int, revision: str, keys_only: bool) -> list[Entry]:
    """The first three pages."""
    path = f"/kv/?{query.bounds()}&reverse={query.reverse:d}&limit={limit}&keys={keys_only:d}{revision}"
    path += "&separator=" + quote(query.separator) if query.separator else ""
    entries: list[Entry] = []
    after = query.after
    for _ in range(3):
        page = must(node, "GET", f"{path}&after={quote(after)}").json()
        items = [(decode(item), "" if keys_only else item["value"]) for item in page["keys" if keys_only else "items"]]
        groups = [(decode(item), None) for item in page.get("prefixes", [])]
        for part in items, groups:
            equal(part, sorted(part, reverse=query.reverse))
        entries += sorted(items + groups, reverse=query.reverse)
        if "next" not in page and "next_b64" not in page:
            break
        after = decode(page, "next")
        equal((len(items + groups), after), (limit, entries[-1][0]))
    return entries


def check_rest(node: EtcdNode, rng: random.Random, content: Content, revision: int) -> None:
    query, limit, keys_only = random_query(rng, content), rng.choice([1, 3, 20, 1000]), rng.random() < 0.3
    moment = f"&revision={revision}" if revision else ""
    wanted = [(name, "" if value and keys_only else value) for name, value in query.entries_of(content)]
    equal(list_pages(node, query, limit, moment, keys_only), wanted[:3 * limit], f"{query} {limit} {moment}")
    count = must(node, "GET", f"/kv/?count=1&{query.bounds()}{moment}").json()["count"]
    equal(count, len(query.keys_of(content)), f"{query} {moment}")


def check_delete(node: EtcdNode, rng: random.Random, content: Content, is_in_txn: bool) -> None:
    """It puts the keys back afterwards."""
    query = random_query(rng, content)
    fields = {name: key for name, key in (("prefix", query.prefix), ("from", query.low), ("to", query.high))
              if key or name == "prefix"}
    gone = query.keys_of(content)
    if is_in_txn:
        keys = {name + "_b64": b64(key) for name, key in fields.items()}
        steps = [{"get": keys}, {"delete": keys | {"all": not query.prefix}}]
        shown, answer = must(node, "POST", "/txn", {"then": steps}).json()["results"]
        equal([decode(item) for item in shown["items"]], sorted(gone), str(query))
    else:
        text = "&".join(f"{name}={quote(key)}" for name, key in fields.items())
        answer = must(node, "DELETE", f"/kv/?{text}{'' if query.prefix else '&all=yes'}").json()
    left = [decode(key) for key in must(node, "GET", "/kv/?keys=1").json()["keys"]]
    equal((answer["deleted"], left), (len(gone), sorted(set(content) - set(gone))), str(query))
    for at in range(0, len(gone), 100):
        puts = [{"put": {"key_b64": b64(key), "value": content[key]}} for key in gone[at:at + 100]]
        must(node, "POST", "/txn", {"then": puts})


def etcd_range(node: EtcdNode, request: dict[str, Any]) -> Any:
    with contextlib.closing(http.client.HTTPConnection(node.etcd, timeout=PATIENCE_S)) as connection:
        connection.request("POST", "/v3/kv/range", json.dumps(request))
        response = connection.getresponse()
        body = response.read()
    equal(response.status, 200, body.decode())
    return json.loads(body)


def check_etcd(node: EtcdNode, rng: random.Random, content: Content, revision: int) -> None:
    query, limit = random_query(rng, content), rng.choice([0, 1, 20])
    query.prefix, query.reverse = b"", True
    if query.high == b"\0":
        query.high = b""
    request = {"key": b64(query.low or b"\0"), "range_end": b64(query.high or b"\0"), "limit": limit,
               "revision": revision, "sort_order": "DESCEND"}
    answer, keys = etcd_range(node, request), query.keys_of(content)
    equal([(base64.b64decode(kv["key"]), base64.b64decode(kv["value"]).decode()) for kv in answer.get("kvs", [])],
          [(key, content[key]) for key in keys[:limit or None]], str(query))
    equal((int(answer.get("count", 0)), answer.get("more", False)), (len(keys), 0 < limit < len(keys)))


def fill(node: EtcdNode, rng: random.Random) -> list[tuple[int, Content]]:
    """Contents at revisions in the history's files, in its window, and now, which is revision 0."""
    states = [change(node, rng, {}, 8)]
    states.append(change(node, rng, states[-1][1], 12))
    # A stop moves the keys out of the backend's write buffer.
    node.stop()
    node.cluster.start()
    for rounds in 3, 1, 1:
        states.append(change(node, rng, states[-1][1], rounds))
    return states + [(0, states[-1][1])]


@contextlib.contextmanager
def node_with(storage: str, conf: str = "", *redis_options: str) -> Iterator[EtcdNode]:
    with contextlib.ExitStack() as stack:
        if storage == "redis":
            socket = tempfile.mkdtemp(dir=WORK) + "/redis"
            stack.enter_context(redis(socket, *redis_options))
            conf += f'[storage "redis"]\nserver = {socket}\n'
        if storage == "cache":
            conf += '[storage "cache"]\nwraps = lmdb\n'
        yield stack.enter_context(EtcdCluster(1, storage, conf)).nodes[0]


def test_ranges_match_the_model(storage: str, seed: int) -> None:
    rng = random.Random(f"{storage} {seed}")
    with node_with(storage, SMALL_WINDOW) as node:
        for revision, content in fill(node, rng):
            for _ in range(15):
                check_rest(node, rng, content, revision)
            for _ in range(3):
                check_etcd(node, rng, content, revision)
        for turn in range(8):
            check_delete(node, rng, content, turn % 2 == 1)


def test_a_long_reverse_range_shows_one_revision() -> None:
    """More keys have changed since than one piece of a range holds."""
    def write(operations: list[dict[str, Any]]) -> int:
        return must(node, "POST", "/txn", {"then": operations}).json()["revision"]

    keys = [f"k{i:05}" for i in range(6000)]
    for conf in "", SMALL_WINDOW:
        with node_with("lmdb", conf + "[cluster]\nmax_txn_ops = 500\n") as node:
            for i in 0, 2, 4, 6, 8:
                revision = write([{"put": {"key": key, "value": key}} for key in keys[i::12]])
            old = sorted((key for i in (0, 2, 4, 6, 8) for key in keys[i::12]), reverse=True)
            for i in 0, 1, 2, 3, 5, 7:
                write([{"put": {"key": key, "value": "new"}} for key in keys[i::12]])
            write([{"delete": {"key": key}} for key in keys[4::12]])
            answer = etcd_range(node, {"key": b64(b"k"), "range_end": b64(b"l"), "revision": revision,
                                       "sort_order": "DESCEND"})
            equal([(kv["key"], kv["value"]) for kv in answer["kvs"]], [(b64(key.encode()),) * 2 for key in old])


def test_only_reverse_is_missing_without_the_slot(storage: str, conf: str, *redis_options: str) -> None:
    rng = random.Random(1)
    with node_with(storage, conf, *redis_options) as node:
        states = fill(node, rng)
        for query in "", "&keys=1", f"&revision={states[0][0]}":
            problem = node.ask_settled("GET", "/kv/?reverse=1" + query).json()
            equal((problem["status"], problem["code"], "reverse" in problem["detail"]), (501, "not_supported", True))
        for revision, content in states:
            check_etcd(node, rng, content, revision)
        equal(must(node, "GET", "/kv/?count=1&from=b").json()["count"], sum(key >= b"b" for key in states[-1][1]))
        assert node.is_ready()


def test_bad_bounds_are_named_and_change_nothing() -> None:
    with node_with("trie") as node:
        node.put("a", "kept")
        for query, name in (("from=b&to=a", "from"), ("from=b&to=a&reverse=1", "from"), ("from=%f", "from"),
                            ("to=" + "x" * 5000, "to"), ("reverse=yes", "reverse"), ("count=1&from=b&to=a", "from"),
                            ("count=1&to=%", "to"), ("count=1&reverse=1", "reverse")):
            problem = node.ask_settled("GET", "/kv/?" + query).json()
            equal((problem["code"], name in problem["detail"]), ("bad_query", True), query)
        for bound in "from", "to":
            for method, more in ("GET", ""), ("GET", "&count=1"), ("DELETE", ""):
                detail = node.ask(method, f"/kv/?prefix=a&{bound}=0{more}").json()["detail"]
                assert detail.startswith(bound + ":") and detail.endswith('"a0"'), detail
            for kind in "get", "delete":
                problem = node.ask("POST", "/txn", json.dumps({"then": [{kind: {"prefix": "a", bound: "0"}}]})).json()
                equal((problem["place"], problem["detail"][-4:]), (f"then[0].{kind}.{bound}", '"a0"'))
        # These are what an unset variable leaves.
        for fields, name in (({"prefix": "a", "to": ""}, "to"), ({"prefix": "a", "from": "", "to": "ab"}, "from"),
                             ({"prefix": "", "to": "b"}, "prefix"), ({"from": "a"}, "prefix")):
            for answer in (node.ask("DELETE", "/kv/?" + urllib.parse.urlencode(fields)),
                           node.ask("POST", "/txn", json.dumps({"then": [{"delete": fields}]}))):
                equal((answer.status, name in answer.json()["detail"].split(" is empty")[0]), (400, True), str(fields))
        equal(node.ask("DELETE", "/kv/?prefix=a&reverse=1").json()["code"], "bad_query")
        equal(node.get("a"), b"kept")


def test_permissions_and_the_access_log_see_the_narrowed_range() -> None:
    rules = ["allow list shop/", "allow read shop/", "deny read shop/m", "deny list shop/x"]
    with EtcdCluster(1, "trie", "[log]\nrequests = yes\n", tokens=True) as cluster:
        node = cluster.nodes[0]
        token = must(node, "PUT", "/access/tokens/shop", {"rules": rules}).json()["token"]
        for query, status in (("prefix=shop/", 403), ("prefix=shop/&to=shop/m", 200), ("prefix=shop/&to=shop/m0", 403),
                              ("prefix=shop/&from=shop/n&to=shop/x&reverse=1", 200), ("from=shop/a&to=shop/b", 200),
                              ("prefix=shop/&from=shop/m5&to=shop/n", 403), ("prefix=shop/&from=shop/y", 200),
                              ("from=shop/y", 403), ("to=shop/b", 403), ("prefix=shop/&to=shop/x&keys=1", 200),
                              ("prefix=shop/&to=shop/x&count=1", 200), ("prefix=shop/&from=shop/n&count=1", 403),
                              ("prefix=shop/&from=t", 400), ("prefix=other/&from=shop/a&to=shop/b", 400)):
            equal(node.ask_settled("GET", "/kv/?" + query, token=token).status, status, query)
        wait_for(lambda: "read.from=shop/y read.to=shop0" in log_of(node), "the range's line")
        rules = ["allow list log/", "allow write log/", "deny write log/m"]
        token = must(node, "PUT", "/access/tokens/log", {"rules": rules}).json()["token"]
        for end, status in ("log/m", 200), ("log/n", 403):
            equal(node.ask_settled("DELETE", "/kv/?prefix=log/&to=" + end, token=token).status, status, end)
        wait_for(lambda: "write.from=log/ write.to=log/m" in log_of(node), "the delete's line")


def main() -> None:
    tap = Tap()
    missing = {storage for storage in ("rocksdb", "redis")
               if not os.path.exists(f"{os.environ['DKV_PLUGIN_PATH']}/{storage}.so")}
    missing |= set() if shutil.which("redis-server") else {"redis"}
    for storage in "memory", "trie", "lmdb", "rocksdb", "redis", "cache":
        for seed in os.environ.get("TEST_SEEDS", "1").split():
            name = f"ranges match the model on {storage} with seed {seed}"
            if storage in missing:
                tap.skip(name, "the backend is missing")
            else:
                tap.run(test_ranges_match_the_model, storage, int(seed), name=name)
    tap.run(test_a_long_reverse_range_shows_one_revision)
    tap.run(test_only_reverse_is_missing_without_the_slot, "limited", OLDER_PLUGIN)
    if "redis" not in missing:
        tap.run(test_only_reverse_is_missing_without_the_slot, "redis", "", "--rename-command", "ZREVRANGEBYLEX", "",
                name="only reverse is missing if Redis denies its command")
    tap.run(test_bad_bounds_are_named_and_change_nothing)
    tap.run(test_permissions_and_the_access_log_see_the_narrowed_range)
    tap.finish()


main()
