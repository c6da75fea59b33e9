"""A member that catches up.  A relay in front of its peer port keeps it from finishing."""
import http.client
import random
import socket
import socketserver
import struct
import threading
from concurrent.futures import ThreadPoolExecutor

from nodes import Cluster, free_port, wait_for
from test_cluster import row

SETTINGS = "[snapshot]\nlog_size = 4MiB\nkeep_size = 0B\ncatch_up_size = 0B\n"
HEADER_BYTES, FRAME_PART = 24, 11


class Forwarder(socketserver.StreamRequestHandler):
    def handle(self):
        try:
            with socket.create_connection(("127.0.0.1", self.server.target)) as target:
                threading.Thread(target=self.answer, args=(target,), daemon=True).start()
                self.forward(target)
        except OSError:
            pass

    def answer(self, target):
        try:
            while data := target.recv(4096):
                self.request.sendall(data)
            self.request.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass

    def forward(self, target):
        held = []
        while len(header := self.rfile.read(HEADER_BYTES)) == HEADER_BYTES:
            kind, length = struct.unpack_from("<BI", header, 3)
            frame = header + self.rfile.read(length)
            if kind == FRAME_PART or length > 1024:
                held.append(frame)
            else:
                target.sendall(frame)
            while held and self.server.allowance > 0:
                self.server.allowance -= len(held[0])
                target.sendall(held.pop(0))


class Relay(socketserver.ThreadingTCPServer):
    """Passes small frames such as heartbeats, and of the large ones only `allowance` bytes."""
    allow_reuse_address = daemon_threads = True

    def __init__(self, cluster, node):
        super().__init__(("127.0.0.1", free_port()), Forwarder)
        self.target, self.allowance = int(node.peer.split(":")[1]), float("inf")
        cluster.peers = cluster.peers.replace(node.peer, "%s:%d" % self.server_address)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def write_entries(node, count):
    def write(count):
        connection = http.client.HTTPConnection("127.0.0.1", node.port)
        while count > 0:
            connection.request("PUT", "/kv/entry", b"")
            answer = connection.getresponse()
            answer.read()
            assert answer.status in (201, 204, 503, 504), answer.status
            count -= answer.status < 300
        connection.close()

    with ThreadPoolExecutor(50) as pool:
        list(pool.map(write, [count // 50] * 50))


def test_a_member_that_is_catching_up(browser, _):
    cluster = Cluster(3, "trie", SETTINGS)
    late = cluster.nodes[2]
    with Relay(cluster, late) as relay, cluster:
        late.kill()
        write_entries(cluster.leader(), 500)
        relay.allowance = 0
        late.start()
        browser.open(cluster.nodes[0])
        browser.expect(row(late), "lagging")
        browser.expect("#advice", f"Check the disk and the network of {late.name}")

        # Once the log is compacted, only a snapshot can bring the member up to date.
        late.kill()
        for i in range(20):
            cluster.leader().put(f"large/{i}", random.Random(i).randbytes(1000000))
        late.start()
        browser.expect(row(late), "syncing")
        browser.expect("#verdict", "is degraded")
        browser.expect("#advice", f"Wait for the snapshot to reach {late.name}")

        def has_progress():
            # Only the leader knows it, and an election starts the transfer again.
            leader = cluster.leader()
            transfers = [peer["snapshot"] for peer in leader.ask("GET", "/node").json()["peers"]]
            if not any(transfer and transfer["sent_bytes"] for transfer in transfers):
                relay.allowance = 256 << 10
                return False
            browser.open(leader)
            return any("%, about" in text for text in browser.texts(row(late)))
        wait_for(has_progress, "the progress of the snapshot")
        relay.allowance = float("inf")
        browser.expect("#verdict", "is healthy")
        browser.expect_gone("#advice *")
        browser.reset()
