"""No command takes a page that mixes revisions for the state at one."""
# needs: plugin:delay
# stages: gcc full:asan
import os
import subprocess
import threading

import dkvctl
from nodes import Cluster, Tap, equal, tests_of, wait_for

# While one scan is delayed, the writes push its revision out of the history.
FORGETFUL = ('[storage "slow"]\nplugin = delay\nwraps = memory\nscan_delay = 100ms\n'
             "[history]\nmax_size = 64KiB\ndisk_size = 0\n")


def is_refused(node, *args):
    result = subprocess.run(dkvctl.command([node], *args), env=dkvctl.environment(), capture_output=True, text=True)
    return result.returncode == 1 and result.stdout == "" and "has interrupted the list" in result.stderr


def test_a_page_that_is_not_exact_is_refused():
    with Cluster(1, "slow", FORGETFUL) as cluster:
        node, is_over = cluster.leader(), threading.Event()
        node.put("a/key", "value")

        def write():
            while not is_over.wait(0.01):
                node.put("noise", os.urandom(150_000))

        writer = threading.Thread(target=write)
        writer.start()
        try:
            for args in ["list", "a/"], ["export", "a/"], ["run", "a/", "--", "echo", "ran"]:
                wait_for(lambda: is_refused(node, *args), f"a refusal of {args[0]}")
        finally:
            is_over.set()
            writer.join()
        equal(dkvctl.run([node], "list", "a/").stdout, "a/key\n")


def test_a_node_that_has_applied_nothing_lists_no_keys():
    cluster = Cluster(3)
    node = cluster.nodes[0]
    node.start()
    wait_for(lambda: subprocess.run(dkvctl.command([node], "count", "--stale"), capture_output=True).returncode == 0)
    equal(dkvctl.run([node], "list", "--stale").stdout, "")
    node.stop()


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
