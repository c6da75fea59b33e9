"""The clock, and what threads and tasks wait for. A Runtime does the waiting."""
from __future__ import annotations

import contextlib
import functools
import os
import socket
import time
from typing import Callable

from ._errors import Closed

# Leases expire while this machine is suspended, which Linux's monotonic clock does not count.
now: Callable[[], float] = time.monotonic
if hasattr(time, "CLOCK_BOOTTIME"):
    now = functools.partial(time.clock_gettime, time.CLOCK_BOOTTIME)


def shut_down(connection: socket.socket) -> None:
    """Wakes whoever reads it. SSLSocket's own method would drop the TLS state under that thread."""
    with contextlib.suppress(OSError):
        try:
            socket.socket.shutdown(connection, socket.SHUT_RDWR)
        except (AttributeError, TypeError):
            # eventlet wraps its sockets. A duplicate is plain, and its family does not matter here.
            with socket.fromfd(connection.fileno(), socket.AF_INET, socket.SOCK_STREAM) as duplicate:
                duplicate.shutdown(socket.SHUT_RDWR)


class Event:
    """Any thread may set it. Unlike threading's, it can wake a task, and one can wait for several."""

    def __init__(self) -> None:
        self.is_set = False
        self.listeners: list[Callable[[], object]] = []

    def set(self) -> None:
        self.is_set = True
        for listener in self.listeners.copy():
            listener()


class Waiter:
    """One watch, mirror or wait, with the socket on which it may block. Any thread may cancel it."""

    def __init__(self) -> None:
        self.pid, self.cancelled = os.getpid(), Event()
        self.socket: socket.socket | None = None

    def cancel(self) -> None:
        # A shutdown in a forked process would end its parent's connection too.
        if self.pid != os.getpid():
            return
        self.cancelled.set()
        if connection := self.socket:
            shut_down(connection)

    def attach(self, connection: socket.socket | None) -> None:
        self.socket = connection
        if self.cancelled.is_set:
            self.cancel()

    def check(self, may_have_applied: bool = False) -> None:
        if self.cancelled.is_set:
            raise Closed("the client was closed", may_have_applied=may_have_applied)


class Turn(Event):
    """A place in the queue of a Semaphore. It is set once it is admitted."""

    def __init__(self, queue: list[Turn], size: int) -> None:
        super().__init__()
        self.queue, self.size, self.has_left = queue, size, False
        queue.append(self)
        if self in queue[:size]:
            self.set()

    def leave(self) -> None:
        if self.has_left:
            return
        self.has_left = True
        self.queue.remove(self)
        for each in self.queue[:self.size]:
            if not each.is_set:
                each.set()


class Semaphore:
    """It admits `size` holders in the order of their arrival. A forked process begins without any."""

    def __init__(self, size: int) -> None:
        self.size = size
        self.queues: dict[int, list[Turn]] = {}

    def join(self) -> Turn:
        """The caller must leave, whether or not it is admitted."""
        return Turn(self.queues.setdefault(os.getpid(), []), self.size)
