"""A node warns before the table of tokens, users and roles is full."""
import os
import subprocess

from nodes import Cluster, Node, Tap, equal, tests_of, wait_for

KIND = "token_table_almost_full"


def warned_by(node: Node) -> list[str]:
    return sorted(w["member"] for w in node.ask_settled("GET", "/node").json()["warnings"] if w["kind"] == KIND)


def metric(node: Node) -> str:
    lines = node.ask("GET", "/metrics").body.decode().splitlines()
    return next(line for line in lines if f'kind="{KIND}"' in line and 'source="self"' in line).split()[-1]


def create(node: Node, number: int) -> int:
    """Each token takes a little over a twentieth of the table."""
    return node.ask_settled("PUT", f"/access/tokens/t{number}", {"rules": ["allow read " + "k" * 858 + "/"]}).status


def test_status_and_metrics_say_when_the_table_is_four_fifths_full() -> None:
    with Cluster(3, conf="[cluster]\nvalue_max = 20KiB\n", tokens=True) as cluster:
        node = cluster.leader()
        for number in range(15):
            equal(create(node, number), 201)
        equal((warned_by(node), metric(node)), ([], "0"))
        equal(create(node, 15), 201)
        wait_for(lambda: warned_by(node) == ["n1", "n2", "n3"], "the warning of each member")
        equal(metric(node), "1")
        status = subprocess.run([os.environ["TEST_DKVCTL"], "status"], capture_output=True, text=True, env={
            **os.environ, "DKVCTL_ENDPOINTS": f"127.0.0.1:{node.port}", "DKVCTL_TOKEN": cluster.token})
        equal((status.stdout + status.stderr).count("Tokens, users and roles take"), 1)
        equal([create(node, number) for number in range(16, 20)], [201, 201, 201, 413])
        for number in range(4):
            node.ask_settled("DELETE", f"/access/tokens/t{number}")
        wait_for(lambda: not warned_by(node), "the end of the warning")


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
