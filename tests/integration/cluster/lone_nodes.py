"""Nodes that have run alone get one cluster.peers, and do not serve as several clusters.

Clusters that only share an address are no such case."""
# needs: plugin:lmdb
# stages: gcc full:asan
from buckets import dkvctl, expect, new_directory
from lone_lib import Singles, conflict, expect_advice, expect_fence, expect_one_cluster, expect_wait, let_in
from mixed_cluster import log_of
from nodes import Cluster, Tap, equal, tests_of, wait_for


def test_unwritten_nodes_wait_for_all_and_form_one_cluster() -> None:
    with Singles(3) as cluster:
        for node in cluster.nodes[:2]:
            cluster.restart([node], cluster.nodes)
            expect_wait(node)
        cluster.restart(cluster.nodes[2:], cluster.nodes)
        expect_one_cluster(cluster.nodes)


def test_status_names_the_setting_that_prevents_a_bootstrap() -> None:
    with Singles(3) as cluster:
        *new, unwritten = cluster.nodes
        for node in new:
            node.wipe()
        cluster.restart([unwritten], cluster.nodes)
        expect_advice(cluster.nodes, "Start dkvd on n1, n2 if", without="remove cluster.join")
        cluster.restart(new[:1], [unwritten], key="join")
        expect_advice(cluster.nodes, "Start dkvd on n2 if", without="All nodes answer")
        cluster.restart(new[1:], [unwritten], key="join")
        expect_advice(cluster.nodes, "remove cluster.join", without="Start")
        expect_advice([unwritten], "none has cluster.join", without="Start all")
        expect_advice(new[:1], "dkvctl members add", without="Start")
        expect_wait(unwritten)
        cluster.restart(cluster.nodes, cluster.nodes)
        expect_one_cluster(cluster.nodes)


def test_the_older_data_serves_and_an_unwritten_node_joins_it() -> None:
    with Singles(3) as cluster:
        unwritten, older, younger = cluster.nodes
        older.put("key", "older")
        younger.put("key", "younger")
        cluster.restart(cluster.nodes, cluster.nodes)
        expect_fence(younger)
        wait_for(lambda: conflict(older).get("other_state") == "fenced")
        let_in(older, unwritten)
        equal(unwritten.get("key"), b"older")
        older.stop()
        unwritten.stop()
        wait_for(lambda: younger.ask("DELETE", "/cluster/conflict").status == 200)
        equal(younger.get("key"), b"younger")


def test_an_older_node_without_keys_yields() -> None:
    with Singles(2) as cluster:
        spare, real = cluster.nodes
        spare.put("key", "spare")
        spare.ask_settled("DELETE", "/kv/key")
        spare.ask_settled("POST", "/leases", {"ttl": "1h"})
        real.put("key", "real")
        cluster.restart([real, spare], cluster.nodes)
        expect_fence(spare)
        wait_for(lambda: conflict(real).get("other_state") == "fenced")
        equal(real.get("key"), b"real")


def set_address(cluster: Cluster, index: int, address: str) -> None:
    cluster.nodes[index].peer = address
    cluster.peers = ", ".join(f"{node.name}={node.peer}" for node in cluster.nodes)


def expect_both_serve(caller: Cluster, callee: Cluster) -> None:
    """The first node of `callee` has the address of that of `caller`, which is down."""
    for node in caller.nodes[1:]:
        wait_for(lambda: "is of another cluster that is called" in log_of(node), "the refusal")
    for value, nodes in ("caller", caller.nodes[1:]), ("callee", callee.nodes):
        nodes[0].put("key", value)
        equal([(node.get("key"), conflict(node)) for node in nodes], [(value.encode(), {})] * len(nodes))


def test_a_new_cluster_takes_the_address_of_a_dead_member() -> None:
    with Cluster(3) as old:
        old.nodes[0].kill()
        new = Cluster(2)
        set_address(new, 0, old.nodes[0].peer)
        with new:
            expect_both_serve(old, new)


def test_an_older_cluster_moves_to_the_address_of_a_dead_member() -> None:
    with Cluster(3) as older, Cluster(3) as younger:
        younger.nodes[0].kill()
        older.nodes[0].stop()
        set_address(older, 0, younger.nodes[0].peer)
        for node in older.nodes[1:]:
            node.stop()
        older.start()
        expect_both_serve(younger, older)


def expect_no_second_cluster(count: int, wiped: int, added: int = 0, restores: bool = False) -> None:
    """Wiped nodes keep their addresses, and list none of the others, which are alive after all."""
    with Cluster(count, conf="[raft]\nelection_timeout = 1s\n") as old:
        new, survivors = Cluster(wiped + added, conf=old.conf), old.nodes[wiped:]
        old.nodes[0].put("key", "old")
        if restores:
            backup = new_directory() / "backup"
            expect(dkvctl(old.nodes[0], "snapshot", "save", backup), 0)
            new.conf += f"[backup]\nrestore_from = {backup}\n"
        for index, node in enumerate(old.nodes[:wiped]):
            node.kill()
            set_address(new, index, node.peer)
        for node in survivors:
            node.pause()
        with new:
            for node in survivors:
                node.resume()
            for node in new.nodes:
                expect_fence(node)
            equal(survivors[0].get("key"), b"old")


def test_one_wiped_node_of_three_is_fenced() -> None:
    expect_no_second_cluster(3, wiped=1)


def test_two_wiped_nodes_of_five_are_fenced() -> None:
    expect_no_second_cluster(5, wiped=2)


def test_a_cluster_from_a_backup_is_fenced_by_one_address() -> None:
    expect_no_second_cluster(3, wiped=1, added=1, restores=True)


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
