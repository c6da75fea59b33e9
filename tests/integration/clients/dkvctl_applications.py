"""dkvctl's counters, sessions and ranges."""
import contextlib
import http.server
import json
import random
import shlex
import subprocess
import threading
from typing import Iterator

import dkvctl
from nodes import Cluster, Node, Tap, equal, free_port, tests_of

MIN, MAX = -2**63, 2**63 - 1


def ctl(node: Node, *args: object, says: str = "", **options: object) -> str:
    result = dkvctl.run([node], *map(str, args), **options)
    assert says in result.stderr, result.stderr
    return result.stdout


def lease_of(node: Node, key: str) -> str | None:
    return node.ask_settled("GET", "/kv/" + key).headers["Dkv-Lease"]


def test_add_takes_negative_numbers_and_bounds(node: Node) -> None:
    lines = [], [9], [-3], ["+3"], [-12, "--min", -2], ["--max=-2", 0], [2], [MIN], [MAX, "--min", MIN, "--max", MAX]
    equal([int(ctl(node, "add", "n", *line)) for line in lines], [1, 10, 7, 10, -2, -2, 0, MIN, -1])
    shown = json.loads(ctl(node, "add", "-ojson", "n"))
    equal(shown, json.loads(ctl(node, "get", "-ojson", "n")))
    equal(shown["value"], "0")


def test_a_refused_add_changes_nothing(node: Node) -> None:
    node.put("five", "5")
    node.put("text", "x")
    for line in ["five", -6, "--min", 0], ["five", "--max", 5], ["five", MAX], ["text"]:
        equal(ctl(node, "add", *line, code=4), "")
    for line, says in ((["five", ""], "whole number"), (["five", 1.5], "whole number"), (["five", MAX + 1], "64-bit"),
                       (["five", "--min", "x"], "--min"), (["five", "--min", 1, "--max", -1], "--min is above"),
                       (["five", "--ttl", 5], "--ttl"), ([""], "the key is empty")):
        ctl(node, "add", *line, code=2, says=says)
    equal((node.get("five"), node.get("text")), (b"5", b"x"))


def test_a_counter_gets_the_ttl_unless_it_has_one(node: Node) -> None:
    node.put("permanent", "1")
    for key in "window", "permanent":
        ctl(node, "add", "--ttl", "1h", key)
        assert 1800_000 < json.loads(ctl(node, "add", "-ojson", "--ttl", "9h", key))["expires_in_ms"] <= 3600_000


def test_a_transaction_adds_compares_numbers_and_reads_a_range(node: Node) -> None:
    def txn(body: dict, code: int = 0) -> str:
        return ctl(node, "txn", "-oraw", stdin=json.dumps(body), code=code)

    node.put("t/a", "10")
    node.put("t/b", "x")
    take = {"add": {"key": "t/a", "by": -4, "min": 0}}
    rows = txn({"if": [{"key": "t/a", "is": ">", "value": 9}], "then": [take, {"get": {"from": "t/a", "to": "t/b"}}]})
    equal([row.split()[-1] for row in rows.splitlines()], ["6", "6"], rows)
    txn({"then": [take, take]}, 4)
    txn({"if": [{"key": "t/b", "value": 1}], "else": [take]}, 4)
    equal(node.get("t/a"), b"6")


def test_a_session_is_touched_and_keeps_its_lease(node: Node) -> None:
    revision = ctl(node, "put", "-oraw", "--ttl", "1h", "session", 1)
    lease = lease_of(node, "session")
    equal((ctl(node, "touch", "session"), ctl(node, "touch", "-ojson", "session").count("session")), ("", 1))
    equal(json.loads(ctl(node, "get", "-ojson", "session"))["revision"], int(revision))
    ctl(node, "put", "--lease", "keep", "session", 2)
    equal((node.get("session"), lease_of(node, "session")), (b"2", lease))
    for line in ["touch", "absent"], ["put", "--lease", "keep", "absent", 1]:
        ctl(node, *line, code=3, says='there is no key "absent"')
    equal(node.get("absent"), None)
    node.put("unleased", "")
    node.ask_settled("POST", "/lock/held?ttl=1h")
    for key in "unleased", "held":
        ctl(node, "touch", key, code=4)
    ctl(node, "touch", "--ttl", "1h", "held", code=4)
    assert "expires_in_ms" not in json.loads(ctl(node, "get", "-ojson", "unleased"))
    ctl(node, "touch", "--ttl", "1h", "unleased")
    assert 1800_000 < json.loads(ctl(node, "get", "-ojson", "unleased"))["expires_in_ms"] <= 3600_000


def test_ranges_match_a_sorted_list(node: Node) -> None:
    """There are more keys and groups than a page takes."""
    rng = random.Random(1)
    keys = sorted(f"r/{number:04}{suffix}" for number in range(1200) for suffix in rng.choice([[""], ["", "/a", "/b"]]))
    ctl(node, "import", "-", stdin="key,value\n" + "".join(f"{key},1\n" for key in keys))
    past = node.ask_settled("GET", "/revision").json()["revision"]
    ctl(node, "del", "--prefix", "r/05")
    for low, high in [("", ""), ("r/0007", "r/0007"), ("r/", "r/z")] + [sorted(rng.sample(keys, 2)) for _ in range(3)]:
        bounds, old = ["--from", low, "--to", high, "r/"], [key for key in keys if low <= key < (high or "z")]
        present = [key for key in old if not key.startswith("r/05")]
        equal(int(ctl(node, "count", *bounds)), len(present))
        for flags, wanted in (([], present), (["--revision", past], old),
                              (["--separator", "/"], sorted({key[:len("r/0000/")] for key in present}))):
            equal(ctl(node, "list", *flags, *bounds).split(), wanted)
            equal(ctl(node, "list", "--reverse", *flags, *bounds).split(), wanted[::-1])
        last = json.loads(ctl(node, "list", "--reverse", "--limit", 3, "--values", "-ojson", *bounds))
        equal([item["key"] for item in last], present[:-4:-1])
    for command in "list", "count", "del":
        ctl(node, command, "--from", "b", "--to", "a", code=2, says="--from is above --to")
        for bound in "--from", "--to":
            ctl(node, command, bound, "0007", "r/", code=2, says='such as "r/0007"')


def test_a_range_is_deleted_after_a_question_and_its_undo_leaves_other_keys(node: Node) -> None:
    for number in range(6):
        node.put(f"log/{number}", "x")
    ctl(node, "del", "--to", "", "log/", code=2, says="--to is empty")
    ctl(node, "del", "--to", "log/3", "", code=2, says="add --all")
    unconfirmed = [word for word in dkvctl.command([node], "del", "--to", "log/3", "log/") if word != "--yes"]
    question = subprocess.run(unconfirmed, input="", capture_output=True, text=True).stderr
    assert '3 keys with the prefix "log/" below "log/3"' in question, question
    for words in ["--to", "log/3", "log/"], ["--from", "log/0", "--to", "log/3"]:
        undo = dkvctl.run([node], "del", *words).stderr.split("To undo: ")[1].splitlines()[0]
        equal(ctl(node, "list", "log/").split()[:3], ["log/3", "log/4", "log/5"])
        node.put("log/9", words[0])
        ctl(node, *shlex.split(undo)[1:])
        equal((ctl(node, "count", "log/"), node.get("log/9")), ("7\n", words[0].encode()))


class LosesFirstAnswer(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        answer = self.server.node.ask_settled("POST", self.path, b"", self.headers)
        if answer.headers["Dkv-Replayed"]:
            self.send_response_only(answer.status)
            self.send_header("ETag", answer.headers["ETag"])
            self.end_headers()
            self.wfile.write(answer.body)


@contextlib.contextmanager
def serving(handler: type, node: Node) -> Iterator[http.server.HTTPServer]:
    with http.server.HTTPServer(("127.0.0.1", 0), handler) as server:
        server.node, server.url = node, f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def test_an_add_happens_once_although_its_answer_is_lost(node: Node) -> None:
    with serving(LosesFirstAnswer, node) as lossy:
        equal(dkvctl.run([lossy], "add", "once", "5").stdout, "5\n")
        equal(node.get("once"), b"5")


class FirstLacksReverseScan(Cluster):
    def configuration(self, node: Node) -> str:
        text = super().configuration(node)
        if node is not self.nodes[0]:
            return text
        return text.replace("plugin = trie", "plugin = limited") + '[storage "limited"]\nwraps = trie\n'


def test_a_node_without_a_reverse_scan_is_passed_over(_: Node) -> None:
    with FirstLacksReverseScan(2) as mixed:
        limited = mixed.nodes[0]
        for key in "a", "b":
            limited.put(key, "")
        equal(dkvctl.run(mixed.nodes, "list", "--reverse").stdout.split(), ["b", "a"])
        ctl(limited, "list", "--reverse", code=1, says="cannot list keys in reverse")
        ctl(limited, "--endpoints", f"{limited.url},127.0.0.1:{free_port()}", "list", "--reverse", code=1,
            says="connection refused")


if __name__ == "__main__":
    tap = Tap()
    with Cluster(1) as cluster:
        for test in tests_of(dict(globals())):
            tap.run(test, cluster.leader())
    tap.finish()
