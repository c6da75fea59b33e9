"""Clients outlast the five seconds for which the resolver waits for a dead first name server."""
# needs: module:h11 namespace:mount namespace:net
# stages: gcc
import concurrent.futures
import os
import socket
import subprocess
import sys
import threading
from pathlib import Path

from nodes import SRCDIR, WORK, Cluster, Tap, equal, tests_of, wait_for

sys.path.insert(0, SRCDIR + "/contrib/python")
import dkv  # noqa: E402


def answer_with_loopback(server):
    while True:
        query, sender = server.recvfrom(512)
        question = query[12:query.index(0, 12) + 5]
        # Only a question of type A gets a record.
        record = bytes.fromhex("c00c 0001 0001 0000003c 0004 7f000001") if question[-3] == 1 else b""
        counts = bytes([0, 1, 0, bool(record), 0, 0, 0, 0])
        server.sendto(query[:2] + b"\x81\x80" + counts + question + record, sender)


class Named(Cluster):
    def configuration(self, node):
        return super().configuration(node) + (f"[http]\nadvertise = {node.name}.dkv.test:{node.port}\n"
                                              "allowed_hosts = n1.dkv.test, n2.dkv.test\n")


def test_commands_succeed_within_the_default_timeout():
    with socket.socket(type=socket.SOCK_DGRAM) as dead, Named(2) as cluster:
        working = socket.socket(type=socket.SOCK_DGRAM)
        dead.bind(("127.0.0.53", 53))
        working.bind(("127.0.0.54", 53))
        threading.Thread(target=answer_with_loopback, args=[working], daemon=True).start()
        resolver = Path(WORK, "resolv.conf")
        resolver.write_text("nameserver 127.0.0.53\nnameserver 127.0.0.54\n")
        subprocess.run(["mount", "--bind", resolver, "/etc/resolv.conf"], check=True)
        first = cluster.nodes[0]
        first.put("k", "v")
        first.put("app/A", "1")
        names = ",".join(f"{node.name}.dkv.test:{node.port}" for node in cluster.nodes)

        def succeeds(endpoints, *words):
            result = subprocess.run([os.environ["TEST_DKVCTL"], "--endpoints", endpoints, *words], capture_output=True,
                                    env=dict(os.environ, DKVCTL_TIMEOUT=""))
            return result.returncode == 0 and b"warning" not in result.stderr

        commands = [(names, "get", "k"), (names, "lock", "job", "--", "true"), (names, "status"),
                    (names, "watch", "--initial", "--count", "1", "k"), (first.url, "slowlog"),
                    (f"n1.dkv.test:{first.port},127.0.0.1:1", "export"), (names, "health"),
                    (names, "run", "--stale", "app/", "--", "true")]
        with concurrent.futures.ThreadPoolExecutor(len(commands)) as threads:
            # A stall of a busy machine can use up the rest of the timeout.
            done = threads.map(lambda command: wait_for(lambda: succeeds(*command), str(command)), commands)
            equal(dkv.Client(names, timeout=60).get("k").value, b"v")
            assert all(done)


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
