"""Bare requests, which load the nodes and serve as baselines."""
import base64
import http.client
import json
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from nodes import PATIENCE_S, Node, quote

NEWEST = 20
TXN_OPERATIONS = 128
LARGE_VALUE_BYTES = 100_000


class Request(NamedTuple):
    node: Node
    path: str
    method: str = "GET"
    body: bytes = b""


class Wire(http.client.HTTPConnection):
    """A context manager for one connection. A node closes idle ones, so each comparison makes its own."""

    def __init__(self, node: Node) -> None:
        super().__init__("127.0.0.1", node.port, timeout=PATIENCE_S)

    def __enter__(self) -> "Wire":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def answer(self) -> bytes:
        response = self.getresponse()
        body = response.read()
        assert response.status // 100 == 2, (response.status, body)
        return body

    def ask(self, method: str, path: str, body: bytes = b"") -> bytes:
        self.request(method, path, body or None)
        return self.answer()

    def pages(self, first: str) -> Iterator[tuple[str, dict[str, Any]]]:
        """Yields the path and the content of each page of a list or a history."""
        path = first
        while True:
            page = json.loads(self.ask("GET", path))
            yield path, page
            if "next" not in page:
                return
            path = f"{first}&after={quote(page['next'])}"


def page_requests(node: Node, first: str) -> list[Request]:
    with Wire(node) as wire:
        return [Request(node, path) for path, _ in wire.pages(first)]


def newest_path(prefix: str) -> str:
    return f"/kv/?prefix={prefix}&reverse=1&limit={NEWEST}"


def txn_request(node: Node, pairs: Iterable[tuple[str, bytes]]) -> Request:
    def put(key: str, value: bytes) -> dict[str, str]:
        try:
            return {"key": key, "value": value.decode()}
        except UnicodeDecodeError:
            return {"key": key, "value_b64": base64.b64encode(value).decode()}
    body = json.dumps({"then": [{"put": put(*pair)} for pair in pairs]}, ensure_ascii=False)
    return Request(node, "/txn", "POST", body.encode())


def write_requests(node: Node, values: dict[str, bytes]) -> list[Request]:
    """The cheapest way to write them is a PUT for each large value, and full transactions for the others."""
    small = [pair for pair in values.items() if len(pair[1]) < LARGE_VALUE_BYTES]
    requests = [txn_request(node, small[at:at + TXN_OPERATIONS]) for at in range(0, len(small), TXN_OPERATIONS)]
    return requests + [Request(node, "/kv/" + quote(key), "PUT", value) for key, value in values.items()
                       if len(value) >= LARGE_VALUE_BYTES]


def write(node: Node, values: dict[str, bytes]) -> int:
    """Returns the revision afterwards."""
    with Wire(node) as wire:
        for request in write_requests(node, values):
            wire.ask(request.method, request.path, request.body)
        return int(json.loads(wire.ask("GET", "/kv/?limit=1&keys=1"))["revision"])
