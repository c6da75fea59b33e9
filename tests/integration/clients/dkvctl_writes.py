"""The retries of dkvctl, and what its import and export refuse or warn of."""
import base64
import http.server
import json
import threading

import dkvctl
from nodes import Cluster, Tap, equal, tests_of, wait_for
from text_values import document
from users_lib import UsersCluster

SMALL_STORAGE = '[storage "lmdb"]\nmap_size = 4MiB\ncommit_interval = 10ms\n'


class Faults(http.server.BaseHTTPRequestHandler):
    """A proxy that refuses a request with a key, then loses its answer, and then passes it on."""

    def do_POST(self):
        body, key = self.rfile.read(int(self.headers.get("Content-Length", 0))), self.headers["Idempotency-Key"]
        self.server.keys += [key] if key else []
        attempt = self.server.keys.count(key)
        if attempt == 1:
            self.answer(self.server.status, json.dumps({"code": self.server.code, "outcome": "none"}).encode())
            return
        answer = self.server.node.ask_settled(self.command, self.path, body, self.headers)
        if attempt != 2:
            self.answer(answer.status, answer.body, answer.headers.items())

    do_GET = do_PUT = do_DELETE = do_POST

    def answer(self, status, body, headers=()):
        self.send_response_only(status)
        for name, value in headers:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


def test_every_retry_has_the_same_key():
    commands = [("put a 1", ""), ("del a", ""), ("import -", "key,value\nb,1\n"), ("del --prefix b", ""),
                ("txn -", '{"then":[{"put":{"key":"c","value":""}}]}'), ("lease grant 1h", ""), ("lock d -- true", ""),
                ("add e", "")]
    with Cluster(1) as cluster, http.server.HTTPServer(("127.0.0.1", 0), Faults) as proxy:
        proxy.node, proxy.url = cluster.leader(), f"http://127.0.0.1:{proxy.server_port}"
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        for proxy.status, proxy.code in (429, "overloaded"), (429, "too_many_deadlines"), (503, "no_leader"):
            for command, stdin in commands:
                proxy.keys = []
                assert "warning" not in dkvctl.run([proxy], *command.split(), stdin=stdin).stderr
                equal(proxy.keys, [proxy.keys[0]] * 3)
        proxy.shutdown()


class LosesDeletes(Faults):
    def answer(self, status: int, *rest: object) -> None:
        if status != 204:
            super().answer(status, *rest)


def test_a_user_revokes_a_lease_that_it_may_not_read_although_the_answer_is_lost() -> None:
    with UsersCluster(1) as cluster, http.server.HTTPServer(("127.0.0.1", 0), LosesDeletes) as proxy:
        proxy.node, proxy.url, proxy.keys = cluster.leader(), f"http://127.0.0.1:{proxy.server_port}", []
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        api = cluster.gateway()
        api.add_user("app", ("READWRITE", b"app"))
        api.enable().must("lease/grant", ID=1, TTL=3600)
        for code in 0, 3:
            dkvctl.run([proxy], "lease", "revoke", f"{1:016x}", token=api.login("app").token, code=code)
        proxy.shutdown()


def test_at_max_deadlines_a_put_keeps_its_key_and_revocations_and_imports_pass():
    with Cluster(1, conf="[cluster]\nmax_deadlines = 1\n") as cluster:
        lease = cluster.leader().ask_settled("POST", "/leases", {"ttl": "1h"}).json()["id"]
        assert "max_deadlines" in dkvctl.run(cluster.nodes, "--timeout", "5s", "put", "a", "1", code=9).stderr
        assert "warning" not in dkvctl.run(cluster.nodes, "lease", "revoke", lease).stderr
        errors = dkvctl.run(cluster.nodes, "--timeout", "5s", "import", "-", stdin=table(range(300))).stderr
        assert "no idempotency keys" in errors and "Imported 300 keys" in errors, errors


def test_a_full_storage_takes_a_delete_with_a_key():
    with Cluster(1, "lmdb", SMALL_STORAGE) as cluster:
        node, numbers = cluster.leader(), iter(range(10000))
        wait_for(lambda: node.ask("PUT", f"/kv/{next(numbers)}", "v" * 500000).status == 507)
        dkvctl.run([node], "del", "0")


def table(keys, size=1):
    return "key,value\n" + "".join(f"{key},{'v' * size}\n" for key in keys)


def refuses(node, stdin, code, text, token=None):
    before = node.ask_settled("GET", "/kv/?count=1").json()["count"]
    errors = dkvctl.run([node], "import", "-", stdin=stdin, code=code, token=token).stderr
    assert text in errors and "Nothing was written" in errors and "else[" not in errors, errors
    equal(node.ask_settled("GET", "/kv/?count=1").json()["count"], before)


def test_an_import_checks_the_right_to_each_key():
    with Cluster(1, tokens=True) as cluster:
        node = cluster.leader()
        token = dkvctl.run([node], "token", "create", "app", "allow write a/", token=cluster.token).stdout.strip()
        keys = [f"a/{i}" for i in range(1000)]
        for at in 0, 127, 128, 1000:
            refuses(node, table(keys[:at] + ["b"] + keys[at:] + ["c"]), 8, f"line {at + 2}: ", token)
        assert "Imported 1000 keys" in dkvctl.run([node], "import", "-", stdin=table(keys), token=token).stderr
        assert "tokens are not exported" in dkvctl.run([node], "export", token=cluster.token).stderr


class LargeSegments(Cluster):
    def configuration(self, node):
        return super().configuration(node).replace("segment_size = 8MiB", "segment_size = 16MiB")


def test_an_import_checks_a_value_that_only_a_transaction_can_write():
    record = {"key_b64": base64.b64encode(b"\n").decode(), "value": "\n" + "v" * 6400000}
    with LargeSegments(1, conf="[cluster]\nvalue_max = 6500000B\n") as cluster:
        refuses(cluster.leader(), '{"key":"a","value":""}\n' + json.dumps(record), 9, "line 2: ")


def test_the_published_limits_refuse_before_any_write() -> None:
    with Cluster(1, conf="[cluster]\nkey_max = 500B\nvalue_max = 1KiB\nmax_txn_ops = 200\n") as cluster:
        node, many = cluster.leader(), table(range(300))
        equal(node.ask_settled("GET", "/node").json()["limits"], dict(
            key_bytes=500, value_bytes=1024, txn_operations=200, txn_bytes=514 << 10, txn_syntax_bytes=512 << 10))
        for line, text in ("k" * 501 + ",v", "key_max is 500"), ("k," + "v" * 1025, "value_max is 1024"):
            for command in "import", "apply":
                errors = dkvctl.run([node], command, "--debug", "-", stdin=many + line, code=9).stderr
                assert text in errors and "line 302: " in errors and "Nothing was written" in errors, errors
                assert "-X" not in errors, errors
        # One transaction is refused by the node, which names the step only by its place.
        errors = dkvctl.run([node], "apply", "-", stdin=table("ab") + "c," + "v" * 1025, code=9).stderr
        assert 'The key is "c"' in errors and "then[" not in errors, errors
        equal(node.ask_settled("GET", "/kv/?count=1").json()["count"], 0)
        dkvctl.run([node], "import", "-", stdin=table(["k" * 500], 1024))


class HidesLimits(Faults):
    """A proxy that takes 20 KB in a body, before a node that publishes no limits."""

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if len(body) > 20000:
            self.answer(413, b"")
            return
        answer = self.server.node.ask_settled(self.command, self.path, body, self.headers)
        self.answer(answer.status, answer.body.replace(b'"limits"', b'"hidden"'), answer.headers.items())

    do_GET = do_PUT = do_POST


def test_a_refused_transaction_is_split_and_the_longest_value_goes_first() -> None:
    def stored() -> dict[str, str]:
        lines = dkvctl.run([node], "export").stdout.splitlines()
        return {item["key"]: item["value"] for item in map(json.loads, lines)}

    with Cluster(1) as cluster, http.server.HTTPServer(("127.0.0.1", 0), HidesLimits) as proxy:
        node = proxy.node = cluster.leader()
        proxy.url = f"http://127.0.0.1:{proxy.server_port}"
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        first = node.ask_settled("PUT", "/kv/p/old", "old").headers["ETag"].strip('"')
        errors = dkvctl.run([proxy], "apply", "-", stdin=table(range(129)) + "z," + "v" * 20001, code=9).stderr
        assert "HTTP 413" in errors and 'The key is "z"' in errors, errors
        equal(stored(), {"p/old": "old"})
        # The proxy refuses the first three plans as one transaction, and the node the last.
        for longest, size, count in (0, 19000, 9), (4, 19000, 9), (8, 19000, 9), (64, 2, 129):
            wanted = {f"p/{i:03}": "v" * (size if i == longest else 1) for i in range(count)}
            text = "key,value\n" + "".join(f"{key[2:]},{value}\n" for key, value in wanted.items())
            errors = dkvctl.run([proxy], "apply", "--prefix=p/", "--prune", "--replace-all", "-", stdin=text).stderr
            assert "several transactions" in errors, errors
            equal(stored(), wanted)
            errors = dkvctl.run([proxy], "revert", "--prefix", "--revision", first, "p/").stderr
            equal((stored(), "too much for one transaction" in errors), ({"p/old": "old"}, count > 128), errors)
        proxy.shutdown()


def test_an_import_checks_the_room():
    with Cluster(1, "lmdb", SMALL_STORAGE) as cluster:
        node = cluster.leader()
        refuses(node, table(range(50), 100000), 9, "the storage of n1 has space for")
        # These are 3 MiB, but each value takes a whole page.
        refuses(node, table(range(1500), 2100), 9, "the storage of n1 has space for")
        dkvctl.run([node], "import", "-", stdin=table([0] * 500, 10000))
        assert "may fill the storage" in dkvctl.run([node], "import", "-", stdin=table(range(22), 100000)).stderr
        wait_for(lambda: node.ask("GET", "/node").json()["storage_bytes"] > 2200000)
        refuses(node, table(range(100, 122), 100000), 9, "the storage of n1 has space for")
        with dkvctl.started([node], "import", "--ignore-room", "-") as process:
            errors = process.communicate(table(range(100, 122), 100000))[1]
        # Batches run in parallel, so any of them may be the one that finds the storage full.
        assert "has space for" not in errors and (process.returncode == 0 or "is used up" in errors), errors


def test_an_import_needs_room_only_for_compressed_values():
    value = document(0, 100000)
    records = "".join(json.dumps({"key": str(i), "value": value.decode()}) + "\n" for i in range(50))
    with Cluster(1, "lmdb", SMALL_STORAGE) as cluster:
        node = cluster.leader()
        assert "warning" not in dkvctl.run([node], "import", "-", stdin=records).stderr
        equal(dkvctl.run([node], "export").stdout.count(json.dumps(value.decode())), 50)


if __name__ == "__main__":
    tap = Tap()
    for test in tests_of(dict(globals())):
        tap.run(test)
    tap.finish()
