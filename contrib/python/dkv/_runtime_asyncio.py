"""The runtime of AsyncClient.

It uses plain sockets instead of asyncio's transports. So an idle connection belongs to no loop, and any thread can
close it at once.
"""
from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import ssl
from typing import Any, Callable, Coroutine, TypeVar

from ._job import Job
from ._runtime import RECEIVE_BYTES, TIMEOUT_SECONDS_MAX, Runtime, Stream, Work, listening
from ._wait import Event, shut_down

T = TypeVar("T")
# A socket that always has data never suspends its reader, so that lets the other tasks run after this time.
TURN_SECONDS_MAX = 0.005
# A loop refers to its tasks only weakly.
background: set[asyncio.Task[None]] = set()


class LoopStream(Stream):
    has_timed_out = False
    yielded_at = 0.0

    def time_out(self) -> None:
        self.has_timed_out = True
        shut_down(self.socket)

    async def within(self, loop: asyncio.AbstractEventLoop, timeout: float, operation: Coroutine[Any, Any, T]) -> T:
        """asyncio.wait_for would cost a task, and before Python 3.12 it can swallow a cancellation."""
        timer = loop.call_later(timeout, self.time_out)
        try:
            result = await operation
            if result or not self.has_timed_out:
                return result
        except OSError:
            if not self.has_timed_out:
                raise
        finally:
            timer.cancel()
        raise TimeoutError("timed out")

    async def send(self, data: bytes, timeout: float) -> None:
        try:
            sent = self.socket.send(data)
        except BlockingIOError:
            sent = 0
        if sent < len(data):
            loop = asyncio.get_running_loop()
            await self.within(loop, timeout, loop.sock_sendall(self.socket, memoryview(data)[sent:]))

    async def receive(self, timeout: float) -> bytes:
        loop = asyncio.get_running_loop()
        if loop.time() > self.yielded_at + TURN_SECONDS_MAX:
            await asyncio.sleep(0)
            self.yielded_at = loop.time()
        return await self.within(loop, timeout, loop.sock_recv(self.socket, RECEIVE_BYTES))


class TlsStream(LoopStream):
    def __init__(self, connection: socket.socket, context: ssl.SSLContext, name: str) -> None:
        super().__init__(connection)
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname=name)

    async def flush(self, timeout: float) -> None:
        if self.outgoing.pending:
            await super().send(self.outgoing.read(), timeout)

    async def perform(self, operation: Callable[[], T], timeout: float) -> T:
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                return operation()
            await self.flush(timeout)
            if not (data := await super().receive(timeout)):
                raise ssl.SSLEOFError(ssl.SSL_ERROR_EOF, "the connection was closed")
            self.incoming.write(data)

    async def send(self, data: bytes, timeout: float) -> None:
        await self.perform(lambda: self.tls.write(data), timeout)
        await self.flush(timeout)

    async def receive(self, timeout: float) -> bytes:
        try:
            return await self.perform(lambda: self.tls.read(RECEIVE_BYTES), timeout)
        except ssl.SSLEOFError:
            # HTTP notices a truncated response.
            return b""


async def open_stream(address: tuple[str, int], tls: ssl.SSLContext | None, name: str, timeout: float) -> Stream:
    connection = socket.socket(socket.AF_INET6 if ":" in address[0] else socket.AF_INET)
    try:
        connection.setblocking(False)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            await asyncio.get_running_loop().sock_connect(connection, address)
        except OSError as error:
            # asyncio's text does not name the cause.
            raise OSError(error.errno, os.strerror(error.errno or 0)) from None
        if not tls:
            return LoopStream(connection)
        stream = TlsStream(connection, tls, name)
        await stream.perform(stream.tls.do_handshake, timeout)
        await stream.flush(timeout)
        return stream
    except BaseException:
        connection.close()
        raise


class AsyncioRuntime(Runtime):
    needs_slots = True
    # It is short, because it delays the end of an asyncio.timeout.
    cleanup_seconds = 0.5

    async def connect(self, address: tuple[str, int], tls: ssl.SSLContext | None, name: str, timeout: float) -> Stream:
        opening = asyncio.create_task(open_stream(address, tls, name, timeout), name="dkv connect")
        try:
            await asyncio.wait([opening], timeout=timeout)
            if not opening.done():
                raise TimeoutError("timed out")
        except BaseException:
            if not opening.cancel() and not opening.cancelled() and not opening.exception():
                opening.result().socket.close()
            raise
        return opening.result()

    async def sleep(self, seconds: float, *events: Event) -> None:
        loop = asyncio.get_running_loop()
        woken: asyncio.Future[None] = loop.create_future()

        def wake() -> None:
            if not woken.done():
                woken.set_result(None)

        def wake_from_any_thread() -> None:
            # The loop may have been closed meanwhile.
            with contextlib.suppress(RuntimeError):
                loop.call_soon_threadsafe(wake)

        with listening(events, wake_from_any_thread) as must_wait:
            if must_wait:
                timer = loop.call_later(min(seconds, TIMEOUT_SECONDS_MAX), wake)
                try:
                    await woken
                finally:
                    timer.cancel()

    async def read_files(self, job: Job[T], timeout: float) -> T:
        run = job.start()
        await self.sleep(timeout, run.done)
        if not run.done.is_set:
            raise TimeoutError(f"reading the {job.name} has timed out")
        return run.result()

    def spawn(self, work: Work, name: str, ended: Event, delay: float = 0) -> None:
        if delay:
            asyncio.get_running_loop().call_later(delay, self.spawn, work, name, ended)
            return
        background.add(task := asyncio.create_task(work(), name="dkv " + name))
        task.add_done_callback(background.discard)
        task.add_done_callback(lambda _: ended.set())
