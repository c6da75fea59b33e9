"""What workers report while the Raft thread of their node is stalled."""
# needs: plugin:lmdb
# stages: full:gcc
import contextlib
import ctypes
import os

from nodes import Cluster, Tap, equal, tests_of, wait_for

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
libc = ctypes.CDLL(None, use_errno=True)


def ptrace(request, thread):
    equal(libc.ptrace(request, thread, None, None), 0, os.strerror(ctypes.get_errno()))


@contextlib.contextmanager
def raft_thread_stopped(node):
    """A signal would stop all threads."""
    thread = node.process.pid
    ptrace(PTRACE_SEIZE, thread)
    ptrace(PTRACE_INTERRUPT, thread)
    os.waitpid(thread, 0)
    try:
        yield
    finally:
        ptrace(PTRACE_DETACH, thread)


def contact_ms(node):
    return int(node.ask("GET", "/kv/key?consistency=stale").headers["Dkv-Leader-Contact-Ms"])


def test_the_stale_reads_of_a_stalled_leader_age():
    with Cluster(3, "lmdb", "[threads]\nworkers = 2\n") as cluster:
        cluster.leader().put("key", "old")
        leader = cluster.leader()
        with raft_thread_stopped(leader):
            next(node for node in cluster.nodes if node is not leader).put("key", "new")
            wait_for(lambda: contact_ms(leader) >= 1000, "the age of a stale read")
        wait_for(lambda: contact_ms(cluster.leader()) == 0, "a leader in contact with its quorum")


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
