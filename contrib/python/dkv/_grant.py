"""One grant of a lease or lock, which a thread or task renews until its release."""
from __future__ import annotations

import logging
import os
from collections.abc import Callable

from ._cleanup import clean_up
from ._errors import ConditionFailed, Error, LeaseLost
from ._request import Kind, Request, is_replacement
from ._retry import call
from ._transport import Transport
from ._wait import Event, now

log = logging.getLogger("dkv")


class Grant:
    """The holder counts the TTL from when it sent a renewal, so it knows of an expiry before the cluster acts."""

    def __init__(self, transport: Transport, name: str, lease: str, ttl: float, asked: float, ending: Request) -> None:
        self.transport, self.name, self.lease, self.ttl, self.ending = transport, name, lease, ttl, ending
        self.pid, self.ended = os.getpid(), Event()
        self.expiry, self.cause = asked + ttl, "it was not renewed in time"

    def is_lost(self) -> bool:
        if self.pid != os.getpid():
            return True
        if now() >= self.expiry:
            self.ended.set()
        return self.ended.is_set

    def loss(self) -> LeaseLost:
        return LeaseLost(f"{self.name} was lost: {self.cause}")

    async def renew(self, deadline: float) -> None:
        request = Request(Kind.READ, "POST", f"/leases/{self.lease}/renew", attempt_timeout=min(self.ttl / 8, 2),
                          is_upkeep=True, is_renewal=True, binding=self.ending.binding)
        self.expiry = (await call(self.transport, request, deadline)).sent + self.ttl

    async def keep_alive(self, holder: Callable[[], object]) -> None:
        while True:
            await self.transport.runtime.sleep(self.expiry - now() - self.ttl * 3 / 4, self.ended)
            if self.is_lost():
                return
            if holder() is None:
                log.warning("%s is left to expire, because nothing refers to it any more", self.name)
                return
            try:
                await self.renew(self.expiry)
            except Error as error:
                self.cause = str(error)
                return

    async def start(self, holder: Callable[[], object]) -> None:
        """It is renewed until `holder` returns None."""
        # After a wait, the holder cannot tell when the TTL began.
        if self.expiry - now() < self.ttl * 3 / 4:
            await self.renew(await self.transport.deadline(None))
        if self.is_lost():
            raise self.loss()
        self.transport.runtime.spawn(lambda: self.keep_alive(holder), "lease", self.ended)

    async def release(self) -> bool:
        """Returns whether it had been lost before."""
        assert self.pid == os.getpid()
        was_lost = self.is_lost()
        self.ended.set()
        try:
            return await self.end(was_lost)
        except BaseException as cause:
            await self.abandon(cause)
            raise

    async def abandon(self, cause: BaseException) -> None:
        """Releases it for a call that ends with that exception."""
        async def end() -> None:
            await self.end(True)
        self.ended.set()
        await clean_up(self.transport, self.name, end, cause)

    async def end(self, was_lost: bool) -> bool:
        try:
            await call(self.transport, self.ending, min(await self.transport.deadline(None), now() + self.ttl))
        except (ConditionFailed, LeaseLost) as error:
            if not was_lost:
                self.cause = str(error)
                return not error.may_have_applied
        except Error as error:
            if is_replacement(error):
                self.cause = str(error)
                return True
            log.warning("%s is left to expire: %s", self.name, error)
        return was_lost
