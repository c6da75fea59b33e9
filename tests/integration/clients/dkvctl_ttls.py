"""TTLs in the files of export, import, diff and apply."""
# needs: cc
import json
import os
import shlex
import tempfile
import unittest.mock

import dkvctl
from clocks import HOUR_S, shifted_clock
from nodes import Cluster, Node, Tap, equal, tests_of, wait_for

HOUR_MS = 3600_000


def ctl(node: Node, *args: object, says: str = "", **options: object) -> str:
    result = dkvctl.run([node], "--yes", *map(str, args), **options)
    assert says in result.stderr, result.stderr
    return result.stdout


def lines(*records: dict[str, str]) -> str:
    return "".join(json.dumps(record) + "\n" for record in records)


def hours_left(node: Node, prefix: str) -> dict[str, int | None]:
    items = node.ask_settled("GET", f"/kv/?ttls=1&prefix={prefix}").json()["items"]
    return {item["key"].removeprefix(prefix): round(item["remaining_ms"] / HOUR_MS) if "lease" in item else None
            for item in items}


def test_an_import_gives_each_record_its_ttl_and_can_be_repeated(node: Node) -> None:
    rows = {f"k{number:03}": number % 3 or None for number in range(300)}
    table = "key,value,ttl\n" + "".join(f"{key},x,{f'{hours}h' if hours else ''}\n" for key, hours in rows.items())
    for _ in range(2):
        ctl(node, "import", "--prefix", "i/", "-", stdin=table + f"large,{'x' * 100_000},5h\n")
        equal(hours_left(node, "i/"), rows | {"large": 5})
    ctl(node, "import", "-", stdin="key,value,ttl\ni/k000,y,1h\ni/k001,y,\n", code=4, says="line 3")
    ctl(node, "import", "-", stdin="key,value,ttl\ni/k000,y,1h\ni/k001,y,60\n", code=1, says="line 3: the ttl has no")
    equal(node.get("i/k000"), b"x")


def test_a_copy_keeps_the_time_that_is_left(node: Node) -> None:
    lease = node.ask_settled("POST", "/leases", {"ttl": "1h"}).json()["id"]
    for key, query in ("own", "?ttl=2h"), ("granted", "?lease=" + lease), ("permanent", ""):
        node.put("e/" + key, "x", query)
    with tempfile.TemporaryDirectory() as folder:
        backup = folder + "/backup"
        ctl(node, "snapshot", "save", backup)
        exports = [ctl(node, *words, "--leased", "e/") for words in (["export"], ["snapshot", "export", backup])]
    for number, export in enumerate(exports):
        equal([record["key"] for record in map(json.loads, export.splitlines()) if "ttl" in record], ["e/own"])
        result = dkvctl.run([node], "import", "--leased", "--prefix", f"copy{number}/", "-", stdin=export)
        assert "warning" not in result.stderr, result.stderr
        equal(hours_left(node, f"copy{number}/e/"), {"own": 2, "granted": None, "permanent": None})


def test_the_lease_of_a_lock_is_no_ttl_of_its_other_keys(node: Node) -> None:
    lease = node.ask_settled("POST", "/lock/held?ttl=1h").json()["lease"]
    node.put("h/holder", "x", "?lease=" + lease)
    with tempfile.TemporaryDirectory() as folder:
        ctl(node, "snapshot", "save", folder + "/backup")
        for words in ["export"], ["snapshot", "export", folder + "/backup"]:
            equal(json.loads(ctl(node, *words, "--leased", "h/")).get("ttl"), None)
    ctl(node, "apply", "-", stdin=lines({"key": "h/holder", "value": "x", "ttl": "1h"}))
    assert node.ask_settled("GET", "/kv/h/holder").headers["Dkv-Lease"] != lease


def test_the_time_that_is_left_counts_an_outage(_: Node) -> None:
    with Cluster(1) as stopped:
        node = stopped.leader()
        node.put("window", "1", "?ttl=5h")
        node.stop()
        with unittest.mock.patch.dict(os.environ, shifted_clock(2 * HOUR_S)):
            stopped.start()
        told_ms = [json.loads(ctl(node, verb, "-ojson", "window"))["expires_in_ms"] for verb in ("get", "add")]
        backup = stopped.directory + "/backup"
        ctl(node, "snapshot", "save", backup)
        for words in ["export"], ["snapshot", "export", backup]:
            told_ms.append(int(json.loads(ctl(node, *words, "--leased"))["ttl"].removesuffix("ms")))
        equal([round(left_ms / HOUR_MS) for left_ms in told_ms], [3] * 4)


def test_an_export_of_the_past_revives_no_key(node: Node) -> None:
    node.put("p/permanent", "x")
    revision = ctl(node, "put", "-oraw", "--ttl", "100ms", "p/code", "x").strip()
    wait_for(lambda: not node.ask_settled("GET", "/kv/?prefix=p/code&consistency=stale").json()["items"])
    export = ctl(node, "export", "--leased", "--revision", revision, "p/", says="1 key whose TTL has passed")
    equal([json.loads(line)["key"] for line in export.splitlines()], ["p/permanent"])


def test_apply_writes_only_where_the_value_or_the_ttl_differs(node: Node) -> None:
    for key, query in ("permanent", ""), ("same", "?ttl=1h"), ("longer", "?ttl=5h"), ("unnamed", "?ttl=3h"):
        node.put("a/" + key, "x", query)
    node.put("a/value", "old", "?ttl=1h")
    keys = "longer", "new", "permanent", "same", "value"
    file = lines(*({"key": "a/" + key, "value": "x", "ttl": "1h"} for key in keys))
    flags = "--prune", "--prefix", "a/", "-"
    rows = map(json.loads, ctl(node, "diff", "-ojson", *flags, stdin=file, code=4).splitlines())
    equal([(row["key"], row["ttl"]) for row in rows], [("a/" + key, "3600000ms") for key in keys if key != "same"])
    ctl(node, "apply", *flags, stdin=file, says="2 keys had a lease or TTL before")
    equal(hours_left(node, "a/"), dict.fromkeys(keys, 1) | {"unnamed": 3})
    ctl(node, "apply", *flags, stdin=file, says="Nothing differs in 5 keys")


def test_the_printed_undo_takes_the_ttls_back(node: Node) -> None:
    node.put("u/permanent", "x")
    file = lines(*({"key": key, "value": "x", "ttl": "1h"} for key in ("u/new", "u/permanent")))
    undo = shlex.split(dkvctl.run([node], "--yes", "apply", "-", stdin=file).stderr.split("To undo it:")[1])
    ctl(node, *undo[undo.index("revert"):])
    equal(hours_left(node, "u/"), {"permanent": None})


tap = Tap()
with Cluster(1) as cluster:
    for test in tests_of(dict(globals())):
        tap.run(test, cluster.leader())
tap.finish()
