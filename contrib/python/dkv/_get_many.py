"""Reads any number of keys at one revision.

A transaction reads only the present, and a limited number of keys. So the first one sets the revision, and a key that
may have changed before a later one is read again from the history. A transaction also deletes the expired keys
that it meets, which the history still has. So if a key from there is on a lease, all are read once more.
"""
from __future__ import annotations

from typing import Iterable

from . import _txn
from ._base_client import BaseClient
from ._calls import item_of
from ._cluster import Binding
from ._data import Item, Seconds, path_of, to_text
from ._errors import Error
from ._ranges import read_pages
from ._request import Kind, Request
from ._retry import call, find
from ._transport import Transport

# This is the default of cluster.max_txn_ops.
BATCH_KEYS = 128


class Reading:
    def __init__(self, transport: Transport, deadline: float) -> None:
        self.transport, self.deadline, self.binding = transport, deadline, Binding()
        self.batch_keys, self.may_have_expired = BATCH_KEYS, False

    async def batch(self, keys: list[str], first: int) -> tuple[int, list[Item | None]]:
        """Returns a revision, and the items of as many keys as the node takes at once."""
        while True:
            request = _txn.request_of([], [_txn.get(key) for key in keys[first:first + self.batch_keys]], [])
            request.binding = self.binding
            try:
                result = _txn.result_of((await call(self.transport, request, self.deadline)).json())
            except Error as error:
                if error.code not in ("too_many_operations", "answer_too_large") or self.batch_keys == 1:
                    raise
                self.batch_keys //= 2
            else:
                assert result.results, "only a write can lack its results"
                return result.revision, [each.items[0] if each.items else None for each in result.results]

    async def earlier(self, key: str, revision: int) -> Item | None:
        request = Request(Kind.READ, "GET", path_of("/kv/", key), {"revision": revision}, binding=self.binding)
        try:
            return item_of(key, await find(self.transport, request, self.deadline))
        except Error as error:
            if error.code != "bad_key":
                raise
        # No path can name this key. It is the first one with itself as the prefix.
        items = await read_pages(self.transport, {"prefix": key, "revision": revision}, 1, self.binding, self.deadline)
        return items[0] if items and items[0].key == to_text(key) else None

    async def all(self, keys: list[str]) -> dict[str, Item]:
        wanted, found = await self.batch(keys, 0)
        while len(found) < len(keys):
            revision, items = await self.batch(keys, len(found))
            for item in items:
                is_same = revision == wanted or (item and item.revision <= wanted)
                if not is_same:
                    item = await self.earlier(keys[len(found)], wanted)
                    self.may_have_expired |= item is not None and item.lease is not None
                found.append(item)
        return {key: item for key, item in zip(keys, found) if item}


async def get_many(self: BaseClient, keys: Iterable[str], *, timeout: Seconds | None = None) -> dict[str, Item]:
    """Reads any number of keys at one revision. Returns those that exist, in the given order."""
    if isinstance(keys, (str, bytes)):
        raise TypeError("keys must be a list or another iterable of keys, and not one key")
    unique, reading = [*dict.fromkeys(keys)], Reading(self._transport, await self._transport.deadline(timeout))
    while unique:
        try:
            found = await reading.all(unique)
            return await reading.all(unique) if reading.may_have_expired else found
        except Error as error:
            if error.code != "compacted":
                raise
    return {}
