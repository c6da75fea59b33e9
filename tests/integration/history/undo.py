"""The routes of the history, and the commands that undo mistakes."""
import base64
import datetime
import json
import os
import re
import shlex
import subprocess
import time

import dkvctl
from mixed_cluster import MixedCluster
from nodes import Cluster, Tap, equal, quote, tests_of, wait_for


def b64(data):
    return base64.b64encode(data).decode()


def ctl(node, *args, token=None, **options):
    return dkvctl.run([node], *args, token=token or node.cluster.token, **options)


def ask(node, method, path, body=None, status=200, **options):
    answer = node.ask_settled(method, path, body, **options)
    assert answer.status == status, (path, answer.status, answer.body)
    return answer.json() if answer.body else None


def write(node, items):
    """Returns the last revision, as text."""
    puts = [{"put": {"key_b64": b64(key), "value_b64": b64(value)}} for key, value in items.items()]
    return str([ask(node, "POST", "/txn", {"then": puts[at:at + 128]})["revision"]
                for at in range(0, len(puts), 128)][-1])


def present(node):
    return str(ask(node, "GET", "/revision")["revision"])


def content(node, prefix):
    items = map(json.loads, ctl(node, "export", "--leased", prefix).stdout.splitlines())
    return [{**item, "revision": 0, "ttl": None} for item in items]


def grant(node):
    return ask(node, "POST", "/leases", {"ttl": "1h"}, status=201)["id"]


def quiet_moment(margin_s=0.2):
    """A time that lies between the changes before and after it."""
    moment = time.time() + margin_s
    wait_for(lambda: time.time() > moment + margin_s)
    return datetime.datetime.fromtimestamp(moment, datetime.timezone(datetime.timedelta(hours=2))).isoformat()


def test_pages_have_each_change_once_and_the_newest_first(node):
    first = int(write(node, {b"pages/b": b"1", b"pages/a": b"\xff", b"pages/\xff\x01": b"", b"pagesx": b""}))
    second = int(write(node, {b"pages/b": b"2"}))
    third = ask(node, "DELETE", "/kv/?prefix=pages/")["revision"]
    whole = ask(node, "GET", "/history/?prefix=pages/&previous=1")["changes"]
    keys = ["pages/a", "pages/b", None]
    equal([(change["revision"], change["type"], change.get("key")) for change in whole],
          [(third, "delete", key) for key in keys] + [(second, "put", "pages/b")] +
          [(first, "put", key) for key in keys])
    equal(whole[0]["previous"], {"revision": first, "value_b64": "/w=="})
    pages = [ask(node, "GET", "/history/?prefix=pages/&previous=1&limit=2")]
    while "next" in pages[-1]:
        pages.append(ask(node, "GET", "/history/?prefix=pages/&previous=1&limit=2&after=" + pages[-1]["next"]))
    equal([change for page in pages for change in page["changes"]], whole)
    for query, values in ("", [None, "2", "1"]), ("?deleted=1", [None]), (f"?revision={second}&since={first}", ["2"]):
        equal([change.get("value") for change in ask(node, "GET", "/history/pages/b" + query)["changes"]], values)
    rows = ctl(node, "history", b"pages/\xff\x01", "--limit", "1").stdout.splitlines()
    equal([row.split() for row in rows[1:]], [[str(third), whole[0]["time"], "delete", "root", r"pages/\xff\x01"]])
    for query in "", "?key=a&prefix=a", "a?limit=0", "a?after=YQ==", "a?keys=2", "a?time=1s&revision=1":
        equal(ask(node, "GET", "/history/" + query, status=400)["code"], "bad_query")


def test_reads_by_time(node):
    node.put("time/a", "old")
    moment = quiet_moment()
    write(node, {b"time/a": b"new", b"time/b": b""})
    equal(ctl(node, "get", "time/a", "--time", moment).stdout, "old")
    equal(node.ask_settled("GET", "/kv/time/a?time=" + moment).body, b"old")
    equal(ask(node, "GET", "/kv/?prefix=time/&keys=1&time=" + quote(moment))["keys"], ["time/a"])
    equal(ask(node, "GET", "/kv/?prefix=time/&count=1&time=" + quote(moment))["count"], 1)
    for change in ask(node, "GET", "/history/time/a")["changes"]:
        equal(node.ask_settled("GET", "/kv/time/a?time=" + change["time"]).body.decode(), change["value"])
    ctl(node, "revert", "time/a", "--time", moment)
    equal([node.get("time/a"), node.get("time/b")], [b"old", b""])


def test_a_time_that_cannot_be_read_gets_the_range(node):
    node.put("range", "")
    oldest = ask(node, "GET", "/revision")["oldest_time"]
    for text, code, cause in ("2020-01-01 10:00:00", 2, "has no time zone"), ("10", 2, "neither a time nor an age"), \
            ("2999-01-01T00:00:00Z", 2, "in the future"), ("99999d", 1, "before the history begins"):
        message = ctl(node, "get", "range", "--time", text, code=code).stderr
        assert cause in message and f"from {oldest} until now" in message, message
    ask(node, "GET", "/revision?time=" + oldest)
    assert "--revision or --time" in ctl(node, "revert", "range", code=2).stderr
    assert "--all" in ctl(node, "revert", "--prefix", "", "--revision", "1", code=2).stderr


def test_a_revert_is_one_transaction_with_the_exact_bytes(node):
    past = write(node, {b"one/\xff\0": bytes(range(256)), b"one/\n": b"", b"one/same": b"x", b"one/changed": b"old"})
    before = content(node, "one/")
    ask(node, "DELETE", "/kv/?prefix=one/")
    wrong = write(node, {b"one/same": b"x", b"one/changed": b"new", b"one/\nnew": b""})
    plan = ctl(node, "revert", "--prefix", "one/", "--revision", past, "--dry-run", "-o", "json").stdout
    equal([json.loads(line)["action"] for line in plan.splitlines()], ["create", "delete", "change", "create"])
    ctl(node, "revert", "--prefix", "one/", "--revision", past)
    equal(content(node, "one/"), before)
    changes = ask(node, "GET", "/history/?prefix=one/&since=" + wrong)["changes"]
    equal([change["revision"] for change in changes], [changes[0]["revision"]] * 4)
    ctl(node, "revert", "one/\n", "--revision", wrong)
    equal(content(node, "one/"), before[1:])


def test_one_command_brings_a_large_prefix_back_after_a_restart(node):
    count = 12000 if os.environ.get("TEST_FULL") else 1100
    write(node, {b"large set/%d" % i: b"%d" % i for i in range(count)})
    before = content(node, "large")
    hint = ctl(node, "del", "--prefix", "large set/").stderr
    node.stop()
    node.cluster.start()
    result = ctl(node, *shlex.split(hint.split("dkvctl ")[1]))
    assert "too much for one transaction" in result.stderr and f"and {count - 20} more" in result.stdout, result
    equal(content(node, "large"), before)
    equal(len(ctl(node, "history", "--prefix", "large", "--deleted", "-o", "raw").stdout.splitlines()), count)


def test_an_undo_is_offered_only_if_it_works(_):
    def warnings():
        return [warning["kind"] for warning in ask(node, "GET", "/cluster")["warnings"]]

    with Cluster(1, conf="[history]\ndisk_size = 1MiB\nundo = 1h\n") as cluster:
        node, count = cluster.nodes[0], 0
        while ask(node, "GET", "/kv/?count=1&undo=1&prefix=k/")["undoable"]:
            count += 1
            node.put(f"k/{count}", os.urandom(30_000))
        ask(node, "DELETE", "/kv/k/1", status=204)
        before, hint = content(node, "k/"), ctl(node, "del", "--prefix", "k/").stderr
        node.stop()
        cluster.start()
        ctl(node, *shlex.split(hint.split("To undo: dkvctl ")[1]))
        assert content(node, "k/") == before and count > 20
        assert "history_too_short" not in warnings()

        node.put("k/large", os.urandom(500_000))
        said = ctl(node, "del", "--prefix", "k/").stderr
        assert said.index("too large to undo") < said.index("Deleted") and "To undo" not in said, said
        wait_for(lambda: "history_too_short" in warnings(), "the warning")
        node.stop()
        cluster.start()
        assert "history_too_short" in warnings()

        node.put("k/leased", b"", "?ttl=1h")
        said = ctl(node, "del", "--prefix", "k/").stderr
        assert "skips 1 key on a lease" in said and "To undo" not in said, said


def test_one_transaction_takes_the_longest_keys_and_as_many_as_the_cluster_allows(node):
    long = b"limits/".ljust(4096, b"\xff")
    past = write(node, {long: b"x", **{b"limits/%d" % i: bytes(1300) for i in range(299)}})
    before = content(node, "limits/")
    ask(node, "DELETE", "/kv/?prefix=limits/")
    assert "300 keys in 1 transaction" in ctl(node, "revert", "--prefix", "limits/", "--revision", past).stderr
    equal(content(node, "limits/"), before)
    rows = ctl(node, "history", "--prefix", "limits/", "--deleted").stdout.splitlines()
    equal(sum(len(row) > 100 for row in rows), 1)
    path = f"/history/{quote(long)}?limit=1"
    equal(ask(node, "GET", f"{path}&after={ask(node, 'GET', path)['next']}")["changes"][0]["type"], "delete")


def test_values_beyond_the_size_of_a_body_are_reverted(node):
    values = {f"big/{i}": bytes([i]) * 60000 for i in range(12)}
    for key, value in values.items():
        node.put(key, value)
    past = present(node)
    ask(node, "DELETE", "/kv/?prefix=big/")
    assert "too much for one" in ctl(node, "revert", "--prefix", "big/", "--revision", past).stderr
    equal({key: node.get(key) for key in values}, values)


def test_a_value_beyond_any_transaction_is_reverted(_):
    with MixedCluster(1, {"cluster.value_max": "7MiB", "wal.segment_size": "16MiB"}) as cluster:
        node, value = cluster.nodes[0], b"x" * (6 << 20)
        node.put("a", "small")
        node.put("b", value)
        node.put("c", "small")
        past = present(node)
        ask(node, "DELETE", "/kv/?prefix=a")
        for key in "bc":
            node.put(key, "wrong")
        ctl(node, "revert", "--prefix", "", "--all", "--revision", past)
        assert [node.get(key) for key in "abc"] == [b"small", value, b"small"]


def test_keys_come_back_only_with_their_lease(node):
    lease = grant(node)
    node.put("leased/alive", "x", "?lease=" + lease)
    node.put("leased/ended", "x", "?ttl=1h")
    past = present(node)
    ask(node, "DELETE", "/kv/?prefix=leased/")
    node.put("leased/new", "x", "?ttl=1h")
    result = ctl(node, "revert", "--prefix", "leased/", "--revision", past, "--leased")
    assert re.search("skip +leased/ended +its lease has ended", result.stdout), result
    equal([(item["key"], item["lease"]) for item in content(node, "leased/")], [("leased/alive", lease)])
    ctl(node, "revert", "leased/ended", "--revision", past, code=3)


def test_a_change_during_the_question_is_not_overwritten(node):
    lease = grant(node)
    node.put("race/5", "old", "?lease=" + lease)
    past = write(node, {b"race/%d" % i: b"old" for i in range(5)})
    ask(node, "DELETE", "/kv/?prefix=race/")
    write(node, {b"race/3": b"wrong", b"race/6": b"wrong"})
    command = dkvctl.command([node], "revert", "--prefix", "race/", "--revision", past, "--leased")
    command.remove("--yes")
    keyboard, terminal = os.openpty()
    with subprocess.Popen(command, stdin=terminal, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
                          env=dkvctl.environment(node.cluster.token)) as process, open(keyboard, "wb", 0) as keys:
        assert "5 to create, 1 to change, 1 to delete" in process.stderr.readline()
        write(node, {b"race/%d" % i: b"theirs" for i in (0, 3, 6)})
        ask(node, "DELETE", "/leases/" + lease, status=204)
        keys.write(b"y\n")
        equal(sorted(re.findall(r'"race/(\d)" stays', process.stderr.read())), list("0356"))
    equal(process.returncode, 4)
    equal([node.get(f"race/{i}") for i in range(7)], [b"theirs", b"old", b"old", b"theirs", b"old", None, b"theirs"])


def test_the_past_needs_the_rights_of_the_present(node):
    def token(name, *rules):
        return ask(node, "PUT", "/access/tokens/" + name, {"rules": rules}, status=201)["token"]

    past = write(node, {b"rights/a": b"secret"})
    node.put("rights/a", "new")
    lister = token("lister", "allow list rights/")
    writer = token("writer", "allow read rights/", "allow write rights/")
    for path in "rights/a", "?key=rights/a&keys=1", "?prefix=rights/", "?prefix=&keys=1":
        ask(node, "GET", "/history/" + path, status=403, token=lister)
    names = ask(node, "GET", "/history/?prefix=rights/&keys=1&previous=1", token=lister)["changes"]
    assert len(names) == 2 and "value" not in str(names), names
    for path in "/history/?prefix=rights/", "/history/other", "/kv/other?time=0s":
        ask(node, "GET", path, status=403, token=writer)
    ctl(node, "compact", "--revision", past, token=writer, code=8)
    ctl(node, "revert", "rights/a", "--revision", past, token=writer)
    equal(node.get("rights/a"), b"secret")


def test_compaction_moves_the_reach(node):
    old, _, kept = (write(node, {b"compact": b"%d" % i}) for i in range(3))
    node.stop()
    node.cluster.start()
    equal(ctl(node, "get", "compact", "--revision", old).stdout, "0")
    equal(ask(node, "POST", f"/compact?revision={2 ** 60}", status=400)["code"], "future_revision")
    ctl(node, "compact", "--revision", kept)
    equal(ask(node, "POST", "/compact?revision=" + kept), {"compacted": int(kept)})
    oldest = int(kept) - 1
    wait_for(lambda: ask(node, "GET", "/node")["history"]["oldest_revision"] == oldest)
    assert f"has the revisions {oldest} to" in ctl(node, "revert", "compact", "--revision", old, code=1).stderr
    assert f"History from revision {oldest}" in ctl(node, "status").stdout
    metrics = node.ask("GET", "/metrics").body.decode()
    assert f"\ndkv_history_oldest_revision {oldest}\n" in metrics
    assert re.search(r"\ndkv_history_oldest_timestamp_seconds \d{10}\n", metrics)


def is_listening(node):
    try:
        return node.ask("GET", "/readyz")
    except OSError:
        return False


def test_a_time_that_a_node_has_missed_is_the_same_there(_):
    with Cluster(3, "lmdb") as cluster:
        late, leader = cluster.follower(), cluster.leader()
        late.put("a", "1")
        equal(late.get("a"), b"1")
        late.stop()
        leader.put("a", "2")
        moment = quiet_moment()
        leader.put("a", "3")
        cluster.start()
        equal(ctl(late, "get", "a", "--time", moment).stdout, "2")
        for node in cluster.nodes:
            node.kill()
        late.start()
        wait_for(lambda: is_listening(late))
        for node in cluster.nodes:
            if node is not late:
                node.start()
        equal(late.ask_settled("GET", "/kv/a?time=0s").body, b"3")


def main():
    tap = Tap()
    with Cluster(1, "lmdb", "[cluster]\nvalue_max = 64KiB\nmax_txn_ops = 300\n", tokens=True) as cluster:
        for test in tests_of(globals()):
            tap.run(test, cluster.nodes[0])
        cluster.nodes[0].stop()
    tap.finish()


main()
