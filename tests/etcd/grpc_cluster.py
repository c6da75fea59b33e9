"""An EtcdCluster whose nodes have a gRPC client, for tests that share one cluster."""
import contextlib
import json
import pathlib

from client import Gateway, Grpc
from etcd_cluster import EtcdCluster, EtcdNode
from messages import pb
from nodes import wait_for


class GrpcNode(EtcdNode):
    # This is appended to the configuration of this node alone.
    conf = ""

    def connect(self):
        return Grpc(self.etcd)

    def rest(self, verb, path, body=None, headers=None):
        """The status and the body of an answer of the native API."""
        with Gateway(f"127.0.0.1:{self.port}") as client:
            return client.http(verb, path, body, headers)

    def state(self):
        return json.loads(self.rest("GET", "/node")[1])

    def log_lines(self, *texts):
        log = pathlib.Path(self.path + ".log").read_text(errors="replace")
        return [line for line in log.splitlines() if all(text in line for text in texts)]

    def await_log(self, *texts):
        """Waits for a line of the log that has all these texts, and returns it."""
        return wait_for(lambda: self.log_lines(*texts), texts)[0]

    def peak_memory(self):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.split("VmHWM:")[1].split()[0]) * 1024

    def put_all(self, keys, value=b"", lease=0):
        """Writes as few transactions as it can, and returns the last revision."""
        step = max(1, min(128, 1_000_000 // (len(value) + 1)))
        for start in range(0, len(keys), step):
            puts = [{"request_put": {"key": key, "value": value, "lease": lease}} for key in keys[start:start + step]]
            answer = self.grpc.call("Txn", pb.TxnRequest(success=puts))
        return answer.header.revision


class GrpcCluster(EtcdCluster):
    node_class = GrpcNode

    def __init__(self, tap, count, storage, conf, **options):
        if "request_timeout" not in conf:
            conf += "\n[http]\nrequest_timeout = 2m"
        super().__init__(count, storage, conf + "\n[raft]\ndisk_stall_timeout = 2m\n", **options)
        self.tap = tap

    def configuration(self, node):
        return super().configuration(node) + node.conf

    def run(self, tests):
        """Each test gets the first node, and its docstring names the result. They share new clients `node.grpc`."""
        assert tests
        with contextlib.ExitStack() as clients:
            for node in self.nodes:
                node.grpc = clients.enter_context(node.connect())
            for test in tests:
                self.tap.run(test, self.nodes[0], title=test.__doc__)


def numbered(stem, count):
    return [b"%s%05d" % (stem, number) for number in range(count)]


def created(stream):
    """Reads the first answer of a watch, and returns the stream."""
    answer = stream.receive()
    assert getattr(answer, "created", False) and not answer.canceled, f"a watch begins with {answer}"
    return stream
