"""Keeps a client with one cluster. It goes by name, so that it follows a cluster that was rebuilt."""
from __future__ import annotations

import json


def name_in(body: bytes) -> str:
    """Returns the name in an answer to GET /node, or "" if a proxy has answered."""
    try:
        name = json.loads(body)["cluster_name"]
    except (ValueError, KeyError, TypeError):
        return ""
    return name if isinstance(name, str) else ""


class ClusterName:
    def __init__(self, required: str) -> None:
        self.required = required
        self.accepted: dict[str, str] = {}  # With setdefault, threads agree on the first name.

    def objection(self, name: str) -> str:
        """Says why a node of that cluster is refused, or returns ""."""
        if self.required and not name:
            return f"it does not answer GET /node with a name, so it may not belong to cluster {self.required!r}"
        if self.required and name != self.required:
            return f"it belongs to cluster {name!r}, and not to {self.required!r}"
        if name and (first := self.accepted.setdefault("name", name)) != name:
            return f"it belongs to cluster {name!r}, but this client began with {first!r}"
        return ""
