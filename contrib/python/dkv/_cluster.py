"""Keeps a client with one cluster. It goes by name, so that it follows a cluster that was rebuilt."""
from __future__ import annotations

import json
from typing import Any

JOINER_CLUSTER_ID = "0" * 32


def object_in(body: bytes) -> dict[str, Any]:
    """Behind a proxy, any application may answer GET /node."""
    try:
        answer = json.loads(body)
    except ValueError:
        return {}
    return answer if isinstance(answer, dict) else {}


class ClusterName:
    def __init__(self, required: str) -> None:
        self.required = required
        self.accepted: dict[str, str] = {}  # With setdefault, threads agree on the first name.

    @property
    def is_known(self) -> bool:
        return bool(self.required or self.accepted)

    def objection(self, node: dict[str, Any]) -> str:
        """Says why a node with that answer to GET /node is refused, or returns ""."""
        name = str(node.get("cluster_name") or "")
        # A node that waits to join may have any name, and serves nobody.
        if not self.is_known and node.get("cluster_id") == JOINER_CLUSTER_ID:
            return ""
        if self.required and not name:
            return f"it does not answer GET /node with a name, so it may not belong to cluster {self.required!r}"
        if self.required and name != self.required:
            return f"it belongs to cluster {name!r}, and not to {self.required!r}"
        if name and (first := self.accepted.setdefault("name", name)) != name:
            return f"it belongs to cluster {name!r}, but this client began with {first!r}"
        return ""
