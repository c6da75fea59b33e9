"""Leases, and what locks have in common with them."""
from __future__ import annotations

import abc
import copy
import functools
import inspect
import json
import math
import os
import threading
from typing import Any, Callable, TypeVar, cast

from ._cluster import Binding
from ._data import duration
from ._grant import Grant
from ._transport import Kind, Request, Transport
from ._wait import now

# A thread cannot wait for two events, so it looks so often whether the client was closed.
POLL_SECONDS = 0.1
Self = TypeVar("Self", bound="Renewed")
Function = TypeVar("Function", bound=Callable[..., Any])


class Renewed(abc.ABC):
    """It has one grant at a time, which belongs to the process that took it."""

    def __init__(self, transport: Transport, ttl: float, timeout: float | None) -> None:
        self._transport, self._ttl, self._timeout = transport, ttl, timeout
        self._reset()

    def _reset(self) -> None:
        self._last: Grant | None = None
        # These are by process id, because a forked process holds nothing.
        self._held: dict[int, Grant] = {}
        self._mutexes: dict[int, threading.Lock] = {}

    @property
    def _mutex(self) -> threading.Lock:
        """Without it, a thread that has lost its grant would take that of the next thread for its own."""
        return self._mutexes.setdefault(os.getpid(), threading.Lock())

    @property
    def _grant(self) -> Grant:
        if not self._last:
            raise RuntimeError(f"this {type(self).__name__} has not been acquired yet")
        return self._last

    @abc.abstractmethod
    def _enter(self) -> None:
        """Acquires it, or raises an error."""

    def _hold(self, take: Callable[[], Grant]) -> None:
        """The caller has the mutex, which a failure releases."""
        grant = None
        try:
            grant = take()
            grant.start()
            self._last = self._held[grant.pid] = grant
        except BaseException:
            self._held.pop(os.getpid(), None)
            self._mutex.release()
            if grant:
                grant.release()
            raise

    def __enter__(self: Self) -> Self:
        self._enter()
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        if grant := self._held.pop(os.getpid(), None):
            try:
                if grant.release() and not failure:
                    raise grant.loss()
            finally:
                self._mutex.release()

    def release(self) -> None:
        """Ends it, and raises LeaseLost if it was lost before. In a forked process, the parent's stays."""
        if not self._held:
            raise RuntimeError(f"this {type(self).__name__} is not held")
        self.__exit__(None)

    @property
    def lost(self) -> bool:
        """Whether this process does not hold it, or may not. It then stays lost until it is acquired again."""
        return not self._last or self._last.is_lost()

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Sleeps until it is lost, or for `timeout` seconds. Returns `lost`."""
        grant, deadline = self._grant, math.inf if timeout is None else now() + timeout
        with self._transport.waiting() as waiter:
            while not grant.is_lost() and now() < deadline:
                grant.ended.wait(min(deadline - now(), grant.expiry - now(), POLL_SECONDS))
                waiter.check()
        return grant.is_lost()

    def __call__(self, function: Function) -> Function:
        """As a decorator, it gives each call a grant of its own."""
        complaint = f"a {type(self).__name__} cannot decorate a coroutine, which would run after its release"

        def fresh() -> Renewed:
            other = copy.copy(self)
            other._reset()
            return other

        def call(*args: Any, **kwargs: Any) -> Any:
            with fresh():
                result = function(*args, **kwargs)
            # Another decorator may have hidden the coroutine.
            if inspect.iscoroutine(result) or inspect.isasyncgen(result):
                raise TypeError(complaint)
            return result

        def generate(*args: Any, **kwargs: Any) -> Any:
            with fresh():
                return (yield from function(*args, **kwargs))

        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(complaint)
        return cast(Function, functools.wraps(function)(generate if inspect.isgeneratorfunction(function) else call))


class Lease(Renewed):
    """Keys that are written with `lease=lease.id` are deleted when the lease ends. Each use has a new id."""

    @property
    def id(self) -> str:
        return self._grant.lease

    def _take(self) -> Grant:
        asked, body = now(), json.dumps({"ttl": duration(self._ttl)}).encode()
        request = Request(Kind.WRITE, "POST", "/leases", body=body, awaits_token=True, binding=Binding())
        lease = self._transport.call(request, self._transport.deadline(self._timeout)).json()["id"]
        return Grant(self._transport, "the lease " + lease, lease, self._ttl, asked,
                     Request(Kind.WRITE, "DELETE", "/leases/" + lease, awaits_token=True, binding=request.binding))

    def _enter(self) -> None:
        if not self._mutex.acquire(blocking=False):
            raise RuntimeError("this Lease is held already; release it, or make another")
        self._hold(self._take)

    def acquire(self) -> bool:
        """Begins the lease, which is renewed until `release`. Returns True."""
        self._enter()
        return True
