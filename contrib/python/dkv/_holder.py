"""What locks and leases have in common: for both clients, for Client, and for AsyncClient."""
from __future__ import annotations

import abc
import copy
import functools
import inspect
import math
import os
from typing import Any, Awaitable, Callable, TypeVar, cast

from ._data import Seconds, optional_seconds, seconds
from ._grant import Grant
from ._runtime_blocking import run
from ._transport import Transport
from ._wait import Event, Semaphore, Turn, now

# A sleep does not count the time for which the machine is suspended, so wait_lost looks at the clock so often.
POLL_SECONDS = 1
Self = TypeVar("Self", bound="Holder")
Function = TypeVar("Function", bound=Callable[..., Any])
CoroutineFunction = TypeVar("CoroutineFunction", bound=Callable[..., Awaitable[Any]])


class Holder(abc.ABC):
    """It has one grant at a time, which belongs to the process that took it."""

    def __init__(self, transport: Transport, ttl: Seconds, timeout: Seconds | None) -> None:
        self._transport, self._ttl, self._timeout = transport, seconds(ttl, "ttl"), optional_seconds(timeout, "timeout")
        self._reset()

    def _reset(self) -> None:
        self._last: Grant | None = None
        # Without it, a thread that has lost its grant would take that of the next thread for its own.
        self._mutex = Semaphore(1)
        # These are by process id, because a forked process holds nothing.
        self._held: dict[int, tuple[Grant, Turn]] = {}

    def _fresh(self: Self) -> Self:
        other = copy.copy(self)
        other._reset()
        return other

    @property
    def _grant(self) -> Grant:
        if not self._last:
            raise RuntimeError(f"this {type(self).__name__} has not been acquired yet")
        return self._last

    @abc.abstractmethod
    async def _enter(self) -> None:
        """Acquires it, or raises an error."""

    @abc.abstractmethod
    def _reference(self) -> Callable[[], object]:
        """The renewals go on while this returns the holder."""

    async def _hold(self, take: Callable[[Event], Awaitable[Grant]]) -> None:
        """`take` gets a turn at the mutex, and returns only once that is set."""
        grant, turn = None, self._mutex.join()
        try:
            grant = await take(turn)
            await grant.start(self._reference())
            self._last, self._held[grant.pid] = grant, (grant, turn)
        except BaseException as cause:
            try:
                if grant:
                    self._held.pop(grant.pid, None)
                    await grant.abandon(cause)
            finally:
                turn.leave()
            raise

    async def _exit(self, has_failed: bool) -> None:
        if held := self._held.pop(os.getpid(), None):
            grant, turn = held
            try:
                if await grant.release() and not has_failed:
                    raise grant.loss()
            finally:
                turn.leave()

    async def _release(self) -> None:
        if not self._held:
            raise RuntimeError(f"this {type(self).__name__} is not held")
        await self._exit(False)

    async def _wait_lost(self, timeout: Seconds | None) -> bool:
        grant, deadline = self._grant, math.inf if timeout is None else now() + seconds(timeout, "timeout")
        with self._transport.waiting() as waiter:
            while not grant.is_lost() and now() < deadline:
                await self._transport.runtime.sleep(min(deadline - now(), grant.expiry - now(), POLL_SECONDS),
                                                    grant.ended, waiter.cancelled)
                waiter.check()
        return grant.is_lost()

    @property
    def lost(self) -> bool:
        """Whether this process does not hold it, or may not. It then stays lost until it is acquired again."""
        return not self._last or self._last.is_lost()


class BlockingHolder(Holder):
    def __enter__(self: Self) -> Self:
        run(self._enter())
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        run(self._exit(failure is not None))

    def release(self) -> None:
        """Ends it, and raises LeaseLost if it was lost before. In a forked process, the parent's stays."""
        run(self._release())

    def wait_lost(self, timeout: Seconds | None = None) -> bool:
        """Sleeps until it is lost, or for `timeout`. Returns `lost`."""
        return run(self._wait_lost(timeout))

    def __call__(self, function: Function) -> Function:
        """As a decorator, it gives each call a grant of its own."""
        complaint = (f"a {type(self).__name__} cannot decorate a coroutine, which would run after its release; "
                     "use that of an AsyncClient")

        def call(*args: Any, **kwargs: Any) -> Any:
            with self._fresh():
                result = function(*args, **kwargs)
            # Another decorator may have hidden the coroutine.
            if inspect.iscoroutine(result) or inspect.isasyncgen(result):
                raise TypeError(complaint)
            return result

        def generate(*args: Any, **kwargs: Any) -> Any:
            with self._fresh():
                return (yield from function(*args, **kwargs))

        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(complaint)
        return cast(Function, functools.wraps(function)(generate if inspect.isgeneratorfunction(function) else call))


class AsyncHolder(Holder):
    async def __aenter__(self: Self) -> Self:
        await self._enter()
        return self

    async def __aexit__(self, failure: object, *_: object) -> None:
        await self._exit(failure is not None)

    async def release(self) -> None:
        """Ends it, and raises LeaseLost if it was lost before. A cancellation does not stop that."""
        await self._release()

    async def wait_lost(self, timeout: Seconds | None = None) -> bool:
        """Sleeps until it is lost, or for `timeout`. Returns `lost`."""
        return await self._wait_lost(timeout)

    def __call__(self, function: CoroutineFunction) -> CoroutineFunction:
        """As the decorator of a coroutine function, it gives each call a grant of its own."""
        async def call(*args: Any, **kwargs: Any) -> Any:
            async with self._fresh():
                return await function(*args, **kwargs)

        if not inspect.iscoroutinefunction(function):
            raise TypeError(f"an {type(self).__name__} can decorate only a coroutine function")
        return cast(CoroutineFunction, functools.wraps(function)(call))
