"""How many gRPC clients one node serves at once in a cgroup of 256 MiB."""
import concurrent.futures
import contextlib
import functools
import resource
import threading
from typing import Optional

import values
from cgroup import Cgroup
from client import Status
from installed import InstalledNode, running
from messages import pb
from nodes import equal
from raw import WINDOW_DEFAULT, WINDOW_LARGE, Connection, Stream, framed
from rounds import Figures

OK = Status(0, "")
DEADLINE_S = 10


class Clients(contextlib.ExitStack):
    """Their number grows in steps, so that a node which is killed keeps the result of the step before."""
    steps: tuple[int, ...]
    window = WINDOW_LARGE

    def __init__(self, node: InstalledNode) -> None:
        super().__init__()
        self.node = node
        self.connections: list[Connection] = []

    def connect(self, count: int) -> None:
        """Stops at the first connection that the node refuses."""
        with contextlib.suppress(ConnectionError, TimeoutError):
            while len(self.connections) < count:
                connection = self.enter_context(Connection(self.node.etcd, self.window))
                if connection.closed:
                    return
                connection.socket.settimeout(DEADLINE_S)
                self.connections.append(connection)

    def served(self, count: int) -> int:
        raise NotImplementedError


class Connections(Clients):
    """A connection counts if it answers a get after all have been opened."""
    steps = 250, 1000, 1500

    def served(self, count: int) -> int:
        self.connect(count)
        get = framed(pb.RangeRequest(key=b"key"))
        return sum(connection.call("Range", get).status() == OK for connection in self.connections)


class Watches(Clients):
    """They have a key each, and share a stream. They count if the newest gets its event, and none is canceled."""
    steps = 4000, 8000, 16000, 32000, 48000, 64000
    BATCH = 500
    stream: Optional[Stream] = None
    created = 0

    @staticmethod
    @functools.cache
    def requests(first: int) -> bytes:
        return b"".join(framed(pb.WatchRequest(create_request={"key": b"%d" % key}))
                        for key in range(first, first + Watches.BATCH))

    def receive(self, count: int) -> list:
        """Returns fewer messages if the stream ends."""
        def has_all() -> bool:
            data = self.stream.data
            while len(data) >= (end := 5 + int.from_bytes(data[1:5], "big")):
                messages.append(pb.WatchResponse.FromString(bytes(data[5:end])))
                del data[:end]
            return len(messages) >= count or self.stream.ended

        messages: list = []
        self.connections[0].read_until(has_all)
        return messages

    def served(self, count: int) -> int:
        self.connect(1)
        connection = self.connections[0]
        self.stream = self.stream or connection.open("Watch", end=False)
        for first in range(self.created, count, self.BATCH):
            connection.send(self.stream, self.requests(first))
            answers = self.receive(self.BATCH)
            if not all(answer.created for answer in answers):
                return 0
            self.created += sum(not answer.canceled for answer in answers)
            if self.created < first + self.BATCH:
                break
        if connection.call("Put", framed(pb.PutRequest(key=b"%d" % (self.created - 1)))).status() != OK:
            return 0
        return self.created if [len(answer.events) for answer in self.receive(1)] == [1] else 0


class Lists(Clients):
    """Each client asks for the same 2 MB on its own connection, and does not retry.

    Loopback would take each answer before the next is built. So clients widen their flow-control windows only when
    all answers have begun, or none has for OVERLAP_S, which lets a node serve them in turn."""
    steps = 10, 40
    window = WINDOW_DEFAULT
    OVERLAP_S = 0.5
    KEYS = 400

    def __init__(self, node: InstalledNode) -> None:
        super().__init__(node)
        puts = [{"request_put": {"key": b"a%d" % key, "value": values.incompressible(key, 0)}}
                for key in range(self.KEYS)]
        with Connection(node.etcd) as connection:
            for first in range(0, self.KEYS, 100):
                equal(connection.call("Txn", framed(pb.TxnRequest(success=puts[first:first + 100]))).status(), OK)

    def is_complete(self, connection: Connection, stream: Stream) -> bool:
        def has_ended() -> bool:
            sizes.append(len(stream.data))
            stream.data.clear()
            return stream.ended

        sizes: list[int] = []
        connection.grant(stream.number, WINDOW_LARGE)
        connection.read_until(has_ended)
        return stream.status() == OK and sum(sizes) > self.KEYS * values.LARGE_BYTES

    def served(self, count: int) -> int:
        def read(connection: Connection, stream: Stream) -> bool:
            connection.read_until(lambda: stream.data or stream.ended)
            begun.release()
            may_finish.wait(DEADLINE_S)
            return self.is_complete(connection, stream)

        self.connect(count)
        begun, may_finish = threading.Semaphore(0), threading.Event()
        request = framed(pb.RangeRequest(key=b"a", range_end=b"b"))
        streams = [connection.open("Range", request) for connection in self.connections]
        with concurrent.futures.ThreadPoolExecutor(count) as readers:
            results = readers.map(read, self.connections, streams)
            for _ in streams:
                if not begun.acquire(timeout=self.OVERLAP_S):
                    break
            may_finish.set()
            return sum(results)


def measure(storage: str, kind: type[Clients], prefix: str) -> Figures:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    assert files_max > 3 * Connections.steps[-1], f"the hard limit of {files_max} open files is too low"
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    most = 0
    with Cgroup("bench").made() as cgroup, running(prefix, 1, storage, cgroup) as cluster:
        with kind(cluster.nodes[0]) as clients, contextlib.suppress(TimeoutError):
            for count in kind.steps:
                served = clients.served(count)
                if clients.node.process.poll() is None:
                    most = max(most, served)
                if most < count:
                    break
    assert most > 0, "no client was served"
    yield most
