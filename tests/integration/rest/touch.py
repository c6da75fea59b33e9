"""The TTL of a key: touch, Dkv-Expires-In, remaining_ms, and expiries in a watch."""
# needs: plugin:lmdb
import json
import os
import threading
from pathlib import Path

from nodes import Cluster, Node, Tap, equal, tests_of, wait_for
from users_lib import UsersCluster

HOUR_MS = 3600_000
CONF = "[log]\nrequests = yes\n[threads]\nworkers = 2\n"


def touch(node: Node, key: str, query: str = "", **options: object) -> tuple[int, str]:
    answer = node.ask_settled("POST", f"/kv/{key}?touch=1{query}", **options)
    return answer.status, answer.json()["code"] if answer.body else ""


def left_ms(node: Node, path: str, **options: object) -> int | None:
    answer = node.ask_settled("GET", "/kv/" + path, **options)
    equal(answer.status, 200)
    text = answer.headers["Dkv-Expires-In"]
    return text and int(text)


def write(node: Node, path: str, **options: object) -> str:
    answer = node.ask_settled("PUT", "/kv/" + path, "x", **options)
    assert answer.status < 300, answer.body
    return answer.headers["Dkv-Lease"]


def grant(node: Node, **options: object) -> str:
    return node.ask_settled("POST", "/leases", {"ttl": "1h"}, **options).json()["id"]


def token_of(node: Node, name: str, rule: str) -> str:
    return node.ask_settled("PUT", "/access/tokens/" + name, {"rules": [rule]}).json()["token"]


def renew_twice(node: Node, key: str, **options: object) -> None:
    """The second renewal that needs an entry gets a reserve, by which it shows without any timing."""
    def has_reserve() -> bool:
        equal(touch(node, key, **options), (204, ""))
        return left_ms(node, key) > HOUR_MS + 60_000
    wait_for(has_reserve)


def test_a_touch_renews_on_every_node_and_changes_no_key(cluster: Cluster) -> None:
    for node in cluster.nodes:
        value = os.urandom(100_000)
        etag = cluster.leader().ask_settled("PUT", "/kv/session?ttl=1h", value).headers["ETag"]
        renew_twice(node, "session", headers={"Idempotency-Key": "ignored"})
        answer = node.ask_settled("GET", "/kv/session")
        equal((answer.headers["ETag"], answer.body), (etag, value))
        lease = node.ask_settled("GET", "/leases/" + answer.headers["Dkv-Lease"]).json()
        assert lease["remaining_ms"] > lease["ttl_ms"], lease


def test_a_touch_sets_a_ttl_and_writes_only_if_that_differs(cluster: Cluster) -> None:
    node, value = cluster.follower(), b"compressible" * 1000
    node.ask_settled("PUT", "/kv/set", value)
    for hours in 2, 5, 1:
        answer = node.ask_settled("POST", f"/kv/set?touch=1&ttl={hours}h&get=1")
        equal((answer.body, int(answer.headers["Dkv-Expires-In"])), (value, hours * HOUR_MS))
        equal([touch(node, "set", f"&ttl={hours}h"), touch(node, "set")], [(204, "")] * 2)
        equal(node.ask_settled("GET", "/kv/set").headers["ETag"], answer.headers["ETag"])
        assert 0.8 < left_ms(node, "set") / (hours * HOUR_MS) < 1.3
    equal(touch(node, "set", "&ttl=100ms"), (204, ""))
    wait_for(lambda: node.get("set") is None)


def test_a_key_leaves_a_shared_lease_for_its_ttl(cluster: Cluster) -> None:
    node = cluster.leader()
    writer = token_of(node, "mover", "allow write m/")
    for lease in grant(node), write(node, "m/first?ttl=1h"):
        for key in "m/stays", "m/leaves":
            write(node, f"{key}?lease={lease}")
        equal(touch(node, "m/leaves", "&ttl=1h", token=writer), (204, ""))
        equal([node.ask_settled("GET", "/kv/" + key).headers["Dkv-Lease"] == lease for key in ("m/stays", "m/leaves")],
              [True, False])


def test_a_touch_reads_as_a_get_does(cluster: Cluster) -> None:
    leader = cluster.leader()
    tokens = [token_of(leader, "only-" + right, f"allow {right} g/") for right in ("read", "write")]
    for node, value in zip(cluster.nodes, (b"", b"\xff", b"long" * 50_000)):
        leader.ask_settled("PUT", "/kv/g/session?ttl=1h", value)
        touched = node.ask_settled("POST", "/kv/g/session?touch=1&get=1")
        read = node.ask_settled("GET", "/kv/g/session")
        equal((touched.status, touched.body, touched.headers["Dkv-Expires-In"]), (200, value, str(HOUR_MS)))
        for name in "ETag", "Dkv-Lease", "Content-Type":
            equal(touched.headers[name], read.headers[name])
        assert int(touched.headers["Dkv-Revision"]) >= int(read.headers["ETag"].strip('"'))
    equal([touch(leader, "g/session", query, token=token) for token in tokens for query in ("&get=1", "&get=1&ttl=2h")],
          [(403, "right_missing")] * 4)


def test_an_add_tells_the_time_on_every_node(cluster: Cluster) -> None:
    for number, node in enumerate(cluster.nodes):
        cluster.leader().ask_settled("PUT", "/kv/tries", "0")
        for status in 200, 409, 409:
            once = {"Idempotency-Key": f"{number}-{status}"}
            answer = node.ask_settled("POST", "/kv/tries?add=1&max=1&ttl=1h", None, once)
            equal(answer.status, status)
            assert HOUR_MS / 2 < int(answer.headers["Dkv-Expires-In"]) <= HOUR_MS


def test_a_list_has_only_the_ttls_of_keys_with_their_own(cluster: Cluster) -> None:
    node = cluster.follower()
    for path in "l/own?ttl=1h", "l/granted?lease=" + grant(node), "l/permanent", "l/replaced?ttl=2h":
        write(node, path)
    node.ask_settled("POST", "/lock/l/lock?ttl=1h")
    past = node.ask_settled("GET", "/revision").json()["revision"]
    write(node, "l/replaced?ttl=3h")
    for query, hours in ("", 3), (f"&revision={past}", 2), ("&consistency=stale", 3):
        node.get("l/own")
        items = node.ask_settled("GET", "/kv/?prefix=l/&ttls=1" + query).json()["items"]
        timed = {item["key"]: item["ttl_ms"] for item in items if "ttl_ms" in item}
        assert all(0.5 < item["remaining_ms"] / item["ttl_ms"] <= 1 for item in items if "ttl_ms" in item), items
        equal((len(items), timed), (5, {"l/own": HOUR_MS, "l/replaced": hours * HOUR_MS}))
    equal(node.ask_settled("GET", "/kv/?ttls=1&keys=1").status, 400)


def test_refusals_name_their_cause(cluster: Cluster) -> None:
    node = cluster.follower()
    write(node, "permanent")
    write(node, "timed?ttl=1h")
    equal(node.ask_settled("POST", "/lock/own?ttl=1h").status, 200)
    equal(node.ask_settled("POST", "/lock/shared?lease=" + grant(node)).status, 200)
    equal([touch(node, key) for key in ("absent", "permanent", "own", "shared")],
          [(404, "not_found"), (409, "no_lease"), (409, "locked"), (409, "locked")])
    equal(touch(node, "timed", body="value"), (400, "bad_body"))
    equal(touch(node, "timed", headers={"If-Match": '"1"'}), (400, "bad_header"))
    equal([touch(node, key, "&ttl=1s") for key in ("absent", "own", "shared")],
          [(404, "not_found"), (409, "locked"), (409, "locked")])
    equal([touch(node, key, "&get=1") for key in ("absent", "permanent", "own")],
          [(404, "not_found"), (409, "no_lease"), (409, "locked")])
    equal([touch(node, "timed", "&ttl=" + ttl) for ttl in ("", "0", "60")], [(400, "bad_ttl")] * 3)
    for query, named in ("touch=0", "touch"), ("touch=", "touch"), ("touch=1&get=2", "get"), ("touch=1&add=1", "add"):
        problem = node.ask_settled("POST", "/kv/timed?" + query).json()
        assert problem["code"] == "bad_query" and named in problem["detail"], problem


def test_a_writer_renews_only_a_lease_that_holds_this_key_alone(cluster: Cluster) -> None:
    node = cluster.leader()
    owner, writer = token_of(node, "owner", "allow write *"), token_of(node, "writer", "allow write s/")
    reader = token_of(node, "reader", "allow read s/")
    write(node, "s/alone?ttl=1h", token=owner)
    write(node, "s/granted?lease=" + grant(node, token=owner), token=owner)
    for key, other in ("s/first", "zzz"), ("s/last", "aaa"):
        write(node, f"{other}?lease=" + write(node, key + "?ttl=1h", token=owner), token=owner)
    equal([touch(node, key, token=reader) for key in ("s/alone", "s/absent")], [(403, "right_missing")] * 2)
    renew_twice(node, "s/alone", token=writer)
    assert left_ms(node, "s/alone", token=reader) > HOUR_MS
    for key in "s/granted", "s/first", "s/last":
        equal([touch(node, key, token=writer) for _ in range(3)], [(403, "lease_not_owned")] * 3)
        assert left_ms(node, key) <= HOUR_MS
        renew_twice(node, key, token=owner)


def test_a_user_who_may_only_write_keeps_a_lease_but_compares_nothing(_: Cluster) -> None:
    with UsersCluster(1) as cluster:
        node, gateway = cluster.nodes[0], cluster.gateway()
        write(node, "session?ttl=1h")
        gateway.add_user("writer", ("WRITE", b"session"))
        gateway.enable()
        token = gateway.login("writer").token
        equal(touch(node, "session", token=token), (204, ""))
        write(node, "session?lease=keep", token=token)
        keep = {"then": [{"put": {"key": "session", "value": "y", "lease": "keep"}}]}
        compare = {"if": [{"key": "session", "exists": True}], **keep}
        equal([node.ask_settled("POST", "/txn", txn, token=token).status for txn in (keep, compare)], [200, 403])


def test_the_header_is_absent_where_it_could_be_wrong(cluster: Cluster) -> None:
    node = cluster.follower()
    write(node, "plain")
    node.put("told", "", "?ttl=1h")
    assert 0 < left_ms(node, "told?consistency=linearizable") <= HOUR_MS
    revision = node.ask_settled("HEAD", "/kv/told").headers["ETag"].strip('"')
    for path in "plain", "told?consistency=stale", "told?wait=1s", "told?revision=" + revision:
        equal(left_ms(node, path), None, path)


def test_a_key_that_keeps_getting_new_leases_is_always_found(cluster: Cluster) -> None:
    leader, follower = cluster.leader(), cluster.follower()
    write(leader, "busy?ttl=1h")
    writer = threading.Thread(target=lambda: [write(leader, "busy?ttl=1h") for _ in range(200)])
    writer.start()
    while writer.is_alive():
        equal((touch(follower, "busy"), follower.get("busy")), ((204, ""), b"x"))
        for query in "&get=1", "&get=1&ttl=2h":
            equal(follower.ask_settled("POST", "/kv/busy?touch=1" + query).body, b"x")


def test_a_watch_marks_only_expiries(cluster: Cluster) -> None:
    node = cluster.follower()
    since = node.ask_settled("GET", "/kv/absent").headers["Dkv-Revision"]
    lease = grant(node)
    write(node, "e/revoked?lease=" + lease)
    node.ask_settled("DELETE", "/leases/" + lease)
    write(node, "e/expired?ttl=100ms")
    wait_for(lambda: node.get("e/expired") is None)

    def events() -> list[dict]:
        lines = node.ask("GET", f"/watch?prefix=e/&keys=1&since={since}", lines=5).body.splitlines()
        return [event for line in lines for event in json.loads(line)["events"]]

    equal(events(), [{"type": "put", "key": "e/revoked"}, {"type": "delete", "key": "e/revoked"},
                     {"type": "put", "key": "e/expired"}, {"type": "delete", "key": "e/expired", "expired": True}])


def test_the_access_log_has_a_touch(cluster: Cluster) -> None:
    node = cluster.nodes[0]
    touch(node, "logged")
    lines = wait_for(lambda: [line for line in Path(node.path + ".log").read_text().splitlines() if "logged" in line])
    assert all(part in lines[-1] for part in ("POST /kv/*", "status=404", "write.key=logged")), lines
    assert "read.key" not in lines[-1], lines
    touch(node, "shown", "&get=1")
    wait_for(lambda: "read.key=shown write.key=shown" in Path(node.path + ".log").read_text())


tap = Tap()
with Cluster(3, "lmdb", CONF, tokens=True) as shared:
    for test in tests_of(dict(globals())):
        tap.run(test, shared)
tap.finish()
