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
            # A duplicate is a plain socket. SSLSocket's shutdown would drop the TLS state under the thread that reads.
            # The socket of pyOpenSSL does not tell its family, which a shutdown does not need.
            with contextlib.suppress(OSError):
                with socket.fromfd(each.fileno(), socket.AF_INET, socket.SOCK_STREAM) as duplicate:
                    duplicate.shutdown(socket.SHUT_RDWR)

    def add(self, connection: socket.socket) -> None:
        self.sockets.append(connection)
        if self.cancelled.is_set():
            self.cancel()

    def check(self, may_have_applied: bool = False) -> None:
        if self.cancelled.is_set():
            raise Closed("the client was closed", may_have_applied=may_have_applied)
