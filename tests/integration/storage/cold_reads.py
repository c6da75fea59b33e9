"""The storage `moody` blocks in its reads, first for a moment and then until the test lets it go on."""
import concurrent.futures
import os
import re

from nodes import WORK, Cluster, Tap, equal, tests_of, wait_for

MOOD = WORK + "/mood"
CONF = f'[storage "moody"]\nwraps = memory\nmood = {MOOD}\n[http]\nrequest_timeout = 60s\n'
KEYS = 20


def set_mood(mood):
    with open(MOOD + ".new", "w") as file:
        file.write(mood)
    os.replace(MOOD + ".new", MOOD)


def offloaded_reads(node):
    found = re.search(rb'"offloaded_reads": ?(\d+)', node.ask("GET", "/node").body)
    return int(found[1]) if found else 0


def ask_while_blocked(node, *request):
    """GET /node is answered by the Raft thread, so that is free while the read hangs."""
    before = offloaded_reads(node)
    set_mood("blocked")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answer = pool.submit(node.ask, *request)
        try:
            wait_for(lambda: offloaded_reads(node) > before, "a read on another thread")
            assert not answer.done()
        finally:
            set_mood("cold")
        return answer.result()


def puts(prefix, **fields):
    return {"then": [{"put": {"key": f"{prefix}{i:02}", "value": "v", **fields}} for i in range(KEYS)]}


def test_a_put(node):
    equal(ask_while_blocked(node, "PUT", "/kv/key", "new").status, 204)


def test_a_get(node):
    equal(ask_while_blocked(node, "GET", "/kv/listed07").body, b"v")


def test_a_list(node):
    equal(len(ask_while_blocked(node, "GET", "/kv/?prefix=listed").json()["items"]), KEYS)


def test_a_transaction(node):
    txn = {"if": [{"key": "listed00", "value": "v"}], **puts("listed")}
    assert ask_while_blocked(node, "POST", "/txn", txn).json()["succeeded"]


def test_a_range_delete(node):
    equal(node.ask("POST", "/txn", puts("range")).status, 200)
    equal(ask_while_blocked(node, "DELETE", "/kv/?prefix=range").json()["deleted"], KEYS)


def test_the_end_of_a_lease(node):
    lease = node.ask("POST", "/leases", {"ttl": "1h"}).json()["id"]
    equal(node.ask("POST", "/txn", puts("leased", lease=lease)).status, 200)
    equal(ask_while_blocked(node, "DELETE", "/leases/" + lease).status, 204)
    equal(node.get("leased07"), None)


def test_the_keys_of_a_lease_show_no_half_transaction(node):
    lease = node.ask("POST", "/leases", {"ttl": "1h"}).json()["id"]
    equal(node.ask("POST", "/txn", puts("m", lease=lease)).status, 200)

    def move_a_key_between_both_ends():
        for old, new in [("m00", "z"), ("z", "m00")] * 10:
            ops = [{"delete": {"key": old}}, {"put": {"key": new, "value": "v", "lease": lease}}]
            equal(node.ask("POST", "/txn", {"then": ops}).status, 200)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(move_a_key_between_both_ends)
        while not writer.done():
            equal(len(node.ask("GET", "/leases/" + lease).json()["keys"]), KEYS)
        writer.result()


def test_the_threads_end_with_the_node(node):
    node.stop()


def main():
    tap = Tap()
    with Cluster(1, "moody", CONF) as cluster:
        node = cluster.leader()
        equal(node.ask_settled("POST", "/txn", puts("listed")).status, 200)
        set_mood("cold")
        node.put("key", "old")
        equal(node.get("key"), b"old")
        for test in tests_of(globals()):
            tap.run(test, node)
    tap.finish()


main()
