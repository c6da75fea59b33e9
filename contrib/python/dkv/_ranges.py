"""The methods of both clients that read a range of keys."""
from __future__ import annotations

from typing import Any, Sequence

from ._base_client import BaseClient
from ._cluster import Binding
from ._data import Item, Seconds, has_next, items_of, text_of, whole
from ._errors import Error
from ._request import Kind, Request
from ._retry import call
from ._transport import Transport

PAGE_ITEMS_MAX = 1000


def range_of(prefix: str, start: str | None, end: str | None, revision: int | None) -> dict[str, Any]:
    """An older node refuses even an empty bound."""
    return {"prefix": prefix, "from": start or None, "to": end or None, "revision": revision}


async def read_pages(transport: Transport, query: dict[str, Any], limit: int | None, binding: Binding,
                     deadline: float) -> Sequence[Item]:
    items, query = [], query | {"leases": 1}
    while True:
        if limit is not None:
            query["limit"] = min(limit, PAGE_ITEMS_MAX)
        page = (await call(transport, Request(Kind.READ, "GET", "/kv/", query, binding=binding), deadline)).json()
        if not page.get("exact", True):
            continue
        items += items_of(page)
        if limit is not None:
            limit -= len(page["items"])
        if not has_next(page) or limit == 0:
            return items
        query.update(revision=page["revision"], after=text_of(page, "next"))


async def list(self: BaseClient, prefix: str = "", *, start: str | None = None, end: str | None = None,
               reverse: bool = False, limit: int | None = None, revision: int | None = None,
               timeout: Seconds | None = None) -> Sequence[Item]:
    """Reads the keys with a prefix at one revision, in the order of their bytes or in its reverse.

    `start` and `end` are whole keys, which begin with the prefix. In either order the keys are at least `start`, and
    below `end`.
    """
    if limit is not None and whole(limit, "limit") < 0:
        raise ValueError("limit cannot be negative")
    if limit == 0:
        return []
    deadline = await self._transport.deadline(timeout)
    query = range_of(prefix, start, end, revision) | {"reverse": 1 if reverse else None}
    while True:
        try:
            return await read_pages(self._transport, query, limit, Binding(), deadline)
        except Error as error:
            if error.code != "compacted" or revision is not None:
                raise


async def count(self: BaseClient, prefix: str = "", *, start: str | None = None, end: str | None = None,
                revision: int | None = None, timeout: Seconds | None = None) -> int:
    """Counts the keys that `list` would read, at `revision` or else at the newest one."""
    request = Request(Kind.READ, "GET", "/kv/", range_of(prefix, start, end, revision) | {"count": 1})
    return int((await call(self._transport, request, await self._transport.deadline(timeout))).json()["count"])
