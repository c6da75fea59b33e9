"""Leases."""
from __future__ import annotations

import json
from collections.abc import Callable

from ._cleanup import clean_up, is_unsettled
from ._cluster import Binding
from ._data import duration
from ._grant import Grant
from ._holder import AsyncHolder, BlockingHolder, Holder
from ._request import Kind, Request
from ._retry import call
from ._runtime_blocking import run
from ._transport import Transport
from ._wait import Event, now


async def grant_lease(transport: Transport, ttl: float, timeout: float | None) -> Grant:
    request = Request(Kind.WRITE, "POST", "/leases", body=json.dumps({"ttl": duration(ttl, "ttl")}).encode(),
                      is_upkeep=True, binding=Binding())

    async def ask() -> Grant:
        deadline, asked = await transport.deadline(timeout), now()
        lease = (await call(transport, request, deadline)).json()["id"]
        return Grant(transport, "the lease " + lease, lease, ttl, asked,
                     Request(Kind.WRITE, "DELETE", "/leases/" + lease, is_upkeep=True, binding=request.binding))

    async def withdraw() -> None:
        """Only a repetition, which has the same idempotency key, tells the id."""
        await (await ask()).end(True)

    try:
        return await ask()
    except BaseException as cause:
        if is_unsettled(request, cause):
            await clean_up(transport, "a new lease", withdraw, cause)
        raise


class BaseLease(Holder):
    @property
    def id(self) -> str:
        """Keys that are written with `lease=lease.id` are deleted when the lease ends. Each use has a new id."""
        return self._grant.lease

    def _reference(self) -> Callable[[], object]:
        """A program may keep only the id, and its keys must stay."""
        return lambda: self

    async def _enter(self) -> None:
        async def take(turn: Event) -> Grant:
            if not turn.is_set:
                raise RuntimeError(f"this {type(self).__name__} is held already; release it, or make another")
            return await grant_lease(self._transport, self._ttl, self._timeout)
        await self._hold(take)


class Lease(BaseLease, BlockingHolder):
    """A lease of a Client, which a thread renews."""

    def acquire(self) -> bool:
        """Begins the lease, which is renewed until `release`. Returns True."""
        run(self._enter())
        return True


class AsyncLease(BaseLease, AsyncHolder):
    """A lease of an AsyncClient, which a task renews."""

    async def acquire(self) -> bool:
        """Begins the lease, which is renewed until `release`. Returns True."""
        await self._enter()
        return True
