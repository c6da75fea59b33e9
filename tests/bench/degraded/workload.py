"""Clients of a Testbed on etcd's API, and the figures of what they were told."""
import concurrent.futures
import dataclasses
import datetime
import itertools
import math
import random
import statistics
import threading
import time
from typing import Any, Callable, Iterable, Iterator

import grpc

from nodes import wait_for
from testbed import Server, Testbed, stub

VALUE_BYTES = 1000
TTL_S = 10
RENEWAL_RETRY_S = 0.5


@dataclasses.dataclass
class Request:
    kind: str
    sent: float
    answered: float = math.inf
    outcome: str = ""

    def __str__(self) -> str:
        """The time of day is in UTC, as in the logs."""
        sent = datetime.datetime.fromtimestamp(time.time() - time.monotonic() + self.sent, datetime.timezone.utc)
        return f"{sent:%T.%f} {self.kind} {self.answered - self.sent:.3f} {self.outcome}"


class Lease:
    """It is renewed as by etcd's Go client: after a third of the TTL, and then repeatedly until an answer comes."""

    def __init__(self, load: "Workload", node: Server) -> None:
        self.load, self.node, self.has_expired = load, node, False
        self.id = wait_for(lambda: node.call("LeaseGrant", TTL=TTL_S), "a lease").ID
        self.renewals = [time.monotonic()]

    def requests(self, broken: threading.Event) -> Iterator[dict]:
        while not broken.is_set():
            if time.monotonic() - self.renewals[-1] >= TTL_S / 3:
                yield {"ID": self.id}
            broken.wait(RENEWAL_RETRY_S)

    def keep_alive(self) -> None:
        while self.load.sleep(RENEWAL_RETRY_S):
            node = self.node if self.node.process else self.load.bed.running()[0]
            broken = threading.Event()
            stream = stub(node.channel.stream_stream, "LeaseKeepAlive")(self.requests(broken))
            self.load.stopped.add_done_callback(lambda _, stream=stream: stream.cancel())
            try:
                for answer in stream:
                    self.has_expired |= answer.TTL <= 0
                    self.renewals.append(time.monotonic())
            except grpc.RpcError:
                pass
            broken.set()

    def is_lost(self) -> bool:
        """The Go client also gives a lease up after a TTL without an answer."""
        return self.has_expired or self.load.longest_gap_s(self.renewals) > TTL_S


class Workload:
    """A context manager. It holds a lease through each node, and sends `rate` puts and as many linearizable gets a
    second to the running nodes in turn. The loop is open, and no request is repeated."""

    def __init__(self, bed: Testbed, rate: int = 15, deadline_s: float = 5, seed: int = 1) -> None:
        self.bed, self.rate, self.deadline_s, self.seed = bed, rate, deadline_s, seed
        self.requests: list[Request] = []
        self.calls: list[grpc.Future] = []
        self.tasks: list[concurrent.futures.Future] = []
        self.threads = concurrent.futures.ThreadPoolExecutor(32)
        self.stopped: concurrent.futures.Future = concurrent.futures.Future()
        self.lag_s = 0.0

    def __enter__(self) -> "Workload":
        self.first_term = self.bed.term()
        self.leases = [Lease(self, node) for node in self.bed.running()]
        self.began = time.monotonic()
        for task in self.send_steadily, *(lease.keep_alive for lease in self.leases):
            self.spawn(task)
        return self

    def __exit__(self, *_: Any) -> None:
        self.ended = time.monotonic()
        self.stopped.set_result(None)
        self.threads.shutdown()
        for task in self.tasks:
            task.result()
        wait_for(lambda: all(request.outcome for request in self.requests), "the last answers")
        self.new_terms = self.bed.term() - self.first_term

    def spawn(self, task: Callable, *args: Any) -> None:
        self.tasks.append(self.threads.submit(task, *args))

    def sleep(self, seconds: float) -> bool:
        """False if the workload has ended."""
        return not concurrent.futures.wait([self.stopped], max(seconds, 0)).done

    def send(self, kind: str, channel: grpc.Channel, deadline_s: float, **fields: Any) -> grpc.Future:
        def record(call: grpc.Future) -> None:
            if call.code() == grpc.StatusCode.OK:
                request.answered = time.monotonic()
            request.outcome = f"{call.code().name} {call.details() or ''}"

        request = Request(kind, time.monotonic())
        self.requests.append(request)
        call = stub(channel.unary_unary, "Range" if kind == "get" else "Put").future(fields, deadline_s)
        call.add_done_callback(record)
        # gRPC cancels a call to which nothing refers.
        self.calls.append(call)
        return call

    def send_steadily(self) -> None:
        choices = random.Random(self.seed)
        for slot in itertools.count():
            # A fixed interval could stay in phase with heartbeats or pauses.
            due = self.began + (slot + choices.random()) / (2 * self.rate)
            if not self.sleep(due - time.monotonic()):
                return
            self.lag_s = max(self.lag_s, time.monotonic() - due)
            nodes = self.bed.running()
            channel = nodes[slot // 2 % len(nodes)].channel
            if slot % 2:
                self.send("get", channel, self.deadline_s, key=b"read")
            else:
                self.send("put", channel, self.deadline_s, key=b"%d" % slot, value=choices.randbytes(VALUE_BYTES))

    def longest_gap_s(self, times: Iterable[float]) -> float:
        marks = sorted([self.began, self.ended, *(at for at in times if self.began < at < self.ended)])
        return max(later - earlier for earlier, later in zip(marks, marks[1:]))

    def of_kind(self, *kinds: str) -> list[Request]:
        return [request for request in self.requests if request.kind in kinds]

    def answered(self, *kinds: str) -> int:
        return sum(request.answered < math.inf for request in self.of_kind(*kinds))

    def median_ms(self, kind: str) -> float:
        """A request that has failed counts as infinitely slow."""
        return 1000 * statistics.median(request.answered - request.sent for request in self.of_kind(kind))

    def figures(self) -> dict[str, float]:
        return {"answered": 100 * self.answered("put", "get", "large") / len(self.requests),
                "pause_s": self.longest_gap_s(request.answered for request in self.of_kind("put")),
                "put_ms": self.median_ms("put"), "get_ms": self.median_ms("get"), "large": self.answered("large"),
                "terms": self.new_terms, "lost": sum(lease.is_lost() for lease in self.leases), "lag_s": self.lag_s}
