"""The clock, and waits that another thread can cancel."""
from __future__ import annotations

import contextlib
import os
import socket
import threading
import time

from ._errors import Closed


def now() -> float:
    """Leases expire while this machine is suspended, which Linux's monotonic clock does not count."""
    return time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else time.monotonic()


def shut_down(connection: socket.socket) -> None:
    """SSLSocket's own method would drop the TLS state under the thread that reads."""
    try:
        socket.socket.shutdown(connection, socket.SHUT_RDWR)
    except (AttributeError, TypeError):
        # eventlet and pyOpenSSL wrap their sockets. A duplicate is plain, and its family does not matter here.
        with socket.fromfd(connection.fileno(), socket.AF_INET, socket.SOCK_STREAM) as duplicate:
            duplicate.shutdown(socket.SHUT_RDWR)


class Waiter:
    """One mirror or wait, with the sockets on which it may block."""

    def __init__(self) -> None:
        self.pid, self.cancelled = os.getpid(), threading.Event()
        self.sockets: list[socket.socket] = []

    def cancel(self) -> None:
        # A shutdown in a forked process would end its parent's connections too.
        if self.pid != os.getpid():
            return
        self.cancelled.set()
        for each in list(self.sockets):
            with contextlib.suppress(OSError):
                shut_down(each)

    def add(self, connection: socket.socket) -> None:
        self.sockets.append(connection)
        if self.cancelled.is_set():
            self.cancel()

    def check(self, may_have_applied: bool = False) -> None:
        if self.cancelled.is_set():
            raise Closed("the client was closed", may_have_applied=may_have_applied)
