"""One grant of a lease or lock, which a thread renews until its release."""
from __future__ import annotations

import logging
import os
import threading

from ._errors import ConditionFailed, Error, LeaseLost
from ._transport import Kind, Request, Transport, is_replacement
from ._wait import now

log = logging.getLogger("dkv")


class Grant:
    """The holder counts the TTL from when it sent a renewal, so it knows of an expiry before the cluster acts."""

    def __init__(self, transport: Transport, name: str, lease: str, ttl: float, asked: float, ending: Request) -> None:
        self.transport, self.name, self.lease, self.ttl, self.ending = transport, name, lease, ttl, ending
        self.pid, self.ended = os.getpid(), threading.Event()
        self.expiry, self.cause = asked + ttl, "it was not renewed in time"

    def is_lost(self) -> bool:
        if self.pid != os.getpid():
            return True
        if now() >= self.expiry:
            self.ended.set()
        return self.ended.is_set()

    def loss(self) -> LeaseLost:
        return LeaseLost(f"{self.name} was lost: {self.cause}")

    def renew(self, deadline: float) -> None:
        request = Request(Kind.READ, "POST", f"/leases/{self.lease}/renew", attempt_timeout=min(self.ttl / 8, 2),
                          awaits_token=True, binding=self.ending.binding)
        self.expiry = self.transport.call(request, deadline).sent + self.ttl

    def keep_alive(self) -> None:
        try:
            while not self.ended.wait(self.expiry - now() - self.ttl * 3 / 4) and not self.is_lost():
                self.renew(self.expiry)
        except Error as error:
            self.cause = str(error)
        finally:
            self.ended.set()

    def start(self) -> None:
        # After a wait, the holder cannot tell when the TTL began.
        if self.expiry - now() < self.ttl * 3 / 4:
            self.renew(self.transport.deadline(None))
        if self.is_lost():
            raise self.loss()
        threading.Thread(target=self.keep_alive, name="dkv lease", daemon=True).start()

    def release(self) -> bool:
        """Returns whether it had been lost before."""
        assert self.pid == os.getpid()
        was_lost = self.is_lost()
        self.ended.set()
        try:
            self.transport.call(self.ending, min(self.transport.deadline(None), now() + self.ttl))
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
