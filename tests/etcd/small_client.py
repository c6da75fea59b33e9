"""A client that asks for little. It has its own process, because the threads of a load would delay it."""
import collections
import contextlib
import multiprocessing
import time
from typing import Any, Callable, Iterator

from client import prefix
from leaks import Client
from messages import pb
from nodes import equal, note, wait_for
from raw import framed


def requests_of(client: Client, lease: str) -> Iterator[str]:
    """Yields the name of each request that has succeeded."""
    connection = client.grpc()
    client.call(connection, "Put", framed(pb.PutRequest(key=b"small/key")))
    yield "Put"
    for line in "PUT /kv/small/key", "GET /kv/small/key", "GET /kv/?prefix=small/", f"POST /leases/{lease}/renew":
        client.ask(line)
        yield line
    equal(len(client.call(connection, "Range", framed(pb.RangeRequest(**prefix(b"small/")))).kvs), 1)
    yield "Range"
    request = pb.WatchRequest(create_request={"key": b"small/key", "start_revision": 1})
    watch = client.open(connection, "Watch", framed(request))
    connection.read_until(lambda: any(answer.events for answer in watch.messages()))
    yield "Watch from the past"


@contextlib.contextmanager
def small_client(node: Any) -> Iterator[Callable[[], None]]:
    """The context's function waits for a round without a failure. On a busy machine, other rounds may time out."""
    def run() -> None:
        longest: dict[str, float] = collections.defaultdict(float)
        lease = Client(node, "127.0.0.200", "").grant()
        while not is_over.wait(0.1):
            with Client(node, "127.0.0.200", "") as client:
                begun = time.monotonic()
                try:
                    for name in requests_of(client, lease):
                        longest[name], begun = max(longest[name], time.monotonic() - begun), time.monotonic()
                    has_round.set()
                except AssertionError as failure:
                    note(f"the small client failed after {time.monotonic() - begun:.1f} s: {failure}")
        note("the longest waits: " + ", ".join(f"{name} {seconds:.1f} s" for name, seconds in longest.items()))

    def await_round() -> None:
        has_round.clear()
        wait_for(lambda: has_round.is_set() or not process.is_alive(), "the small client")

    forks = multiprocessing.get_context("fork")
    is_over, has_round, process = forks.Event(), forks.Event(), forks.Process(target=run)
    process.start()
    try:
        await_round()
        yield await_round
    finally:
        is_over.set()
        process.join()
    equal(process.exitcode, 0, "the exit code of the small client")
