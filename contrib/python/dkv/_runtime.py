"""All that differs between Client and AsyncClient. The rest of the package is coroutines that await only this."""
from __future__ import annotations

import abc
import socket
import ssl
from typing import Any, Callable, Coroutine, TypeVar

from ._job import Job
from ._wait import Event

T = TypeVar("T")
Work = Callable[[], Coroutine[Any, Any, None]]
RECEIVE_BYTES = 1 << 16
# Sockets and timers refuse a timeout of infinity.
TIMEOUT_SECONDS_MAX = 86400


class Stream(abc.ABC):
    """The bytes of one connection. All its errors are OSError, also that of a timeout."""

    def __init__(self, connection: socket.socket) -> None:
        self.socket = connection

    def __del__(self) -> None:
        """A client or a watch that is dropped without close() must not cause a ResourceWarning."""
        self.socket.close()

    def is_dropped(self) -> bool:
        """An idle connection has nothing to read, unless the node has closed it."""
        try:
            if self.socket.gettimeout():
                self.socket.settimeout(0)
            self.socket.recv(1)
        except OSError as error:
            return not isinstance(error, (BlockingIOError, ssl.SSLWantReadError, socket.timeout))
        return True

    @abc.abstractmethod
    async def send(self, data: bytes, timeout: float) -> None:
        """Sends all of it."""

    @abc.abstractmethod
    async def receive(self, timeout: float) -> bytes:
        """Returns b"" at the end."""


class Runtime(abc.ABC):
    # Whether a program can begin more requests at once than the client should send.
    needs_slots: bool
    # An interrupted call waits so long for what it has left behind to be removed, which then goes on without it.
    cleanup_seconds: float

    @abc.abstractmethod
    async def connect(self, address: tuple[str, int], tls: ssl.SSLContext | None, name: str, timeout: float) -> Stream:
        """The address is numeric. With TLS, the certificate must have the name."""

    @abc.abstractmethod
    async def sleep(self, seconds: float, *events: Event) -> None:
        """It ends early once one of the events is set, and after TIMEOUT_SECONDS_MAX."""

    @abc.abstractmethod
    async def read_files(self, job: Job[T], timeout: float) -> T:
        """Returns the job's result, or may raise TimeoutError."""

    @abc.abstractmethod
    def spawn(self, work: Work, name: str, ended: Event, delay: float = 0) -> None:
        """Runs it in the background, and sets `ended` however it ends."""


def listen(events: tuple[Event, ...], listener: Callable[[], object]) -> bool:
    """Returns whether none of the events is set yet."""
    must_wait = True
    for event in events:
        event.listeners.append(listener)
        must_wait = must_wait and not event.is_set
    return must_wait


def stop_listening(events: tuple[Event, ...], listener: Callable[[], object]) -> None:
    for event in events:
        event.listeners.remove(listener)
