"""The runtime of Client. It blocks and never suspends, so a whole call runs without a loop or a thread."""
from __future__ import annotations

import functools
import socket
import ssl
import threading
from typing import TYPE_CHECKING, Any, Callable, Coroutine, TypeVar

from ._job import Job
from ._runtime import RECEIVE_BYTES, TIMEOUT_SECONDS_MAX, Runtime, Stream, Work, listen, stop_listening
from ._wait import Event

if TYPE_CHECKING:
    from typing_extensions import ParamSpec
    P = ParamSpec("P")

T = TypeVar("T")


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("a coroutine of Client has awaited something else than its runtime")


def blocking(function: Callable[P, Coroutine[Any, Any, T]]) -> Callable[P, T]:
    @functools.wraps(function)
    def call(*args: P.args, **kwargs: P.kwargs) -> T:
        return run(function(*args, **kwargs))
    # pickle finds a function by these names, which would otherwise lead to the coroutine.
    call.__module__, call.__qualname__ = "dkv", "Client." + function.__name__
    return call


class BlockingStream(Stream):
    def limit(self, timeout: float) -> None:
        # Each change costs a system call.
        if self.socket.gettimeout() != timeout:
            self.socket.settimeout(timeout)

    async def send(self, data: bytes, timeout: float) -> None:
        self.limit(timeout)
        self.socket.sendall(data)

    async def receive(self, timeout: float) -> bytes:
        self.limit(timeout)
        return self.socket.recv(RECEIVE_BYTES)


class BlockingRuntime(Runtime):
    # The program's threads are the limit.
    needs_slots = False
    cleanup_seconds = 3

    async def connect(self, address: tuple[str, int], tls: ssl.SSLContext | None, name: str, timeout: float) -> Stream:
        connection = socket.create_connection(address, timeout)
        try:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return BlockingStream(tls.wrap_socket(connection, server_hostname=name) if tls else connection)
        except BaseException:
            connection.close()
            raise

    async def sleep(self, seconds: float, *events: Event) -> None:
        woken = threading.Event()
        try:
            if listen(events, woken.set) and seconds > 0:
                woken.wait(min(seconds, TIMEOUT_SECONDS_MAX))
        finally:
            stop_listening(events, woken.set)

    async def read_files(self, job: Job[T], timeout: float) -> T:
        return job.function()

    def spawn(self, work: Work, name: str, ended: Event, delay: float = 0) -> None:
        async def perform() -> None:
            try:
                if delay:
                    await self.sleep(delay)
                await work()
            finally:
                ended.set()
        threading.Thread(target=lambda: run(perform()), name="dkv " + name, daemon=True).start()
