"""The runtime of AsyncClient.

It uses plain sockets instead of asyncio's transports. So an idle connection belongs to no loop, and any thread can
close it at once.
"""
from __future__ import annotations

import asyncio
import contextlib
import math
import os
import socket
import ssl
from typing import Any, Callable, Coroutine, TypeVar
from weakref import WeakValueDictionary

from ._job import Job
from ._runtime import RECEIVE_BYTES, TIMEOUT_SECONDS_MAX, Runtime, Stream, Work, listen, stop_listening
from ._wait import Event, shut_down

T = TypeVar("T")
# A socket that always has data never suspends its reader, so that lets the other tasks run after this time.
TURN_SECONDS_MAX = 0.005
# A sleep ends at a multiple of this time.
TICK_SECONDS = 0.005
# A loop refers to its tasks only weakly.
background: set[asyncio.Task[None]] = set()
# A loop that is closed with sleeping tasks must not stay in memory.
ticks: WeakValueDictionary[tuple[asyncio.AbstractEventLoop, int], Tick] = WeakValueDictionary()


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


class Alarm(asyncio.Future[None]):
    """Any thread or signal handler may call it. Closures would cost each queued call several objects more."""
    __slots__ = ()

    def __call__(self) -> None:
        # The loop may have been closed meanwhile.
        with contextlib.suppress(RuntimeError):
            self.get_loop().call_soon_threadsafe(self.ring)

    def ring(self) -> None:
        if not self.done():
            self.set_result(None)


class Tick:
    """The alarms of a loop that are due at about the same time share one timer, so that a long queue needs few."""

    def __init__(self, loop: asyncio.AbstractEventLoop, number: int) -> None:
        self.key, self.timer = (loop, number), loop.call_at(number * TICK_SECONDS, self.ring)
        self.alarms: dict[Alarm, None] = {}
        ticks[self.key] = self

    def ring(self) -> None:
        ticks.pop(self.key, None)
        for alarm in self.alarms:
            alarm.ring()

    def remove(self, alarm: Alarm) -> None:
        del self.alarms[alarm]
        if not self.alarms:
            self.timer.cancel()
            if ticks.get(self.key) is self:
                del ticks[self.key]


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
        alarm = Alarm(loop=loop)
        number = math.ceil((loop.time() + min(max(seconds, 0), TIMEOUT_SECONDS_MAX)) / TICK_SECONDS)
        tick = ticks.get((loop, number)) or Tick(loop, number)
        tick.alarms[alarm] = None
        try:
            if listen(events, alarm):
                await alarm
        finally:
            tick.remove(alarm)
            stop_listening(events, alarm)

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
