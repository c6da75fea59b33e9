"""Locks."""
from __future__ import annotations

import math
import os
import socket
import weakref
from collections.abc import Callable

from ._acquisition import Acquisition
from ._data import Seconds, optional_seconds, seconds, to_bytes
from ._errors import Locked
from ._grant import Grant
from ._holder import AsyncHolder, BlockingHolder, Holder
from ._runtime_blocking import run
from ._transport import Transport
from ._txn import Condition, compare
from ._wait import Event, now


class BaseLock(Holder):
    def __init__(self, transport: Transport, key: str, value: str | bytes | None, ttl: Seconds, wait: Seconds | None,
                 timeout: Seconds | None) -> None:
        super().__init__(transport, ttl, timeout)
        self._key, self._value = key, None if value is None else to_bytes(value)
        self._wait = optional_seconds(wait, "wait")

    @property
    def fence(self) -> int:
        """The fencing token of the last acquisition."""
        return int(self._grant.ending.query["fence"])

    @property
    def condition(self) -> Condition:
        """A transaction with this condition succeeds only while that acquisition holds the lock."""
        return compare(self._key, created=self.fence)

    def locked(self) -> bool:
        """Whether this object holds the lock in this process. It does not ask the cluster."""
        return not self.lost

    def _reference(self) -> Callable[[], object]:
        """Nobody could release a lock that nothing refers to."""
        return weakref.ref(self)

    async def _take_within(self, wait: float | None) -> None:
        until = math.inf if wait is None else now() + wait
        value = to_bytes(f"{socket.gethostname()}:{os.getpid()}") if self._value is None else self._value

        async def take(turn: Event) -> Grant:
            while not turn.is_set:
                if now() >= until:
                    raise Locked(f"this process holds the lock {self._key!r}, or waits for it", "locked")
                await self._transport.runtime.sleep(until - now(), turn, waiter.cancelled)
                waiter.check()
            return await Acquisition(self._transport, self._key, value, self._ttl, self._timeout).run(until, waiter)

        with self._transport.waiting() as waiter:
            await self._hold(take)

    async def _enter(self) -> None:
        await self._take_within(self._wait)

    async def _acquire(self, blocking: bool, timeout: Seconds | None) -> bool:
        wait = self._wait if timeout is None else None if timeout == -1 else seconds(timeout, "timeout")
        try:
            await self._take_within(wait if blocking else 0)
        except Locked:
            return False
        return True


class Lock(BaseLock, BlockingHolder):
    """Like threading.Lock, it can be used again and by several threads, and is not reentrant."""

    def acquire(self, blocking: bool = True, timeout: Seconds | None = None) -> bool:
        """Takes the lock, and returns False if it was not free within `timeout`.

        That is by default the lock's `wait`, and -1 means no limit.
        """
        return run(self._acquire(blocking, timeout))


class AsyncLock(BaseLock, AsyncHolder):
    """Like asyncio.Lock, it can be used again and by several tasks, and is not reentrant."""

    async def acquire(self, blocking: bool = True, timeout: Seconds | None = None) -> bool:
        """Takes the lock, and returns False if it was not free within `timeout`.

        That is by default the lock's `wait`, and -1 means no limit.
        """
        return await self._acquire(blocking, timeout)
