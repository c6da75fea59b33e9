"""The client for asyncio."""
from __future__ import annotations

import asyncio

from . import _calls, _get_many, _ranges
from ._base_client import BaseClient
from ._changes import Change, changes_of
from ._config import Sources
from ._data import Seconds
from ._lease import AsyncLease
from ._lock import AsyncLock
from ._mirror import Mirror
from ._runtime_asyncio import AsyncioRuntime
from ._state import State
from ._transport import Transport
from ._wait import now
from ._watch import AsyncWatch

CLOSE_SECONDS_MAX = 3


class AsyncClient(BaseClient):
    """It has the methods of Client, and never blocks the loop. A cancellation leaves no lock or lease behind.

    If it is made on a running loop, it reads its files only in `async with` or in its first call, so ConfigError comes
    from there.
    """

    def _make_transport(self, sources: Sources) -> Transport:
        transport = Transport(AsyncioRuntime(), sources)
        try:
            asyncio.get_running_loop()
            return transport
        except RuntimeError:
            pass
        transport.configure(*sources.read())
        return transport

    async def __aenter__(self) -> AsyncClient:
        await self._transport.prepare()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Does what Client.close does. It also waits a moment for the locks and leases of cancelled calls to go."""
        transport, deadline = self._transport, now() + CLOSE_SECONDS_MAX
        transport.close()
        # A task that has just been cancelled begins its cleanup only when it runs again.
        await asyncio.sleep(0)
        for ended in transport.cleanups.copy():
            await transport.runtime.sleep(deadline - now(), ended)
        transport.close_idle_connections()

    get = _calls.get
    get_many = _get_many.get_many
    list = _ranges.list
    count = _ranges.count
    put = _calls.put
    append = _calls.append
    add = _calls.add
    touch = _calls.touch
    delete = _calls.delete
    delete_prefix = _calls.delete_prefix
    delete_range = _calls.delete_range
    txn = _calls.txn

    def watch(self, key: str | None = None, *, prefix: str | None = None,
              since: int | None = None) -> AsyncWatch[Change]:
        """Client.watch for `async for`. Without `since`, it begins when `async with` or the loop over it does."""
        return AsyncWatch(changes_of(self._transport, key, prefix, since))

    def mirror(self, prefix: str = "") -> AsyncWatch[State]:
        """Client.mirror for `async for`."""
        return AsyncWatch(Mirror(self._transport, prefix))

    def lease(self, ttl: Seconds = 10, *, timeout: Seconds | None = None) -> AsyncLease:
        """Client.lease for `async with`."""
        return AsyncLease(self._transport, ttl, timeout)

    def lock(self, key: str, value: str | bytes | None = None, *, ttl: Seconds = 10, wait: Seconds | None = None,
             timeout: Seconds | None = None) -> AsyncLock:
        """Client.lock for `async with`."""
        return AsyncLock(self._transport, key, value, ttl, wait, timeout)
