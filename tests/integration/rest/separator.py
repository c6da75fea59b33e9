"""GET /kv/?separator= against a model, with keys of a small alphabet that includes the extreme bytes."""
import base64
import random

from nodes import Cluster, Tap, equal, quote, tests_of

KEY_MAX = 4096


def b64(data):
    return base64.b64encode(data).decode()


def decode(value, name="key"):
    if isinstance(value, str):
        return value.encode()
    return value[name].encode() if name in value else base64.b64decode(value[name + "_b64"])


def write(node, keys):
    keys = sorted(keys)
    for start in range(0, len(keys), 128):
        puts = [{"put": {"key_b64": b64(key), "value": "v"}} for key in keys[start:start + 128]]
        answer = node.ask_settled("POST", "/txn", {"then": puts})
        equal(answer.status, 200)
    return answer.json()["revision"]


def model(keys, prefix, separator, after):
    """Each entry is a name, and whether it is a common prefix."""
    entries = set()
    for key in keys:
        if key.startswith(prefix):
            head, found, _ = key[len(prefix):].partition(separator)
            entries.add((prefix + head + found, bool(found)))
    return sorted(entry for entry in entries if entry[0] > after)


def list_all(node, prefix, separator, after, limit, query=""):
    entries = []
    while True:
        page = node.ask_settled("GET", f"/kv/?prefix={quote(prefix)}&separator={quote(separator)}"
                                       f"&after={quote(after)}&limit={limit}{query}").json()
        keys = [(decode(item), False) for item in page["keys" if "keys=1" in query else "items"]]
        prefixes = [(decode(item), True) for item in page["prefixes"]]
        assert keys == sorted(keys) and prefixes == sorted(prefixes)
        entries += sorted(keys + prefixes)
        if "next" not in page and "next_b64" not in page:
            return entries
        after = decode(page, "next")
        equal((len(keys + prefixes), after), (limit, entries[-1][0]))


def test_random_lists_in_the_present_and_the_past(node):
    rng = random.Random(1)

    def word(shortest, longest):
        return bytes(rng.choices(b"//.0a\x00\xff", k=rng.randint(shortest, longest)))

    old = {b"r" + word(0, 5) for _ in range(250)} | {b"r/".ljust(KEY_MAX, b"\xff"), b"r".ljust(KEY_MAX, b"/")}
    revision = write(node, old)
    equal(node.ask_settled("DELETE", "/kv/?prefix=ra").status, 200)
    new = {b"r" + word(0, 5) for _ in range(100)}
    write(node, new)
    new |= {key for key in old if not key.startswith(b"ra")}
    for _ in range(120):
        prefix, separator = b"r" + word(0, 1), rng.choice([b"/", b"/", b"//", b"a/", b"\xff", b"\x00"])
        after = rng.choice([b"", b"r" + word(0, 3)])
        keys, query = rng.choice([(new, ""), (new, "&keys=1"), (old, f"&revision={revision}")])
        equal(list_all(node, prefix, separator, after, rng.choice([3, 20, 1000]), query),
              model(keys, prefix, separator, after))


def test_more_folders_than_a_page_holds(node):
    keys = {b"f/%04d/%d" % (i, j) for i in range(1001) for j in range(2)}
    write(node, keys)
    equal(list_all(node, b"f/", b"/", b"", 1000), model(keys, b"f/", b"/", b""))
    equal(list_all(node, b"", b"/", b"", 1000)[0], (b"f/", True))


def test_bad_separators_are_refused(node):
    for query in "separator=", "separator=%f", "separator=" + "x" * 5000, "separator=/&count=1":
        problem = node.ask("GET", "/kv/?" + query).json()
        equal((problem["code"], "separator" in problem["detail"]), ("bad_query", True))


def test_escapes_count_against_a_page(node):
    for key in "escapes/1", "escapes/2":
        node.put(key, "\1" * 400_000)
    page = node.ask_settled("GET", "/kv/?prefix=escapes/").json()
    equal((len(page["items"]), page.get("next")), (1, "escapes/1"))
    page = node.ask_settled("GET", "/kv/?prefix=escapes/&after=escapes/1").json()
    equal((len(page["items"]), page.get("next")), (1, None))


def test_own_keys_stay_out_of_reach(node):
    for operation in {"put": {"key_b64": b64(b"\0x"), "value": ""}}, {"get": {"key_b64": b64(b"\0x")}}, \
            {"delete": {"key_b64": b64(b"\0x")}}:
        equal(node.ask("POST", "/txn", {"then": [operation]}).json().get("code"), "bad_key")
    equal(node.ask("POST", "/txn", {"if": [{"key_b64": b64(b"\0x"), "exists": True}]}).json().get("code"), "bad_key")
    node.put("leased", "v", "?ttl=1h")
    equal(list_all(node, b"\0", b"/", b"", 10), [])


def test_contains_finds_each_match_once_in_bounded_pages(node):
    keys = [f"find/{i:04}/{'NeedLe' if i in (0, 1, 2, 2559) else 'hay'}/{'x' * 480}" for i in range(2560)]
    for at in range(0, len(keys), 128):
        puts = [{"put": {"key": key, "value": "v"}} for key in keys[at:at + 128]]
        equal(node.ask_settled("POST", "/txn", {"then": puts}).status, 200)
    for text, wanted in ("nEEdl", keys[:3] + keys[-1:]), ("%00%FF", []):
        path = "/kv/?prefix=find/&keys=1&limit=2&contains=" + text
        pages = [node.ask_settled("GET", path).json()]
        while "next" in pages[-1]:
            pages.append(node.ask_settled("GET", f"{path}&after={pages[-1]['next']}").json())
        equal([key for page in pages for key in page["keys"]], wanted)
        assert len(pages) > 1 and all(len(page["keys"]) <= 2 for page in pages)
    equal(node.ask_settled("GET", "/kv/?prefix=find/&contains=d/0000").json()["items"][0]["value"], "v")
    for query in "", "%", "a&separator=/", "a&count=1":
        equal(node.ask("GET", "/kv/?contains=" + query).status, 400)
    equal(node.ask("DELETE", "/kv/?prefix=find/&contains=hay").status, 400)


def main():
    tap = Tap()
    for storage in "trie", "lmdb":
        with Cluster(1, storage) as cluster:
            for test in tests_of(globals()):
                tap.run(test, cluster.nodes[0], name=f"{test.__name__} on {storage}")
    tap.finish()


main()
