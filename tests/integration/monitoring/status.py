"""`dkvctl status` and the log say what clients get."""
# needs: plugin:lmdb
import json
import os
import pathlib
import random
import shutil
import subprocess

from nodes import Cluster, Node, Tap, equal, tests_of, wait_for

SHORT_LOG = "[snapshot]\nlog_size = 4MiB\nkeep_size = 0B\ncatch_up_size = 0B\n"


def status(*nodes: Node) -> dict:
    endpoints = ",".join(node.url for node in nodes)
    done = subprocess.run([os.environ["TEST_DKVCTL"], "--endpoints", endpoints, "status", "-o", "json"],
                          capture_output=True)
    report = json.loads(done.stdout or '{"health": null}')
    equal(done.returncode == 0, report["health"] == "healthy")
    return report


def log_of(node: Node) -> str:
    return pathlib.Path(node.path + ".log").read_text()


def test_a_planned_transfer_logs_no_warning() -> None:
    with Cluster(3) as cluster:
        def is_quiet() -> bool:
            """A stall of a busy machine can cause a real election, so it is tried again."""
            starts = {node: len(log_of(node)) for node in cluster.nodes}
            target = cluster.follower()
            target.ask("POST", "/cluster/leader", {"name": target.name})
            wait_for(lambda: status(target)["health"] == "healthy")
            lines = "".join(log_of(node)[start:] for node, start in starts.items())
            return "raft.stepped_down" in lines and " warn " not in lines.lower()

        wait_for(is_quiet, "a transfer without a warning")
        follower = cluster.follower()
        cluster.leader().kill()
        wait_for(lambda: any(" warn " in line.lower() and "raft.leader_lost" in line
                             for line in log_of(follower).splitlines()), "the warning of a failover")


def test_the_last_member_with_the_history_leaves_after_passing_it_on() -> None:
    with Cluster(1, "lmdb", SHORT_LOG) as cluster:
        old = cluster.nodes[0]
        old.put("key", "first")
        revision = old.ask("GET", "/node").json()["revision"]
        for i in range(30):
            old.put("key", random.Random(i).randbytes(1000000))
        new = cluster.start_joining()
        wait_for(lambda: old.ask("POST", "/cluster/replace", {"old": old.name, "new": new.name}).status == 200)
        old.process.wait()
        wait_for(lambda: status(new)["health"] == "healthy")
        equal(new.ask("GET", f"/kv/key?revision={revision}").body, b"first")


def test_a_full_node_is_ready_and_its_cluster_unavailable() -> None:
    with Cluster(1, "lmdb", '[storage "lmdb"]\nmap_size = 16MiB\n') as cluster:
        node, values = cluster.nodes[0], random.Random(1)
        assert b"\ndkv_takes_writes 1\n" in node.ask("GET", "/metrics").body
        wait_for(lambda: node.ask("PUT", f"/kv/{values.random()}", values.randbytes(500000)).status == 507)
        wait_for(lambda: status(node).get("summary") == "0 of 1 voter ok; it has no space for new values.")
        equal(status(node)["health"], "unavailable")
        metrics = node.ask("GET", "/metrics").body
        assert b"\ndkv_takes_writes 0\n" in metrics and b"\ndkv_member_ok 0\n" in metrics
        wait_for(node.is_ready)


def test_a_survivor_is_not_named_beside_a_member_that_it_has_missed() -> None:
    with Cluster(3, "lmdb", "[cluster]\nauto_join = yes\n") as cluster:
        n1, n2, n3 = cluster.nodes
        n1.put("early", "1")
        equal(n3.get("early"), b"1")
        n3.stop()
        n4 = cluster.start_joining()
        wait_for(n4.is_ready)
        n1.put("late", "1")
        equal(n4.get("late"), b"1")
        for node in n1, n2, n4:
            node.kill()
        for node in n1, n2:
            shutil.rmtree(node.path)
        for node in cluster.nodes:
            node.start()
        wait_for(lambda: all(node.listens() for node in cluster.nodes))
        wait_for(lambda: n3.ask("GET", "/node").json()["unknown_member"] == "n4", "the call of n4")
        steps = " ".join(status(n3, n1, n2)["next_steps"])
        assert "n4 may have later writes" in steps and "go on alone" not in steps, steps
        wait_for(lambda: "let n4 go on alone" in " ".join(status(*cluster.nodes)["next_steps"]))


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
