"""The nodes that a shell script has started, for the checks of that script."""
import json
import os
import pathlib

from client import Gateway, Grpc
from messages import pb


class Node:
    def __init__(self, number, description):
        self.name = f"n{number}"
        self.address, self.rest_address, pid = description.split(",")
        self.pid = int(pid)
        self.grpc = Grpc(self.address)

    def rest(self, verb, path, body=None, headers=None):
        """The status and the body of an answer of the native API."""
        with Gateway(self.rest_address) as client:
            return client.http(verb, path, body, headers)

    def state(self):
        return json.loads(self.rest("GET", "/node")[1])

    def signal(self, number):
        assert self.pid > 0, f"{self.name} does not run"
        os.kill(self.pid, number)

    def peak_memory(self):
        status = pathlib.Path(f"/proc/{self.pid}/status").read_text()
        return int(status.split("VmHWM:")[1].split()[0]) * 1024

    def put_all(self, keys, value=b"", lease=0):
        """Writes as few transactions as it can, and returns the last revision."""
        step = max(1, min(128, 1_000_000 // (len(value) + 1)))
        for start in range(0, len(keys), step):
            puts = [{"request_put": {"key": key, "value": value, "lease": lease}} for key in keys[start:start + step]]
            answer = self.grpc.call("Txn", pb.TxnRequest(success=puts))
        return answer.header.revision


class Cluster(Node):
    """Stands for its first node too, because most checks need only one."""

    def __init__(self, work, *descriptions):
        super().__init__(1, descriptions[0])
        self.work = pathlib.Path(work)
        self.nodes = [Node(number, description) for number, description in enumerate(descriptions, 1)]


def numbered(stem, count):
    return [b"%s%05d" % (stem, number) for number in range(count)]


def created(stream):
    """Reads the first answer of a watch, and returns the stream."""
    answer = stream.receive()
    assert getattr(answer, "created", False) and not answer.canceled, f"a watch begins with {answer}"
    return stream
