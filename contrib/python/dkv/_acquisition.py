"""One wait for a lock in the cluster's queue."""
from __future__ import annotations

import contextlib
import uuid

from ._cleanup import clean_up, is_unsettled, spawn_cleanup
from ._cluster import Binding
from ._data import duration, path_of
from ._errors import Error, Locked
from ._grant import Grant
from ._request import Kind, Request
from ._retry import call
from ._transport import Transport
from ._wait import Event, Waiter, now

# A waiter asks again so often, to notice a silent node.
WAIT_SECONDS_MAX = 3


class Acquisition:
    """With the ticket, a repetition at any node gets the same lock, or the same place in the queue."""

    def __init__(self, transport: Transport, key: str, value: bytes, ttl: float, timeout: float | None) -> None:
        self.transport, self.key, self.value, self.ttl, self.timeout = transport, key, value, ttl, timeout
        self.name, self.path, self.ticket = f"the lock {key!r}", path_of("/lock/", key), str(uuid.uuid4())
        self.began, self.binding = now(), Binding()
        self.last: Request | None = None

    async def ask(self, wait: float = 0, waiter: Waiter | None = None) -> Grant:
        """The lock's lease ends with its key, so a renewal also finds out that somebody has deleted that."""
        query = {"ttl": duration(self.ttl, "ttl"), "ticket": self.ticket,
                 "wait": duration(wait, "wait") if wait >= 0.001 else None,
                 "keep": None if wait < WAIT_SECONDS_MAX else 1}
        request = self.last = Request(Kind.IDEMPOTENT, "POST", self.path, query, self.value, wait=wait, waiter=waiter,
                                      is_upkeep=True, binding=self.binding)
        taken = (await call(self.transport, request, await self.transport.deadline(self.timeout) + wait)).json()
        ending = Request(Kind.WRITE, "DELETE", self.path, {"fence": taken["fence"]}, is_upkeep=True,
                         binding=self.binding)
        return Grant(self.transport, self.name, taken["lease"], self.ttl, self.began, ending)

    async def wait_for_turn(self, until: float, waiter: Waiter) -> Grant:
        credentials = self.transport.credentials
        # A 401 amid the client's first request would not tell a replaced token from a wrong one.
        # Many locks that are free need no connection each.
        if (credentials.has_untried_secret() or self.transport.has_backlog_of_waits()) and now() < until:
            with contextlib.suppress(Locked):
                return await self.ask(0, waiter)
        while True:
            wait = max(0, min(until - now(), WAIT_SECONDS_MAX))
            try:
                return await self.ask(wait, waiter)
            except Error as error:
                if wait < WAIT_SECONDS_MAX or not (isinstance(error, Locked) or credentials.expects_token(error)):
                    raise

    async def run(self, until: float, waiter: Waiter) -> Grant:
        await self.transport.prepare()
        try:
            return await self.wait_for_turn(until, waiter)
        except BaseException as cause:
            if self.last and is_unsettled(self.last, cause):
                await clean_up(self.transport, self.name, self.withdraw, cause)
            raise

    async def withdraw(self) -> None:
        """Only a repetition tells whether an unanswered request has taken the lock."""
        with contextlib.suppress(Locked):
            await (await self.ask()).end(True)
        # Behind a proxy that keeps its connection, that request may still wait.
        spawn_cleanup(self.transport, self.withdraw_again, Event(), delay=WAIT_SECONDS_MAX)

    async def withdraw_again(self) -> None:
        read = Request(Kind.READ, "GET", path_of("/kv/", self.key))
        with contextlib.suppress(Error):
            if (await call(self.transport, read, await self.transport.deadline(None))).response.body == self.value:
                await (await self.ask()).end(True)
