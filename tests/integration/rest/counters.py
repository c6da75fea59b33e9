"""Adds on real nodes: through followers, in the access log, under write limits, and through each kind of recovery."""
import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from buckets import Archive, dkvctl, expect, flush, new_directory
from nodes import Answer, Cluster, Node, Tap, equal, tests_of, wait_for


def add(node: Node, query: str, once: str) -> Answer:
    return node.ask_settled("POST", "/kv/n?add=" + query, headers={"Idempotency-Key": once})


def revision_of(answer: Answer) -> str:
    return answer.headers["ETag"].strip('"')


def assert_replayed(again: Answer, first: Answer) -> None:
    equal((again.status, again.body, again.headers["ETag"], again.headers["Dkv-Replayed"]),
          (200, first.body, first.headers["ETag"], "true"))


def test_buyers_at_all_nodes_take_each_item_once() -> None:
    with Cluster(3) as cluster:
        nodes = cluster.nodes
        nodes[0].put("n", "100")
        with ThreadPoolExecutor(12) as pool:
            answers = list(pool.map(lambda i: add(nodes[i % 3], "-1&min=0", str(i)), range(120)))
        equal(sorted(int(answer.body) for answer in answers if answer.status == 200), list(range(100)))
        equal([answer.json()["code"] for answer in answers if answer.status != 200], ["out_of_bounds"] * 20)

        txn = "POST", "/txn", {"then": [{"add": {"key": "n", "by": -7}}]}, {"Idempotency-Key": "txn"}
        revision = nodes[0].ask_settled(*txn).json()["revision"]
        equal(nodes[0].ask_settled("POST", f"/compact?revision={revision}").status, 200)
        taken = next(i for i, answer in enumerate(answers) if answer.status == 200)
        for node in nodes:
            assert_replayed(add(node, "-1&min=0", str(taken)), answers[taken])
            equal(node.ask_settled(*txn).json()["results"], [{"value": "-7"}])
            equal(node.get("n"), b"-7")


def test_adds_survive_a_backup_a_recovery_to_a_revision_and_a_revert() -> None:
    archive, backup, extract = Archive(), new_directory() / "backup", new_directory() / "extract"
    with Cluster(1, conf=archive.conf()) as cluster:
        node, = cluster.nodes
        flush(node)
        first, second = add(node, "1", "first"), add(node, "20", "second")
        equal(add(node, "1&max=0", "refused").status, 409)
        expect(dkvctl(node, "snapshot", "save", backup), 0)
        third = add(node, "300", "third")
        add(node, "4000", "fourth")
        flush(node)
        expect(archive.dkvd("--archive-extract", extract, "--revision", revision_of(third)), 0)

        expect(dkvctl(node, "revert", "--yes", "n", "--revision", revision_of(first)), 0)
        equal(add(node, "1", "after the revert").body, b"2")
        for file, value in (backup, b"21"), (extract, b"321"):
            expect(dkvctl(node, "snapshot", "restore", "--yes", file), 0)
            equal(node.get("n"), value)
            assert_replayed(add(node, "20", "second"), second)
            equal(add(node, "1&max=0", "refused").headers["Dkv-Replayed"], "true")
            equal(add(node, "300", "third").body, b"321")
        node.kill()
        cluster.start()
        equal(add(node, "4000", "fourth").body, b"4321")


class JsonCluster(Cluster):
    def configuration(self, node: Node) -> str:
        return super().configuration(node).replace("format = text", "format = json\nrequests = yes")


def requests_of(node: Node, name: str) -> list[dict]:
    lines = map(json.loads, Path(node.path + ".log").read_text().split("\n")[:-1])
    return [line for line in lines if line["event"] == "access.request" and line.get("by") == name]


def test_an_add_is_logged_as_a_read_and_a_write_and_counts_as_a_write() -> None:
    with JsonCluster(1, tokens=True) as cluster:
        node, = cluster.nodes
        rules = ["allow read n", "allow write n"]
        token, slow = (node.ask_settled("PUT", "/access/tokens/" + name, {"rules": rules, **more}).json()["token"]
                       for name, more in (("shop", {}), ("slow", {"max_writes": 1})))
        txn = {"if": [{"key": "n2", "value": 0}], "then": [{"add": {"key": "n", "by": 1}}]}
        equal([node.ask("POST", "/kv/n?add=1", token=token).status, node.ask("POST", "/txn", txn, token=token).status],
              [200, 200])
        wait_for(lambda: len(requests_of(node, "shop")) == 2)
        equal([(line["read"], line["write"]) for line in requests_of(node, "shop")],
              [([{"key": "n"}], [{"key": "n"}]), ([{"key": "n2"}, {"key": "n"}], [{"key": "n"}])])

        statuses = []
        wait_for(lambda: statuses.append(node.ask("POST", "/kv/n?add=1", token=slow).status) or statuses[-1] == 429)
        equal(int(node.get("n")), 2 + statuses.count(200))


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
