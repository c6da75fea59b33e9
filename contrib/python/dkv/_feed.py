"""Follows GET /watch from one connection to the next, for a watch or a mirror."""
from __future__ import annotations

import abc
import collections
import json
import logging
import os
import random
import threading
from typing import Any, Callable, Generic, TypeVar

from ._cluster import Binding
from ._errors import Closed, Error, Unavailable, refusal
from ._request import REPLACED, TRANSIENT, Kind, Reply, Request, is_replacement
from ._retry import call
from ._transport import Transport
from ._wait import Waiter, now

T = TypeVar("T")
# A healthy watch sends a line every five seconds.
SILENCE_SECONDS_MAX = 11
log = logging.getLogger("dkv")


class Lines:
    """The body of one reply. Its errors are OSError."""

    def __init__(self, reply: Reply) -> None:
        assert reply.stream
        self.node, self.connection = reply.node, reply.stream
        self.whole: collections.deque[bytes] = collections.deque()
        self.pieces: list[bytes] = []

    async def next(self) -> dict[str, Any]:
        while not self.whole:
            if not (chunk := await self.connection.read_some(SILENCE_SECONDS_MAX)):
                raise ConnectionError("the response has ended")
            *ends, rest = chunk.split(b"\n")
            for end in ends:
                self.whole.append(b"".join([*self.pieces, end]))
                self.pieces.clear()
            self.pieces.append(rest)
        try:
            line: dict[str, Any] = json.loads(self.whole.popleft())
            if "events" in line:
                return line
            # After 401, the next connection logs in again or fails.
            if line["status"] in TRANSIENT | {401}:
                raise ConnectionError(line["detail"])
            raise refusal(line["detail"], line["code"])
        except (ValueError, KeyError, TypeError):
            raise Error(f"{self.node} does not answer with the lines of a watch; is it a dkv node?") from None


class Feed(abc.ABC, Generic[T]):
    """An interruption closes its connection, and the next read resumes after `revision`."""

    def __init__(self, transport: Transport, name: str, query: dict[str, Any], revision: int | None) -> None:
        self.transport, self.name, self.query, self.revision = transport, name, query, revision
        self.waiter, self.reading, self.binding = Waiter(), threading.Lock(), Binding()
        self.lines: Lines | None = None
        self.ready: T | None = None
        self.has_begun = False

    @abc.abstractmethod
    def apply(self, line: dict[str, Any]) -> T | None:
        """Returns what the line gives to the program."""

    def start_over(self) -> bool:
        """Returns whether it can do without the changes after its revision."""
        return False

    def can_resume_at(self, lines: Lines) -> bool:
        return True

    def close(self) -> None:
        self.waiter.cancel()
        self.transport.waiters.discard(self.waiter)
        # A reader closes its connection itself, since another socket could take the descriptor under it.
        if self.reading.acquire(blocking=False):
            self.disconnect()
            self.reading.release()

    def __del__(self) -> None:
        self.transport.waiters.discard(self.waiter)
        self.disconnect()

    def disconnect(self) -> None:
        lines, self.lines = self.lines, None
        if lines:
            self.waiter.attach(None)
            lines.connection.close()

    async def open(self) -> None:
        """Fixes the revision after which it begins."""
        if self.revision is None:
            await self.read_until(lambda: self.revision is not None)

    async def next(self) -> T | None:
        """Returns None once it is closed."""
        await self.read_until(lambda: self.ready is not None)
        ready, self.ready = self.ready, None
        return None if self.waiter.cancelled.is_set else ready

    async def read_until(self, is_done: Callable[[], bool]) -> None:
        # A forked process must not read its parent's connection.
        if self.waiter.pid != os.getpid() and not self.waiter.cancelled.is_set:
            self.disconnect()
            self.waiter, self.reading = Waiter(), threading.Lock()
        cancelled = self.waiter.cancelled
        if not self.reading.acquire(blocking=False):
            if cancelled.is_set:
                return
            raise RuntimeError(f"another thread or task is reading {self.name}")
        try:
            self.transport.waiters.add(self.waiter)
            while not cancelled.is_set and not is_done():
                if not await self.read_line():
                    self.disconnect()
                    await self.transport.runtime.sleep(random.uniform(0.05, 0.25), cancelled)
        except BaseException:
            self.disconnect()
            raise
        finally:
            self.reading.release()
            if cancelled.is_set:
                self.close()

    async def read_line(self) -> bool:
        """Returns False if it needs a new connection."""
        if not self.lines and not await self.connect():
            return False
        assert self.lines
        try:
            line = await self.lines.next()
        except OSError as error:
            if not self.waiter.cancelled.is_set:
                log.info("the watch on %s has ended: %s", self.lines.node, error)
                self.lines.node.doubt()
                self.lines.node.avoid()
            return False
        self.ready, self.revision = self.apply(line), line["revision"]
        return True

    async def connect(self) -> bool:
        request = Request(Kind.STREAM, "GET", "/watch", self.query | {"since": self.revision}, waiter=self.waiter,
                          is_upkeep=True, binding=self.binding)
        # A rebuilt cluster issues the same revisions for other changes, so a new check must come first.
        if self.binding.generation is not None:
            request.doubted_at = now()
        try:
            self.lines = Lines(await call(self.transport, request, await self.transport.deadline(None)))
            return self.can_resume_at(self.lines)
        except Closed:
            pass
        except Error as error:
            if is_replacement(error) and self.start_over():
                self.binding = Binding()
            elif self.outlasts(error):
                log.warning("%s is stale: %s", self.name, error)
            else:
                raise
        return False

    def outlasts(self, error: Error) -> bool:
        # The cluster may never come back if another has answered in its place.
        is_outage = isinstance(error, Unavailable) and error.code != REPLACED
        return self.has_begun and (is_outage or self.transport.credentials.expects_token(error))
