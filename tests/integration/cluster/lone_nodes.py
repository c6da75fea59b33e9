"""Nodes that have run alone get one cluster.peers, and do not serve as several clusters."""
# needs: plugin:lmdb
# stages: gcc full:asan
from lone_lib import Singles, conflict, expect_advice, expect_fence, expect_one_cluster, expect_wait, let_in
from nodes import Tap, equal, tests_of, wait_for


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
        expect_advice(cluster.nodes, "Start dkvd on n2 if", without="All nodes")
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


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
