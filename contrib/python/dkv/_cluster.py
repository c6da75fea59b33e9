"""Keeps a client with one cluster. It goes by name, so that it follows a cluster that was rebuilt."""
from __future__ import annotations

import json


def text_in(body: bytes, member: str) -> str:
    try:
        text = json.loads(body)[member]
    except (ValueError, KeyError, TypeError):
        return ""
    return text if isinstance(text, str) else ""


def name_in(body: bytes) -> str:
    """Returns the name in an answer to GET /node, or "" if a proxy has answered."""
    return text_in(body, "cluster_name")


def is_from_node(body: bytes) -> bool:
    """Behind a proxy, any application may answer GET /node. Each error of a node has an outcome."""
    return bool(name_in(body) or text_in(body, "outcome"))


class ClusterName:
    def __init__(self, required: str) -> None:
        self.required = required
        self.accepted: dict[str, str] = {}  # With setdefault, threads agree on the first name.

    @property
    def is_known(self) -> bool:
        return bool(self.required or self.accepted)

    def objection(self, name: str) -> str:
        """Says why a node of that cluster is refused, or returns ""."""
        if self.required and not name:
            return f"it does not answer GET /node with a name, so it may not belong to cluster {self.required!r}"
        if self.required and name != self.required:
            return f"it belongs to cluster {name!r}, and not to {self.required!r}"
        if name and (first := self.accepted.setdefault("name", name)) != name:
            return f"it belongs to cluster {name!r}, but this client began with {first!r}"
        return ""
