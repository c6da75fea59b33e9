"""The parts of a transaction and its results, and their form in JSON."""
from __future__ import annotations

import base64
import json
import re
from dataclasses import dataclass
from typing import Any, Literal, NewType

from ._data import Item, Seconds, bounds, duration, has_next, items_of, text_of, to_bytes, whole
from ._errors import Error
from ._request import Kind, Request

Condition = NewType("Condition", dict[str, Any])
Operation = NewType("Operation", dict[str, Any])


@dataclass(frozen=True)
class Result:
    """What one operation has read or deleted. With `has_more`, a get has left out further keys.

    `value` is the new number of an add, and `key` is the new key of an append.
    `locks_left` counts the held locks that a delete has left.
    """
    items: list[Item]
    has_more: bool
    deleted: int
    value: int | None = None
    key: str | None = None
    locks_left: int = 0


@dataclass(frozen=True)
class TxnResult:
    """It is true if the conditions held. `results` is None if the node could not recover them after the write.

    `appended` has the new keys of its appends, even then.
    """
    succeeded: bool
    revision: int
    results: list[Result] | None
    appended: tuple[str, ...] = ()

    def __bool__(self) -> bool:
        return self.succeeded


def request_of(conditions: list[Condition], then: list[Operation], otherwise: list[Operation]) -> Request:
    kind = Kind.READ if all("get" in operation for operation in then + otherwise) else Kind.WRITE
    return Request(kind, "POST", "/txn", body=json.dumps({"if": conditions, "then": then, "else": otherwise}).encode())


def result_of(answer: dict[str, Any]) -> TxnResult:
    results = None if answer["results"] is None else [
        Result(items_of(each), has_next(each), each.get("deleted", 0), int(each["value"]) if "value" in each else None,
               text_of(each, "key") if "key" in each or "key_b64" in each else None, each.get("locks_left", 0))
        for each in answer["results"]]
    appended = [text_of(each, "key") for each in answer.get("appended", [])]
    appended += [result.key for result in results or [] if result.key is not None]
    return TxnResult(answer["succeeded"], answer["revision"], results, tuple(appended))


def encode(**fields: Any) -> dict[str, Any]:
    encoded = {name: value for name, value in fields.items() if value is not None}
    for name in ("key", "prefix", "from", "to", "value"):
        if name in encoded:
            encoded[name + "_b64"] = base64.b64encode(to_bytes(encoded.pop(name))).decode()
    return encoded


def writable(key: str) -> str:
    """A node takes any key in base64, but its other routes could not reach such a one."""
    if re.search(b"[\0-\x1f\x7f]", to_bytes(key)):
        raise Error(f"the key {key!r} has a control character", "bad_key")
    return key


def compare(key: str, operator: Literal["=", "!=", "<", ">"] = "=", *, exists: bool | None = None,
            value: str | bytes | int | None = None, revision: int | None = None, created: int | None = None,
            lease: str | None = None) -> Condition:
    """A condition on one property of a key. An absent key has the revisions 0.

    A `value` that is an int compares numbers, and others compare bytes.
    """
    fields = encode(key=key, exists=exists, revision=revision, created=created, lease=lease)
    if value is None or isinstance(value, (str, bytes, bytearray)):
        return Condition(fields | encode(value=value) | {"is": operator})
    return Condition(fields | {"value": whole(value, "a value that is neither str nor bytes"), "is": operator})


def put(key: str, value: str | bytes, *, lease: str | None = None, ttl: Seconds | None = None) -> Operation:
    """An operation for txn that writes a key. With `lease="keep"`, the key must exist, and keeps its lease."""
    return Operation({"put": encode(key=writable(key), value=value, lease=lease, ttl=duration(ttl, "ttl"))})


def append(prefix: str, value: str | bytes, *, ttl: Seconds | None = None) -> Operation:
    """An operation for txn that writes a new key after all earlier appends to the prefix."""
    return Operation({"append": encode(prefix=writable(prefix), value=value, ttl=duration(ttl, "ttl"))})


def add(key: str, n: int = 1, *, min: int | None = None, max: int | None = None,
        ttl: Seconds | None = None) -> Operation:
    """An operation for txn that adds to a number. Beyond a bound, the whole transaction raises OutOfBounds."""
    return Operation({"add": encode(key=writable(key), by=whole(n, "n"), ttl=duration(ttl, "ttl")) | bounds(min, max)})


def get(key: str | None = None, *, prefix: str | None = None, start: str | None = None, end: str | None = None,
        limit: int | None = None) -> Operation:
    """An operation for txn that reads a key, or the keys with a prefix, from `start` and before `end`."""
    return Operation({"get": encode(key=key, prefix=prefix, limit=limit, **{"from": start, "to": end})})


def delete(key: str | None = None, *, prefix: str | None = None, start: str | None = None,
           end: str | None = None, end_locks: bool = False) -> Operation:
    """An operation for txn that deletes a key, or the keys with a prefix, from `start` and before `end`.

    Among several keys it leaves the held locks, unless `end_locks` is true.
    """
    locks = "end" if end_locks else None
    return Operation({"delete": encode(key=key, prefix=prefix, locks=locks, **{"from": start, "to": end})})
