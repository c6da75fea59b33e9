"""Locks."""
from __future__ import annotations

import contextlib
import logging
import math
import os
import socket
import threading
import time
import uuid

from ._cluster import Binding
from ._data import Condition, compare, duration, path_of, to_bytes
from ._errors import Error, Locked, Unavailable
from ._grant import Grant
from ._lease import POLL_SECONDS, Renewed
from ._transport import Kind, Request, Transport, is_replacement
from ._wait import Waiter, now

# A waiter asks again so often, to notice a silent node.
WAIT_SECONDS_MAX = 3
log = logging.getLogger("dkv")


class Acquisition:
    """With the ticket, a repetition at any node gets the same lock, or the same place in the queue."""

    def __init__(self, transport: Transport, key: str, value: bytes, ttl: float, timeout: float | None) -> None:
        self.transport, self.key, self.value, self.ttl, self.timeout = transport, key, value, ttl, timeout
        self.path, self.ticket, self.began = path_of("/lock/", key), str(uuid.uuid4()), now()
        self.binding = Binding()

    def ask(self, wait: float = 0, waiter: Waiter | None = None) -> Grant:
        """The lock's lease ends with its key, so a renewal also finds out that somebody has deleted that."""
        query = {"ttl": duration(self.ttl), "ticket": self.ticket, "wait": duration(wait) if wait >= 0.001 else None,
                 "keep": None if wait < WAIT_SECONDS_MAX else 1}
        request = Request(Kind.IDEMPOTENT, "POST", self.path, query, self.value, wait=wait, waiter=waiter,
                          awaits_token=True, binding=self.binding)
        taken = self.transport.call(request, self.transport.deadline(self.timeout) + wait).json()
        ending = Request(Kind.WRITE, "DELETE", self.path, {"fence": taken["fence"]}, awaits_token=True,
                         binding=self.binding)
        return Grant(self.transport, f"the lock {self.key!r}", taken["lease"], self.ttl, self.began, ending)

    def wait_for_turn(self, until: float, waiter: Waiter) -> Grant:
        # A 401 amid the client's first request would not tell a replaced token from a wrong one.
        if self.transport.has_untried_secret() and now() < until:
            with contextlib.suppress(Locked):
                return self.ask(0, waiter)
        while True:
            wait = max(0, min(until - now(), WAIT_SECONDS_MAX))
            try:
                return self.ask(wait, waiter)
            except Error as error:
                if wait < WAIT_SECONDS_MAX or not (isinstance(error, Locked) or self.transport.expects_token(error)):
                    raise

    def run(self, until: float, waiter: Waiter) -> Grant:
        try:
            return self.wait_for_turn(until, waiter)
        except BaseException as error:
            if not isinstance(error, Error) or error.may_have_applied:
                answered = threading.Event()
                threading.Thread(target=self.withdraw, args=(answered,), name="dkv unlock", daemon=True).start()
                # An interrupted program may be about to exit. After Unavailable, the call has no time left.
                answered.wait(0 if isinstance(error, Unavailable) else WAIT_SECONDS_MAX)
            raise

    def withdraw(self, answered: threading.Event) -> None:
        """Only a repetition tells whether an unanswered request has taken the lock."""
        try:
            with contextlib.suppress(Locked):
                self.ask().release()
            answered.set()
            # Behind a proxy that keeps its connection, that request may still wait.
            time.sleep(WAIT_SECONDS_MAX)
            read = Request(Kind.READ, "GET", path_of("/kv/", self.key))
            if self.transport.call(read, self.transport.deadline(None)).body == self.value:
                self.ask().release()
        except Error as error:
            if not answered.is_set() and not is_replacement(error):
                log.warning("the lock %r may be left to expire: %s", self.key, error)
        finally:
            answered.set()


class Lock(Renewed):
    """Like threading.Lock, it can be used again and by several threads, and is not reentrant."""

    def __init__(self, transport: Transport, key: str, value: bytes | None, ttl: float, wait: float | None,
                 timeout: float | None) -> None:
        super().__init__(transport, ttl, timeout)
        self._key, self._value, self._wait = key, value, wait

    @property
    def fence(self) -> int:
        """The fencing token of the last acquisition."""
        return int(self._grant.ending.query["fence"])

    @property
    def condition(self) -> Condition:
        """A transaction with this condition succeeds only while that acquisition holds the lock."""
        return compare(self._key, created=self.fence)

    def _acquire(self, wait: float | None) -> None:
        until = math.inf if wait is None else now() + wait
        value = to_bytes(f"{socket.gethostname()}:{os.getpid()}") if self._value is None else self._value
        acquisition = Acquisition(self._transport, self._key, value, self._ttl, self._timeout)
        with self._transport.waiting() as waiter:
            while not self._mutex.acquire(timeout=max(0, min(until - now(), POLL_SECONDS))):
                waiter.check()
                if now() >= until:
                    raise Locked(f"this process holds the lock {self._key!r}, or waits for it", "locked")
            self._hold(lambda: acquisition.run(until, waiter))

    def _enter(self) -> None:
        self._acquire(self._wait)

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> bool:
        """Takes the lock, and returns False if it was not free within `timeout`.

        That is by default the lock's `wait`, and -1 means no limit.
        """
        wait = self._wait if timeout is None else None if timeout == -1 else timeout
        try:
            self._acquire(wait if blocking else 0)
        except Locked:
            return False
        return True

    def locked(self) -> bool:
        """Whether this object holds the lock in this process. It does not ask the cluster."""
        return not self.lost
