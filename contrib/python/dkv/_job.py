"""Work that can only block, such as resolving a name."""
from __future__ import annotations

import os
import threading
from typing import Callable, Generic, TypeVar

from ._wait import Event

T = TypeVar("T")


class Run(Generic[T]):
    value: T

    def __init__(self) -> None:
        self.pid, self.done = os.getpid(), Event()
        self.error: Exception | None = None

    def perform(self, function: Callable[[], T]) -> None:
        try:
            self.value = function()
        except Exception as error:
            self.error = error
        self.done.set()

    def result(self) -> T:
        if self.error:
            raise self.error
        return self.value


class Job(Generic[T]):
    """It takes one thread however many wait for it, and none of a pool that the program may have filled."""

    def __init__(self, name: str, function: Callable[[], T]) -> None:
        self.name, self.function = name, function
        self.last: Run[T] | None = None

    def running(self) -> Run[T] | None:
        run = self.last
        return run if run and run.pid == os.getpid() and not run.done.is_set else None

    def start(self) -> Run[T]:
        """Returns the run that is in progress, or a new one."""
        if run := self.running():
            return run
        fresh: Run[T] = Run()
        try:
            threading.Thread(target=fresh.perform, args=(self.function,), name="dkv " + self.name, daemon=True).start()
        except RuntimeError:
            # A Python that exits starts no threads.
            fresh.perform(self.function)
        self.last = fresh
        return fresh
