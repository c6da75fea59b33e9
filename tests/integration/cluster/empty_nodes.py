"""With the defaults, nodes without data neither replace a cluster nor cost it its quorum."""
import shutil
from pathlib import Path

from nodes import Cluster, Tap, equal, tests_of, wait_for


def test_two_wiped_nodes_of_three_wait_for_the_third():
    with Cluster(3, conf="[raft]\nelection_timeout = 1s") as cluster:
        *wiped, third = cluster.nodes
        third.put("key", "value")
        for node in cluster.nodes:
            node.kill()
        for node in wiped:
            shutil.rmtree(node.path)
            Path(node.path + ".log").unlink()
            node.start()
        for node in wiped:
            wait_for(lambda: "node.awaits_peers" in Path(node.path + ".log").read_text())
        # The request waits for a leader for several election timeouts.
        equal(wiped[0].ask("GET", "/kv/key").status, 503)


def test_a_node_can_join_as_a_learner_through_a_follower():
    with Cluster(3, conf="[cluster]\nauto_join = yes") as cluster:
        leader, follower = cluster.leader(), cluster.follower()
        cluster.conf += "\nlearner = yes"
        cluster.peers = f"{follower.name}={follower.peer}"
        learner = cluster.start_joining()
        wait_for(learner.is_ready)
        cluster.conf = cluster.conf.replace("learner = yes", "learner = no")
        voter = cluster.start_joining()

        def roles():
            members = leader.ask_settled("GET", "/cluster/members").json()["members"]
            return {member["name"]: member["role"] for member in members}
        wait_for(lambda: roles().get(voter.name) == "voter")
        equal(roles()[learner.name], "learner")


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
