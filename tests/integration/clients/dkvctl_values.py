"""What dkvctl prints and reads of values that are large or awkward, and of keys that expire."""
import base64
import json
import random

import dkvctl
from nodes import Cluster, Node, Tap, equal, tests_of, wait_for

PIECES = ["plain text", " ", '"', "\\", "/", "\n", "\t", "\0", "\x1b", "\x7f", "é", "配", "😀", "\x85", "\u2028"]


def values_of(lines: str) -> dict[str, bytes]:
    return {item["key"]: item["value"].encode() if "value" in item else base64.b64decode(item["value_b64"])
            for item in map(json.loads, lines.splitlines())}


def test_values_come_back_as_they_were(node: Node) -> None:
    rng = random.Random(1)
    values = {f"in/{count}": "".join(rng.choices(PIECES, k=count)).encode() for count in (*range(20), 100_000)}
    values["in/bytes"] = rng.randbytes(70_000)
    for key, value in values.items():
        node.put(key, value)
    exported = dkvctl.run([node], "export", "in/").stdout
    equal(values_of(exported), values)
    equal(values_of(dkvctl.run([node], "watch", "--prefix", "--initial", "--count=1", "-o", "json", "in/").stdout),
          values)
    dkvctl.run([node], "import", "--prefix", "out/", "-", stdin=exported)
    equal({key: node.get("out/" + key) for key in values}, values)
    assert "Nothing differs" in dkvctl.run([node], "apply", "-", stdin=exported).stderr


def test_a_watch_tells_an_expiry_from_a_delete(node: Node) -> None:
    node.put("session/ended", "1")
    since = node.ask_settled("GET", "/kv/?prefix=session/").json()["revision"]
    equal(node.ask_settled("DELETE", "/kv/session/ended").status, 204)
    node.put("session/idle", "2", "?ttl=1s")
    wait_for(lambda: node.get("session/idle") is None, "the expiry")

    def watch(*args: str) -> list[str]:
        result = dkvctl.run([node], "watch", "--prefix", f"--since={since}", "--count=3", "session/", *args)
        return result.stdout.splitlines()

    equal([line.split("\t")[1:] for line in watch()],
          [["delete", "session/ended", ""], ["put", "session/idle", "2"], ["delete", "session/idle", "(expired)"]])
    equal([json.loads(line).get("expired") for line in watch("-o", "json")], [None, None, True])
    equal(watch("-o", "raw"), ["", "2", ""])
    equal(watch("--", "sh", "-c", "echo $DKVCTL_WATCH_TYPE $DKVCTL_WATCH_EXPIRED"), ["delete", "put", "delete 1"])
    equal([json.loads(line).get("expired") for line in watch("--batch", "--", "cat")], [None, None, True])


tap = Tap()
with Cluster(1) as cluster:
    for test in tests_of(dict(globals())):
        tap.run(test, cluster.nodes[0])
tap.finish()
