"""Appends on real nodes: their order on every backend, after imports and restores, their rights, and their clients."""
# needs: module:h11 plugin:lmdb
import contextlib
import json
import os
import shutil
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

import dkvctl
from buckets import Archive, expect, flush, new_directory
from mixed_cluster import back_up_and_restore, log_of, must, once, redis
from nodes import PATIENCE_S, SRCDIR, WORK, Answer, Cluster, Node, Tap, equal, quote, tests_of, wait_for

sys.path.insert(0, SRCDIR + "/contrib/python")
import dkv  # noqa: E402
from dkv._txn import result_of  # noqa: E402

AHEAD = "log/z-0000000000900000-0003"


def append(node: Node, value: str = "x", prefix: str = "log/", query: str = "") -> str:
    return must(node, "POST", f"/kv/{quote(prefix)}?append=1{query}", value, headers=once()).json()["key"]


def items_of(node: Node, after: str = "") -> list[tuple[str, str]]:
    page = must(node, "GET", "/kv/?prefix=log/&after=" + after).json()
    return [(item["key"], item["value"]) for item in page["items"]]


def refusal(answer: Answer) -> tuple[int, str]:
    return answer.status, answer.json()["code"]


def check_order(storage: str) -> None:
    with contextlib.ExitStack() as stack:
        conf = '[storage "cache"]\nwraps = lmdb\n' if storage == "cache" else ""
        if storage == "redis":
            socket = tempfile.mkdtemp(dir=WORK) + "/redis"
            stack.enter_context(redis(socket))
            conf = f'[storage "redis"]\nserver = {socket}\n'
        node, = stack.enter_context(Cluster(1, storage, conf)).nodes
        with ThreadPoolExecutor(8) as pool:
            writes, seen = [pool.submit(append, node, str(number)) for number in range(80)], [("", "")]
            wait_for(lambda: seen.extend(items_of(node, seen[-1][0])) or len(seen) > len(writes))
        equal(seen[1:], sorted((write.result(), str(number)) for number, write in enumerate(writes)))

        must(node, "POST", "/txn", {"then": [{"put": {"key": f"log/z-{number * 7000:016}-0000", "value": "imported"}}
                                             for number in range(1, 101)]})
        values = ["first", "long " * 1000, "last"]
        body = {"then": [{"append": {"prefix": "log/", "value": value}} for value in values]}
        keys = [result["key"] for result in must(node, "POST", "/txn", body, headers=once()).json()["results"]]
        equal(items_of(node)[-3:], list(zip(keys, values)))
        equal(must(node, "DELETE", "/kv/?prefix=log/&to=" + keys[-1]).json()["deleted"], 182)
        must(node, "DELETE", "/kv/?prefix=log/")
        node.stop()
        node.cluster.start()
        assert append(node) > keys[-1]


def test_a_retry_gets_the_same_key_at_each_node_after_a_compaction() -> None:
    body = {"then": [{"add": {"key": "n", "by": 1}}, {"delete": {"prefix": "log/", "to": "log/a"}},
                     {"append": {"prefix": "log/", "value": "x", "ttl": "1h"}}]}
    with Cluster(3) as cluster:
        for has_imported in False, True:
            follower = cluster.follower()
            if has_imported:
                follower.put(AHEAD, "imported")
            requests = [("POST", "/kv/log/?append=1&ttl=1h", "x", once()), ("POST", "/txn", body, once())]
            alone, together = (follower.ask_settled(*request) for request in requests)
            key, written = alone.json()["key"], items_of(follower)
            equal([name for name, _ in written[-2:]], [key, together.json()["results"][2]["key"]])
            equal((alone.status, alone.headers["Location"]), (201, "/kv/" + key))
            equal(must(follower, "GET", alone.headers["Location"]).headers["ETag"], alone.headers["ETag"])
            must(follower, "POST", f"/compact?revision={together.json()['revision']}")
            for node in cluster.nodes:
                equal([node.ask_settled(*request).body for request in requests], [alone.body, together.body])
            equal(items_of(follower), written)
        # A get makes the node evaluate the transaction again.
        body = {"then": [{"append": {"prefix": "log/", "value": "y"}}, {"get": {"prefix": "log/"}}]}
        appended, shown = must(follower, "POST", "/txn", body, headers=once()).json()["results"]
        equal([shown["items"][-1]["key"], items_of(follower)[-1][0]], [appended["key"]] * 2)


def test_a_retry_gets_its_keys_although_the_other_results_are_compacted() -> None:
    branch = [{"append": {"prefix": "log/", "value": "x", "ttl": "1h"}}, {"delete": {"key": "a"}},
              {"delete": {"key": "b"}}, {"append": {"prefix": "other/", "value": "y"}}]
    with Cluster(1) as cluster:
        node, = cluster.nodes
        node.put(AHEAD, "imported")
        for body in {"then": branch}, {"if": [{"key": "a", "exists": True}], "then": branch[1:], "else": branch}:
            request = "POST", "/txn", body, once()
            first = node.ask_settled(*request).json()
            later = must(node, "POST", "/kv/log/?append=1", "later").json()["revision"]
            must(node, "POST", f"/compact?revision={later}")
            wait_for(lambda: node.ask_settled(*request).json()["results"] is None, "the end of that history")
            again = node.ask_settled(*request).json()
            equal((again["results"], again.get("appended")), (None, first["results"][::3]))
            keys = tuple(result["key"] for result in first["results"][::3])
            equal([result_of(answer).appended for answer in (first, again)], [keys, keys])


def test_keys_that_are_far_ahead_of_the_revision_rise_after_a_restore() -> None:
    backup = new_directory() / "backup"
    with Cluster(1) as cluster:
        node, = cluster.nodes
        node.put("log/z-5000000000000000-0000", "imported")
        keys = [append(node)]
        dkvctl.run([node], "snapshot", "save", backup)
        for _ in range(2):
            keys += [append(node), append(node)]
            dkvctl.run([node], "snapshot", "restore", backup)
        keys.append(append(node))
        equal(keys, sorted(set(keys)))


def test_keys_rise_after_an_import_a_backup_and_a_recovery_to_a_revision() -> None:
    archive, backup, extract = Archive(), new_directory() / "backup", new_directory() / "extract"
    with Cluster(1) as other:
        # A restore takes the revisions far ahead of those of a new cluster.
        back_up_and_restore(other.nodes[0])
        keys = [append(other.nodes[0], "imported")]
        exported = dkvctl.run(other.nodes, "export", "log/").stdout
    with Cluster(1, conf=archive.conf()) as cluster:
        node, = cluster.nodes
        flush(node)
        dkvctl.run([node], "import", "-", stdin=exported)
        keys.append(append(node))
        dkvctl.run([node], "snapshot", "save", backup)
        keys.append(append(node))
        revision = must(node, "GET", "/revision").json()["revision"]
        keys.append(append(node))
        flush(node)
        expect(archive.dkvd("--archive-extract", extract, "--revision", str(revision)), 0)
        for file, count in (backup, 2), (extract, 3):
            dkvctl.run([node], "snapshot", "restore", file)
            equal([key for key, _ in items_of(node)], keys[:count])
            keys.append(append(node))
        equal(keys, sorted(set(keys)))


def test_bad_input_is_named_and_changes_nothing() -> None:
    longest = "p" * (4096 - 23)
    with Cluster(1) as cluster:
        node, = cluster.nodes
        for path, code, name in (("log/?append=yes", "bad_query", "append"), ("?append=1", "bad_key", "prefix"),
                                 ("log/?append=1&ttl=0", "bad_ttl", "ttl"), ("log/?append=1&max=1", "bad_query", "max"),
                                 (longest + "p?append=1", "bad_key", "prefix")):
            problem = node.ask_settled("POST", "/kv/" + path, "x").json()
            equal((problem["code"], name in problem["detail"]), (code, True), problem)
        equal(refusal(node.ask("POST", "/kv/log/?append=1", "x", {"If-None-Match": "*"})), (400, "bad_header"))
        for fields, name in (({"value": ""}, "prefix"), ({"prefix": "", "value": ""}, "prefix"),
                             ({"prefix": "a"}, "value"), ({"prefix": "a\n", "value": ""}, "prefix"),
                             ({"prefix_b64": "AA==", "value": ""}, "prefix"),
                             ({"prefix": longest + "p", "value": "", "ttl": "1h"}, "prefix")):
            problem = node.ask_settled("POST", "/txn", {"then": [{"append": fields}]}).json()
            equal((problem["status"], problem["place"]), (400, "then[0].append." + name))
        node.put("full/z-9x", "x")
        equal(refusal(node.ask_settled("POST", "/kv/full/?append=1", "x")), (409, "prefix_exhausted"))
        equal(must(node, "GET", "/kv/?count=1").json()["count"], 1)
        for prefix in longest, "a b?%/\xe4":
            answer = must(node, "POST", f"/kv/{quote(prefix)}?append=1&ttl=1h", "x")
            equal(must(node, "GET", answer.headers["Location"]).headers["Dkv-Lease"], answer.headers["Dkv-Lease"])


def test_it_needs_write_on_each_key_that_it_could_make_and_is_logged() -> None:
    with Cluster(1, conf="[log]\nrequests = yes\n", tokens=True) as cluster:
        node, = cluster.nodes

        def token_with(name: str, *rules: str, **more: int) -> str:
            return must(node, "PUT", "/access/tokens/" + name, {"rules": rules, **more}).json()["token"]

        body = {"then": [{"append": {"prefix": "log/", "value": "x"}}]}
        for number, (status, *rules) in enumerate((
                (200, "allow write log/"), (200, "allow write log/", "deny write log/secret/"),
                (403, "allow write log/z-0"), (403, "allow write log/", "deny write log/z-5"),
                (403, "allow read log/", "allow write other/"))):
            token = token_with(f"t{number}", *rules)
            equal([node.ask_settled("POST", "/kv/log/?append=1", "x", token=token).status // 100,
                   node.ask_settled("POST", "/txn", body, token=token).status], [status // 100, status], rules)
        wait_for(lambda: log_of(node).count("write.prefix=log/") == 10, "a line for each request")
        changes = must(node, "GET", "/history/?prefix=log/").body.decode()
        assert all(key in changes for key, _ in items_of(node)) and '"t1"' in changes, changes

        slow = token_with("slow", "allow write log/", max_writes=1)
        statuses = [node.ask_settled("POST", "/txn", {"then": body["then"] * 100}, token=slow).status for _ in range(2)]
        equal(statuses[1], 429, "each append counts as a write")


def test_dkvctl_and_python_give_the_key() -> None:
    with Cluster(1) as cluster, dkv.Client(cluster.nodes[0].url, timeout=PATIENCE_S) as client:
        nodes, body = cluster.nodes, json.dumps({"then": [{"append": {"prefix": "log/", "value": "3"}}]})
        keys = [dkvctl.run(nodes, "append", "-o", "raw", "log/", "0").stdout.strip(),
                dkvctl.run(nodes, "append", "--ttl", "1h", "log/", stdin="1").stdout.strip(),
                json.loads(dkvctl.run(nodes, "append", "-o", "json", "log/", "2").stdout)["key"],
                dkvctl.run(nodes, "txn", "-o", "raw", stdin=body).stdout.split()[2],
                client.append("log/", "4", ttl=3600),
                client.txn([], [dkv.append("log/", b"5", ttl=3600)]).results[0].key]
        equal([(item.key, int(item.value), bool(item.lease)) for item in client.list("log/")],
              [(key, number, number in (1, 4, 5)) for number, key in enumerate(keys)])
        equal(client.get(client.append("\udcff", "raw")).value, b"raw")
        dkvctl.run(nodes, "append", "", "x", code=2)
        brief = client.append("log/", "x", ttl=0.1)
        wait_for(lambda: not client.get(brief), "the end of its TTL")


tap = Tap()
for backend in "memory", "trie", "lmdb", "rocksdb", "redis", "cache":
    title = f"a cursor sees each append once on {backend}"
    if os.path.exists(f"{os.environ['DKV_PLUGIN_PATH']}/{backend}.so") and (
            backend != "redis" or shutil.which("redis-server")):
        tap.run(check_order, backend, name=title)
    else:
        tap.skip(title, "the backend is missing")
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
