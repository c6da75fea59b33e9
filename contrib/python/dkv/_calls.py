"""The methods of both clients that take one request."""
from __future__ import annotations

from typing import Any, Iterable

from ._base_client import BaseClient
from ._data import Deleted, Item, Seconds, bounds, duration, path_of, text_of, to_bytes, whole
from ._errors import Error
from ._request import Kind, Reply, Request, expires_in_of
from ._retry import call, find
from ._txn import Condition, Operation, TxnResult, request_of, result_of


def precondition(revision: int | None) -> dict[str, str]:
    if revision is None:
        return {}
    return {"If-Match": f'"{revision}"'} if revision else {"If-None-Match": "*"}


def item_of(key: str, reply: Reply | None) -> Item | None:
    if not reply:
        return None
    return Item(key, reply.response.body, reply.revision(), reply.response.header(b"dkv-lease") or None,
                expires_in_of(reply.response))


async def get(self: BaseClient, key: str, *, revision: int | None = None, touch: bool = False,
              timeout: Seconds | None = None) -> Item | None:
    """Reads a key, now or at an earlier revision. Returns None if it does not exist.

    With `touch=True` the same request restarts the key's TTL, and can fail as `touch` does.
    """
    if touch and revision is not None:
        raise ValueError("touch and revision exclude each other, because only the present key can be renewed")
    if touch:
        request = Request(Kind.READ, "POST", path_of("/kv/", key), {"touch": 1, "get": 1})
    else:
        request = Request(Kind.READ, "GET", path_of("/kv/", key), {"revision": revision})
    return item_of(key, await find(self._transport, request, await self._transport.deadline(timeout)))


async def put(self: BaseClient, key: str, value: str | bytes, *, if_revision: int | None = None,
              lease: str | None = None, ttl: Seconds | None = None, timeout: Seconds | None = None) -> int:
    """Writes a key, and returns its new revision. With `if_revision=0` the key must not exist.

    With `lease="keep"` the key keeps its lease, which is not renewed. A missing key then raises the code not_found.
    """
    request = Request(Kind.WRITE, "PUT", path_of("/kv/", key), {"lease": lease, "ttl": duration(ttl, "ttl")},
                      to_bytes(value), precondition(if_revision))
    return (await call(self._transport, request, await self._transport.deadline(timeout))).revision()


async def append(self: BaseClient, prefix: str, value: str | bytes, *, ttl: Seconds | None = None,
                 timeout: Seconds | None = None) -> str:
    """Writes a new key that sorts after all earlier appends to the prefix, and returns that key."""
    query = {"append": 1, "ttl": duration(ttl, "ttl")}
    request = Request(Kind.WRITE, "POST", path_of("/kv/", prefix), query, to_bytes(value))
    return text_of((await call(self._transport, request, await self._transport.deadline(timeout))).json(), "key")


async def add(self: BaseClient, key: str, n: int = 1, *, min: int | None = None, max: int | None = None,
              ttl: Seconds | None = None, if_revision: int | None = None, timeout: Seconds | None = None) -> int:
    """Adds to the number in a key, and returns the result. Beyond `min` or `max` it raises OutOfBounds instead.

    A missing key counts as 0. The `ttl` applies unless the key has a lease, which the add does not renew.
    """
    query = {"add": whole(n, "n"), "ttl": duration(ttl, "ttl"), **bounds(min, max)}
    request = Request(Kind.WRITE, "POST", path_of("/kv/", key), query, headers=precondition(if_revision))
    reply = await call(self._transport, request, await self._transport.deadline(timeout))
    try:
        return int(reply.response.body)
    except ValueError:
        raise reply.unexpected("does not answer with a number") from None


async def touch(self: BaseClient, key: str, *, ttl: Seconds | None = None, timeout: Seconds | None = None) -> bool:
    """Restarts the TTL of a key, and returns whether the key exists.

    With `ttl` the key gets that TTL. Otherwise a permanent key raises the code no_lease.
    """
    kind = Kind.READ if ttl is None else Kind.IDEMPOTENT
    request = Request(kind, "POST", path_of("/kv/", key), {"touch": 1, "ttl": duration(ttl, "ttl")})
    return await find(self._transport, request, await self._transport.deadline(timeout)) is not None


async def delete(self: BaseClient, key: str, *, if_revision: int | None = None, timeout: Seconds | None = None) -> bool:
    """Deletes a key, and returns whether it existed."""
    request = Request(Kind.WRITE, "DELETE", path_of("/kv/", key), headers=precondition(if_revision))
    return await find(self._transport, request, await self._transport.deadline(timeout)) is not None


async def delete_prefix(self: BaseClient, prefix: str, *, end_locks: bool = False,
                        timeout: Seconds | None = None) -> Deleted:
    """Deletes the keys with a prefix, which must not be empty, and returns their number.

    Held locks stay unless `end_locks` is true, and `locks_left` of the result counts them.
    A delete that needs several revisions takes no idempotency key, so it is not retried once it may have begun.
    """
    return await delete_keys(self, {"prefix": prefix}, end_locks, timeout)


async def delete_range(self: BaseClient, prefix: str = "", *, start: str | None = None, end: str | None = None,
                       end_locks: bool = False, timeout: Seconds | None = None) -> Deleted:
    """Deletes the keys that `list` would read, as `delete_prefix` does, and returns their number.

    It needs a bound, which must not be empty. Without a prefix it needs both.
    """
    if start is None and end is None:
        raise ValueError("start and end are both None; to delete all keys with a prefix, use delete_prefix")
    return await delete_keys(self, {"prefix": prefix, "from": start, "to": end}, end_locks, timeout)


async def delete_keys(self: BaseClient, query: dict[str, Any], end_locks: bool, timeout: Seconds | None) -> Deleted:
    deadline, query = await self._transport.deadline(timeout), query | {"locks": "end" if end_locks else None}
    try:
        reply = await call(self._transport, Request(Kind.WRITE, "DELETE", "/kv/", query), deadline)
    except Error as error:
        if error.code != "too_many_changes":
            raise
        reply = await call(self._transport, Request(Kind.UNREPEATABLE, "DELETE", "/kv/", query), deadline)
    answer = reply.json()
    deleted = Deleted(answer["deleted"])
    deleted.locks_left = answer.get("locks_left", 0)
    return deleted


async def txn(self: BaseClient, conditions: Iterable[Condition], then: Iterable[Operation],
              otherwise: Iterable[Operation] = (), *, timeout: Seconds | None = None) -> TxnResult:
    """Runs `then` if all conditions hold, and else `otherwise`, in one revision.

    dkv.compare makes conditions, and dkv.put, dkv.append, dkv.add, dkv.get and dkv.delete make operations.
    """
    request = request_of([*conditions], [*then], [*otherwise])
    return result_of((await call(self._transport, request, await self._transport.deadline(timeout))).json())
