"""A killed cluster of a release before the previous one starts on this build, and a node that is too old is refused.

The arguments are that release, and the prefix where it is installed. If it is not there, it is built from git.
"""
# needs: plugin:lmdb
import functools
import time
from typing import Any

from mixed_cluster import MixedCluster, back_up_and_restore, grant, log_of, must, once
from nodes import Node, Tap, equal, wait_for
from releases import release_of_arguments
from text_values import document, stores_compressed

VERSION, RELEASE = release_of_arguments()
MINOR = int(VERSION.split(".")[1])
SETTINGS = {"cluster.auto_join": "yes", "raft.election_timeout": "3s"}
STORAGES = {"n2": {"storage.plugin": "memory"}, "n3": {"storage.plugin": "trie"}}
REFUSAL = "runs a release before 0."
Content = list[tuple[str, str, int]]


def old_cluster(count: int) -> MixedCluster:
    cluster = MixedCluster(count, SETTINGS, STORAGES)
    for node in cluster.nodes:
        node.start(release=RELEASE)
    return cluster


def content(node: Node, consistency: str = "") -> Content:
    page = must(node, "GET", f"/kv/?prefix=old/{consistency}").json()
    assert not page.get("next")
    return [(item["key"], item["value"], item["revision"]) for item in page["items"]]


def fill(cluster: MixedCluster) -> Content:
    for number in range(30):
        cluster.nodes[number % 3].put(f"old/{number % 20:02}", document(number, 100 * number))
    cluster.leader().ask_settled("DELETE", "/kv/old/07")
    if MINOR >= 3:
        node = cluster.leader()
        must(node, "POST", "/txn", {"then": [{"put": {"key": "old/leased", "value": "x", "lease": grant(node)}}]})
    written = content(cluster.leader())
    equal(len(written), 19 + (MINOR >= 3))
    return written


def settled(node: Node, method: str, path: str, body: Any = None) -> Any:
    """A feature gets 501 until the leader has heard that the last member has it."""
    headers = once()
    wait_for(lambda: node.ask_settled(method, path, body, headers).status != 501, f"the upgrade for {path}")
    return must(node, method, path, body, headers=headers)


def check_features(cluster: MixedCluster) -> None:
    first, second, third = cluster.nodes
    assert settled(first, "POST", "/txn", {"then": [{"put": {"key": "new", "value": "v", "ttl": "1h"}}]}).json()[
        "succeeded"]
    assert "time" in must(second, "GET", "/history/new").json()["changes"][0]
    equal([int(settled(node, "POST", "/kv/count?add=2").body) for node in cluster.nodes], [2, 4, 6])
    must(second, "POST", f"/lock/lock?lease={grant(first)}", b"")
    equal(third.ask_settled("POST", "/lock/lock?ttl=1h", b"").status, 409)
    first.put("brief", b"x", "?ttl=100ms")
    wait_for(lambda: third.get("brief") is None, "the expiry of a key")
    wait_for(lambda: stores_compressed(second, "text", document(0)), "a compressed value")
    wait_for(lambda: first.ask_settled("PUT", "/kv/" + "k" * 4096, bytes(2 << 20)).status < 300, "the larger limits")
    back_up_and_restore(third)
    equal((first.get("k" * 4096) == bytes(2 << 20), second.get("count")), (True, b"6"))
    cluster.await_agreement()
    identity, = {must(node, "GET", "/node").json()["identity"] for node in cluster.nodes}
    assert identity


def a_killed_cluster_keeps_its_keys_and_revisions_and_gets_all_features() -> None:
    with old_cluster(3) as cluster:
        written, late = fill(cluster), cluster.nodes[2]
        cluster.absent.add(late.name)
        cluster.restart(crash=True)
        equal([content(node) for node in cluster.running()], [written] * 2)
        cluster.leader().put("meanwhile", b"x")
        cluster.absent.clear()
        cluster.start()
        equal((content(late), late.get("meanwhile")), (written, b"x"))
        check_features(cluster)
        cluster.restart(crash=True)
        for node in cluster.nodes:
            equal([item[:2] for item in content(node)], [item[:2] for item in written])


def await_refusal(old: Node, new: Node) -> None:
    """Both nodes say why, and the old one goes on running."""
    for node in old, new:
        wait_for(lambda: f"node {old.name} {REFUSAL}" in log_of(node), f"the refusal in the log of {node.name}")
    equal(old.process.poll(), None)


def the_side_with_the_majority_serves_and_the_other_keeps_its_data() -> None:
    with old_cluster(3) as cluster:
        written, (first, second, third) = fill(cluster), cluster.nodes
        wait_for(lambda: content(third, "&consistency=stale") == written, "the last node to catch up")
        for node, server in (first, second), (second, first):
            node.stop()
            node.start()
            await_refusal(third, node)
            wait_for(server.is_ready, "a majority")
            server.put(f"after/{node.name}", b"x")
        wait_for(lambda: not third.is_ready(), "the old node to miss its quorum")
        equal(content(third, "&consistency=stale"), written)
        third.stop()
        cluster.start()
        for node in cluster.nodes:
            equal((content(node), node.get("after/n1"), node.get("after/n2")), (written, b"x", b"x"))
        cluster.await_agreement()


def an_old_node_cannot_join() -> None:
    with MixedCluster(1, SETTINGS) as cluster:
        joiner = Node(cluster, "n2")
        joiner.start(release=RELEASE)
        await_refusal(joiner, cluster.leader())
        equal(len(must(cluster.leader(), "GET", "/cluster/members").json()["members"]), 1)
        joiner.kill()


def renew_overdue_lease(node: Node, ttl_s: float) -> float | None:
    """Returns until when its key must live, or None if a stall has let it expire. The node is killed then."""
    def restart() -> None:
        node.kill()
        node.start(release=RELEASE)
        wait_for(node.is_ready)

    lease = must(node, "POST", "/leases", {"ttl": f"{ttl_s}s"}).json()["id"]
    node.ask_settled("PUT", f"/kv/leased?lease={lease}", b"x")
    for _ in range(7):
        restart()
        time.sleep(ttl_s / 2)
    asked = time.monotonic()
    if node.ask_settled("POST", f"/leases/{lease}/renew").status != 200:
        return None
    node.kill()
    return asked + ttl_s


def a_lease_that_was_overdue_and_renewed_in_memory_does_not_end_early() -> None:
    """Each restart of 0.6 extends a lease, so its stored deadline falls far behind."""
    with old_cluster(1) as cluster:
        node, = cluster.nodes
        promised = wait_for(functools.partial(renew_overdue_lease, node, 3), "a renewal")
        cluster.start()
        wait_for(lambda: node.get("leased") is None, "the end of the lease")
        assert time.monotonic() >= promised


tap = Tap()
tap.run(a_killed_cluster_keeps_its_keys_and_revisions_and_gets_all_features)
tap.run(the_side_with_the_majority_serves_and_the_other_keeps_its_data)
tap.run(an_old_node_cannot_join)
if MINOR == 6:
    tap.run(a_lease_that_was_overdue_and_renewed_in_memory_does_not_end_early)
tap.finish()
