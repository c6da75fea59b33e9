"""Removes the lock or lease that an interrupted or unanswered request may have left behind."""
from __future__ import annotations

import logging

from ._errors import Error, Unavailable
from ._request import Request, is_replacement
from ._runtime import Work
from ._transport import Transport
from ._wait import Event

log = logging.getLogger("dkv")


def is_unsettled(request: Request, cause: BaseException) -> bool:
    """Whether the request may take effect, although its call has ended with that exception."""
    return cause.may_have_applied if isinstance(cause, Error) else request.was_sent


def spawn_cleanup(transport: Transport, work: Work, ended: Event, delay: float = 0) -> None:
    async def perform() -> None:
        try:
            await work()
        finally:
            if transport.was_closed:
                transport.close_idle_connections()
    transport.runtime.spawn(perform, "cleanup", ended, delay)


async def clean_up(transport: Transport, name: str, work: Work, cause: BaseException) -> None:
    """The work runs in the background, where a second interruption does not reach it."""
    async def perform() -> None:
        try:
            await work()
        except Error as error:
            if not is_replacement(error):
                log.warning("%s may be left to expire: %s", name, error)

    # A coroutine that is being destroyed has no loop any more.
    if isinstance(cause, GeneratorExit):
        return
    ended = Event()
    ended.listeners.append(lambda: transport.cleanups.discard(ended))
    transport.cleanups.add(ended)
    spawn_cleanup(transport, perform, ended)
    # An interrupted program may be about to exit. After Unavailable, the call has no time left.
    if not isinstance(cause, Unavailable):
        await transport.runtime.sleep(transport.runtime.cleanup_seconds, ended)
