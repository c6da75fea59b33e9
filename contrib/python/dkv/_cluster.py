"""Keeps a client with one cluster, by its name and its identity."""
from __future__ import annotations

import json
from dataclasses import dataclass
from typing import Any

from ._endpoint import Node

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


class ClusterIdentity:
    """A rebuilt cluster has a new identity, and so has any other cluster of the same name."""

    def __init__(self) -> None:
        self.accepted: dict[int, str] = {}  # With setdefault, threads agree on each generation's identity.
        self.served: set[tuple[int, str, str]] = set()  # It has the generation, the endpoint and the address.

    @property
    def generation(self) -> int:
        """How often the cluster has been replaced."""
        return max(len(self.accepted) - 1, 0)

    def has_served(self, node: Node) -> bool:
        """The addresses of a name count separately, unless it has lost all that have served, as with new pods."""
        wanted = self.generation, node.endpoint.url.geturl()
        addresses = {each[2] for each in self.served.copy() if each[:2] == wanted}
        return node.address in addresses or (bool(addresses) and
                                             addresses.isdisjoint(each.address for each in node.endpoint.nodes))

    def accepts(self, node: Node, identity: str) -> bool:
        generation = self.generation
        if self.accepted.setdefault(generation, identity) != identity and self.has_served(node):
            generation += 1
        if self.accepted.setdefault(generation, identity) != identity:
            return False
        self.served.add((generation, node.endpoint.url.geturl(), node.address))
        return True


@dataclass
class Binding:
    """Requests that share one go only to the generation of the cluster that the first was sent to."""
    generation: int | None = None
