"""The iterators that `watch` and `mirror` return."""
from __future__ import annotations

from typing import Any, AsyncIterator, Awaitable, Generator, Iterator, TypeVar

from ._feed import Feed
from ._runtime_blocking import run

T = TypeVar("T")


class Watch(Iterator[T]):
    """It keeps a connection until it is closed, its `with` block ends, or nothing refers to it."""

    def __init__(self, feed: Feed[T]) -> None:
        self._feed = feed

    def __next__(self) -> T:
        if (ready := run(self._feed.next())) is None:
            raise StopIteration
        return ready

    def __enter__(self) -> Watch[T]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the loop over it. Any thread may call this."""
        self._feed.close()


class Done:
    def __await__(self) -> Generator[Any, None, None]:
        yield from ()


class AsyncWatch(AsyncIterator[T]):
    """It keeps a connection until it is closed, its `async with` block ends, or nothing refers to it.

    A cancelled read closes the connection too. A later read resumes without a gap.
    """

    def __init__(self, feed: Feed[T]) -> None:
        self._feed = feed

    async def __anext__(self) -> T:
        if (ready := await self._feed.next()) is None:
            raise StopAsyncIteration
        return ready

    async def __aenter__(self) -> AsyncWatch[T]:
        await self._feed.open()
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def close(self) -> Awaitable[None]:
        """Ends the loop over it at once. Any thread may call this, and a task may await it but need not."""
        self._feed.close()
        return Done()

    aclose = close
