"""The changes that a watch yields."""
from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Literal

from ._data import bytes_of, text_of, whole
from ._feed import Feed
from ._transport import Transport


@dataclass(frozen=True)
class Event:
    """What happened to one key. A delete has no value, and is `expired` if the key's time was over."""
    type: Literal["put", "delete"]
    key: str
    value: bytes | None
    expired: bool = False


@dataclass(frozen=True)
class Change:
    """All events of one revision."""
    revision: int
    events: list[Event]


def changes_of(transport: Transport, key: str | None, prefix: str | None, since: int | None) -> Changes:
    if key is not None and prefix is not None:
        raise ValueError("a watch takes a key or a prefix, and not both")
    query = {"prefix": prefix or ""} if key is None else {"key": key}
    return Changes(transport, f"the watch of {key or prefix or ''!r}", query,
                   None if since is None else whole(since, "since"))


class Changes(Feed[Change]):
    def apply(self, line: dict[str, Any]) -> Change | None:
        self.has_begun = True
        events = [Event(each["type"], text_of(each, "key"), bytes_of(each, "value") if each["type"] == "put" else None,
                        each.get("expired", False)) for each in line["events"]]
        return Change(line["revision"], events) if events else None
