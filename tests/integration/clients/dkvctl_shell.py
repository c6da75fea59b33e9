"""The commands that dkvctl prints work in any POSIX shell, and run nothing of a key or value."""
# needs: curl
import os
import subprocess
from pathlib import Path

import dkvctl
from nodes import WORK, Cluster, Node, Tap, equal, tests_of

TEXTS = ["o'brien", "x';touch ran #", "$(touch ran)`touch ran`", "a\\'b\\n\"!%s",
         "-\u202e'%d\\101!)\";touch ran;\u0085"]


def run_in(shell: str, line: str) -> None:
    script = f'dkvctl() {{ "$TEST_DKVCTL" --yes "$@"; }}\n{line}'
    subprocess.run([shell, "-c", script], cwd=WORK, env=dkvctl.environment(), check=True, capture_output=True)
    assert not os.path.exists(Path(WORK, "ran")), line


def test_the_undo_of_a_delete_restores_its_keys(node: Node) -> None:
    for shell in "sh", "bash":
        for text in TEXTS:
            node.put(text + "/key", "v")
            printed = dkvctl.run([node], "del", "--prefix", "--", text + "/").stderr
            run_in(shell, printed.partition("To undo: ")[2].splitlines()[0])
            equal(node.get(text + "/key"), b"v", text)


def test_the_curl_of_debug_sends_the_same_bytes(node: Node) -> None:
    for shell in "sh", "bash":
        for value in "a\ntouch ran\n\n", "it's\n", "\n", "\033[2J\t7":
            printed = dkvctl.run([node], "--debug", "put", "k", value).stderr
            node.put("k", "other")
            # The node would take a repeated Idempotency-Key for a retry.
            line = printed[printed.rindex("curl "):].partition("\n# 20")[0].replace("Idempotency-Key", "Other-Key")
            assert "\033" not in line
            run_in(shell, line)
            equal(node.get("k"), value.encode())


tap = Tap()
with Cluster(1) as cluster:
    for test in tests_of(dict(globals())):
        tap.run(test, cluster.nodes[0])
tap.finish()
