"""No command takes a page that mixes revisions for the state at one."""
# needs: plugin:delay
# stages: gcc full:asan
import os
import subprocess
import threading

import dkvctl
from nodes import Cluster, Tap, equal, tests_of, wait_for

# While one scan is delayed, the writes push its revision out of the history.
FORGETFUL = ('[storage "slow"]\nplugin = delay\nwraps = memory\nscan_delay = {}\n'
             "[history]\nmax_size = 64KiB\ndisk_size = 0\n[http]\nrequest_timeout = 30s\n")


def is_refused(node, *args):
    result = subprocess.run(dkvctl.command([node], *args), env=dkvctl.environment(), capture_output=True, text=True)
    return result.returncode == 1 and result.stdout == "" and "has interrupted the list" in result.stderr


def each_command_refuses(scan_delay):
    commands = ["list", "a/"], ["export", "a/"], ["run", "a/", "--", "echo", "ran"]
    with Cluster(1, "slow", FORGETFUL.format(scan_delay)) as cluster:
        node, is_over = cluster.leader(), threading.Event()
        node.put("a/key", "value")

        def write():
            while not is_over.wait(0.01):
                node.put("noise", os.urandom(150_000))

        writer = threading.Thread(target=write)
        writer.start()
        try:
            are_refused = all(any(is_refused(node, *args) for _ in range(3)) for args in commands)
        finally:
            is_over.set()
            writer.join()
        equal(dkvctl.run([node], "list", "a/").stdout, "a/key\n")
        return are_refused


def test_a_page_that_is_not_exact_is_refused():
    # On a busy machine, the writes need longer scans to overtake.
    assert any(each_command_refuses(delay) for delay in ("100ms", "400ms", "1600ms"))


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
