"""A request, its reply, and what the failure of one attempt means."""
from __future__ import annotations

import enum
import json
import math
import urllib.parse
from dataclasses import dataclass, field
from typing import Any

from ._cluster import Binding
from ._connection import Connection, Response
from ._data import to_bytes
from ._endpoint import Node
from ._errors import Error, Unavailable
from ._slots import Slot
from ._wait import Waiter

TRANSIENT = {408, 429, 500, 502, 503, 504}
# The code says that another cluster has, or may have, taken the place of the client's.
REPLACED = "cluster_replaced"
KEY_PARAMETERS = {"key", "prefix", "from", "to"}


class Kind(enum.Enum):
    READ = enum.auto()
    STREAM = enum.auto()
    WRITE = enum.auto()  # It gets an idempotency key.
    IDEMPOTENT = enum.auto()  # This write needs none.
    UNREPEATABLE = enum.auto()  # This write takes none.


def escape(name: str, value: Any) -> str:
    """str() would make a key of any object, and the wrong one of an enum's member."""
    is_text = name in KEY_PARAMETERS or isinstance(value, (str, bytes))
    return urllib.parse.quote_from_bytes(to_bytes(value if is_text else str(value)), safe="")


@dataclass
class Request:
    kind: Kind
    method: str
    path: str
    query: dict[str, Any] = field(default_factory=dict)
    body: bytes | None = None
    headers: dict[str, str] = field(default_factory=dict)
    wait: float = 0  # The node may hold the request for so long.
    attempt_timeout: float | None = None
    waiter: Waiter | None = None
    # It keeps a lease, a lock or a watch going. So it is repeated after 401, which must be safe under another token,
    # and it does not queue behind the program's calls.
    is_upkeep: bool = False
    is_renewal: bool = False  # It does not queue behind other upkeep either, because a delay would cost the lease.
    binding: Binding | None = None
    doubted_at: float = -math.inf  # Earlier checks of the cluster do not hold for it.
    slot: Slot | None = None  # The last attempt had this one.
    token: str = ""  # The last attempt was sent with it.
    was_sent: bool = False
    may_have_applied: bool = False
    checked_at: dict[Node, float] = field(default_factory=dict)  # These hold on other connections of this call.

    @property
    def is_long(self) -> bool:
        """Whether it may keep its connection although the node is healthy."""
        return bool(self.wait) or self.kind is Kind.STREAM

    @property
    def is_urgent(self) -> bool:
        """A watch goes before new calls, and so does what continues earlier work, such as a page or a release."""
        return self.kind is Kind.STREAM or (self.binding is not None and self.binding.generation is not None)

    def target(self) -> str:
        query = "&".join([f"{name}={escape(name, value)}" for name, value in self.query.items() if value is not None])
        return f"{self.path}?{query}" if query else self.path


def expires_in_of(response: Response) -> float | None:
    milliseconds = response.header(b"dkv-expires-in")
    return int(milliseconds) / 1000 if milliseconds.isdecimal() else None


@dataclass
class Reply:
    node: Node
    sent: float
    response: Response
    stream: Connection | None = None  # The caller reads the body of Kind.STREAM from it, and closes it.

    def unexpected(self, lack: str) -> Error:
        return Error(f"{self.node} {lack}; is it a dkv node?", may_have_applied=True)

    def json(self) -> Any:
        try:
            return json.loads(self.response.body)
        except ValueError:
            raise self.unexpected("does not answer in JSON") from None

    def revision(self) -> int:
        # A proxy that can compress makes the ETag weak.
        etag = self.response.header(b"etag").strip('W/"')
        if not etag.isdecimal():
            raise self.unexpected("names no revision")
        return int(etag)


class Failure(Exception):
    """One attempt has failed. Without a response, its status is 0."""

    def __init__(self, detail: str, is_uncertain: bool, status: int = 0, code: str = "", pause: float = 0,
                 expires_in: float | None = None) -> None:
        super().__init__(detail)
        self.is_uncertain, self.status, self.code, self.pause = is_uncertain, status, code, pause
        self.expires_in = expires_in

    @property
    def is_rate_limit(self) -> bool:
        """nginx limits the rate with 503, which then has no problem document."""
        return self.status == 429 or (self.status == 503 and not self.code)


def failure_of(response: Response) -> Failure:
    status, retry_after = response.status, response.header(b"retry-after")
    pause = int(retry_after) if status == 429 and retry_after.isdecimal() else 0
    try:
        problem = json.loads(response.body)
        return Failure(problem["detail"], problem.get("outcome") == "unknown", status, str(problem["code"]), pause,
                       expires_in_of(response))
    except (ValueError, KeyError, TypeError):
        # A proxy has answered, and may have passed the request on.
        return Failure(f"HTTP status {status}", status >= 500, status, "", pause)


def is_replacement(error: Error) -> bool:
    """Whether the cluster that a request was bound to is certainly gone."""
    return error.code == REPLACED and not isinstance(error, Unavailable)
