"""More ways in which nodes that have run alone meet: late, after a crash, or beside a larger cluster."""
# needs: plugin:lmdb plugin:tls
# stages: full:gcc full:asan
import os
import re
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from lone_lib import Singles, conflict, expect_advice, expect_fence, expect_one_cluster, expect_wait, let_in, view
from nodes import PATIENCE_S, Cluster, Tap, equal, tests_of, wait_for


def test_only_one_of_three_with_data_grants_a_lock_on_tls() -> None:
    with Singles(3, "lmdb", tls=True) as cluster:
        for node in cluster.nodes:
            node.put("key", node.name)
        cluster.restart(cluster.nodes[::-1], cluster.nodes)
        for node in cluster.nodes[1:]:
            expect_fence(node)
        assert cluster.nodes[0].ask_settled("POST", "/lock/job?ttl=5m", "n1").status in (200, 201)


def test_an_unwritten_node_comes_late_to_fresh_ones() -> None:
    for bootstrap in ("all", "yes"):
        with Singles(3, "lmdb", tls=True) as cluster:
            late, *fresh = cluster.nodes
            for node in fresh:
                node.wipe()
            cluster.restart(fresh, cluster.nodes, bootstrap=bootstrap)
            wait_for(lambda: all(node.is_ready() if bootstrap == "yes" else view(node) for node in fresh))
            cluster.restart([late], cluster.nodes, bootstrap=bootstrap)
            expect_one_cluster(cluster.nodes)
            equal([conflict(node) for node in cluster.nodes], [{}] * 3)


def test_status_leads_from_bootstrap_no_to_a_cluster() -> None:
    with Singles(3) as cluster:
        for node in cluster.nodes[1:]:
            node.wipe()
        cluster.restart(cluster.nodes, cluster.nodes, bootstrap="no")
        expect_advice(cluster.nodes, "set cluster.bootstrap = all", without="Start")
        cluster.restart(cluster.nodes, cluster.nodes)
        expect_one_cluster(cluster.nodes)


def test_status_names_lists_of_peers_that_differ() -> None:
    with Singles(3) as cluster:
        first, *others = cluster.nodes
        cluster.restart([first], cluster.nodes)
        for node in others:
            cluster.restart([node], [first, node])
        expect_advice(cluster.nodes, "the same cluster.name and cluster.peers", without="Start")


def test_status_does_not_advise_starting_a_member_that_answers() -> None:
    with Singles(3) as cluster:
        *kept, lost = cluster.nodes
        cluster.restart(cluster.nodes, cluster.nodes)
        expect_one_cluster(cluster.nodes)
        lost.wipe()
        expect_advice(cluster.nodes, "Check that dkvd runs on n3", without="no contact")
        cluster.restart([lost], kept, key="join")
        expect_advice(cluster.nodes, "n3 asks to join", without="Check that")


def test_status_does_not_advise_starting_members_that_refuse_it() -> None:
    with Singles(3) as cluster:
        cluster.restart(cluster.nodes, cluster.nodes)
        expect_one_cluster(cluster.nodes)
        token_file = cluster.directory + "/token"
        subprocess.run([os.environ["TEST_DKVD"], "--make-token", token_file], check=True, capture_output=True)
        cluster.conf += f"\n[access]\nmode = token\ntoken_file = {token_file}\n"
        for node in cluster.nodes[1:]:
            node.wipe()
            node.lines = ""
            node.start()
        expect_advice(cluster.nodes, "A server answers for n2, n3", without="Start dkvd")
        expect_advice(cluster.nodes, "n2 cannot be asked from here: the node needs a token", without="Start dkvd")


def test_status_does_not_advise_starting_members_with_an_untrusted_certificate() -> None:
    with Cluster(3, tls=True) as cluster:
        trusted, cluster.certs = cluster.certs, Cluster(3, tls=True).certs
        for node in cluster.nodes[1:]:
            node.stop()
            node.start()
        cluster.certs = trusted
        with mock.patch.dict(os.environ, DKVCTL_CACERT=trusted + "/ca.pem"):
            expect_advice(cluster.nodes, "A server answers for n2, n3", without="Start dkvd")


def test_any_write_is_kept() -> None:
    for writes in ([("PUT", "/kv/key", "value"), ("DELETE", "/kv/key")],
                   [("POST", "/leases", {"ttl": "1h"})],
                   [("PUT", "/access/tokens/app", {"rules": ["allow write app/"]})]):
        with Singles(2, "lmdb", tokens=True) as cluster:
            other, written = cluster.nodes
            identity = view(written)["identity"]
            for write in writes:
                answer = written.ask_settled(*write)
                assert answer.status < 300, answer.body
            cluster.restart([written], cluster.nodes)
            wait_for(written.is_ready)
            cluster.restart([other], cluster.nodes)
            wait_for(lambda: "node.joins_instead" in Path(other.path + ".log").read_text())
            let_in(written, other)
            equal(view(other)["identity"], identity)


def test_unwritten_nodes_join_a_written_one() -> None:
    with Singles(3) as cluster:
        by_join, first, by_peers = cluster.nodes
        first.put("key", "value")
        cluster.restart([by_join], [first], key="join")
        cluster.restart([by_peers], cluster.nodes, bootstrap="no")
        expect_wait(by_join)
        expect_wait(by_peers)
        cluster.restart([first], [first])
        let_in(first, by_join)
        let_in(first, by_peers)
        equal(by_peers.get("key"), b"value")


def test_an_unwritten_node_may_go_back_and_forth() -> None:
    with Singles(2, "lmdb") as cluster:
        node = cluster.nodes[0]
        for _ in range(2):
            cluster.restart([node], cluster.nodes)
            expect_wait(node)
            cluster.restart([node], [node])
            wait_for(lambda: node.is_ready() and view(node).get("identity"))


def test_a_reset_replaces_no_copy_with_data() -> None:
    with Singles(2, "lmdb") as cluster:
        node = cluster.nodes[0]
        node.put("key", "value")
        node.stop()
        shutil.move(node.path, node.path + ".old")
        cluster.start()
        shutil.move(node.path + ".old", node.path + "/removed")
        kept = Path(node.path, "removed/NODE").read_text()
        cluster.restart([node], cluster.nodes)
        wait_for(lambda: view(node))
        equal(Path(node.path, "removed/NODE").read_text(), kept)


def test_an_unwritten_node_that_has_had_another_member_stays() -> None:
    with Singles(2) as cluster:
        first, other = cluster.nodes
        identity = view(first)["identity"]
        cluster.restart([first], [first])
        cluster.restart([other], [first], key="join")
        wait_for(first.is_ready)
        wait_for(lambda: first.ask("POST", "/cluster/members", {"name": other.name}).status == 200)
        wait_for(other.is_ready)
        wait_for(lambda: first.ask("DELETE", "/cluster/members/" + other.name).status in (200, 404))
        equal(other.process.wait(PATIENCE_S), 0)
        other.kill()
        cluster.restart([first], cluster.nodes)
        wait_for(first.is_ready)
        equal(view(first)["identity"], identity)


def is_held_lock_refused() -> bool:
    with Singles(2) as cluster, ThreadPoolExecutor() as pool:
        holder, late = cluster.nodes
        for node in cluster.nodes:
            node.put("key", "value")
        cluster.restart([holder], cluster.nodes)
        wait_for(holder.is_ready)
        assert holder.ask_settled("POST", "/lock/job?ttl=5m", "n1").status in (200, 201)
        holder.pause()
        cluster.restart([late], cluster.nodes)
        wait_for(lambda: view(late))
        lock = pool.submit(late.ask, "POST", "/lock/job?ttl=5m", "n2")
        time.sleep(0.2)
        stop = pool.submit(late.stop)
        time.sleep(0.2)
        holder.resume()
        stop.result()
        return not lock.exception() and lock.result().status == 503


def test_a_node_that_stops_grants_no_lock_that_it_has_held() -> None:
    # On a busy machine the hold can end before the peer answers, so the attempt is repeated.
    wait_for(is_held_lock_refused, "a refusal")


def test_an_older_single_node_does_not_stop_several() -> None:
    for is_listed in (False, True):
        with Singles(3) as cluster:
            single, *pair = cluster.nodes
            single.put("key", "value")
            cluster.restart(pair, pair)
            expect_one_cluster(pair)
            cluster.restart(cluster.nodes if is_listed else [single], cluster.nodes)
            expect_fence(single)
            expect_one_cluster(pair)


def test_an_older_node_without_keys_does_not_stop_a_cluster_that_has_it_as_a_member() -> None:
    with Singles(3, "lmdb") as cluster:
        spare, *pair = cluster.nodes
        spare.put("key", "spare")
        spare.ask_settled("DELETE", "/kv/key")
        cluster.restart(pair, cluster.nodes, bootstrap="yes")
        expect_one_cluster(pair)
        cluster.restart([spare], cluster.nodes)
        expect_fence(spare)
        wait_for(lambda: conflict(pair[0]).get("other_state") == "fenced")
        expect_one_cluster(pair)


def test_an_older_node_does_not_stop_one_that_does_not_list_it() -> None:
    with Singles(2) as cluster:
        stray, other = cluster.nodes
        for node in cluster.nodes:
            node.put("key", node.name)
        cluster.restart([other], [other])
        cluster.restart([stray], cluster.nodes)
        wait_for(lambda: conflict(stray).get("other_state") == "serving")
        equal((other.get("key"), conflict(other)), (b"n2", {}))
        cluster.restart([stray], [other], key="join")
        expect_fence(stray)


def test_the_younger_of_two_pairs_is_fenced_once_both_list_each_other() -> None:
    with Singles(4) as cluster:
        older, younger = cluster.nodes[:2], cluster.nodes[2:]
        for pair in (older, younger):
            cluster.restart(pair, pair)
            expect_one_cluster(pair)
        cluster.restart(younger, cluster.nodes)
        wait_for(lambda: conflict(younger[0]).get("other_state") == "serving")
        expect_one_cluster(younger)
        cluster.restart(older, cluster.nodes)
        for node in younger:
            expect_fence(node)
        expect_one_cluster(older)


def test_a_stale_line_does_not_fence_the_last_member() -> None:
    with Singles(2) as cluster:
        removed, last = cluster.nodes
        removed.put("key", "value")
        removed.stop()
        shutil.move(removed.path, removed.path + ".older")
        cluster.restart(cluster.nodes, cluster.nodes)
        expect_one_cluster(cluster.nodes)
        equal(last.ask_settled("DELETE", "/cluster/members/n1").status, 200)
        equal(removed.process.wait(), 0)
        removed.wipe()
        shutil.move(removed.path + ".older", removed.path)
        cluster.restart(cluster.nodes, cluster.nodes)
        wait_for(lambda: conflict(removed).get("other_state") == "serving")
        equal((last.get("shared"), conflict(last)), (b"value", {}))


def test_a_start_finishes_a_move_that_a_crash_has_interrupted() -> None:
    with Singles(3, "lmdb") as cluster:
        for node, moved in zip(cluster.nodes, ([], ["wal"], ["wal", "store", "IDENTITY"])):
            path = Path(node.path)
            wait_for((path / "IDENTITY").exists)
            node.kill()
            fields = dict(re.findall(r"^(\w+) = (.*)", (path / "NODE").read_text(), re.M))
            (path / "REJOIN").write_text(f"{fields['cluster_id']} {fields['incarnation']:0>16} 1\n")
            (path / "removed.tmp").mkdir()
            for name in moved:
                (path / name).rename(path / "removed.tmp" / name)
        cluster.restart(cluster.nodes, cluster.nodes)
        expect_one_cluster(cluster.nodes)


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
