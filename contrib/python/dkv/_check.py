"""Judges a node's answer to GET /node, with which each connection begins."""
from __future__ import annotations

from typing import Any

from ._cluster import object_in
from ._connection import Response
from ._endpoint import Node
from ._request import REPLACED, TRANSIENT, Failure, Request, failure_of
from ._transport import Transport


def check_cluster(transport: Transport, node: Node, request: Request, response: Response) -> bool:
    """Raises a Failure, or returns whether the result holds for the connection."""
    cluster, answer = transport.cluster, object_in(response.body)
    if response.status >= 300:
        failure = failure_of(response)
        failure.is_uncertain = False
        if failure.status in TRANSIENT:
            # Each error of a node has an outcome, unless the node refuses the connection.
            if cluster.is_known or "outcome" in answer:
                raise failure
            # A proxy gives the same error if it hides the route, and if its node is down.
            return node.has_served
        if failure.code in ("token_needed", "https_needed"):
            if cluster.required:
                raise failure
            # The request itself is refused for the same reason.
            return False
    if objection := cluster.objection(answer):
        raise Failure(objection, False, code=REPLACED if transport.identity.has_served(node) else "wrong_cluster")
    node.shows_identity = "cluster_name" in answer and bool(answer.get("identity"))
    return "cluster_name" not in answer or check_identity(transport, node, request, answer)


def check_identity(transport: Transport, node: Node, request: Request, answer: dict[str, Any]) -> bool:
    known = transport.identity
    identity, generation = answer.get("identity", ""), known.generation
    # Such a node may become part of any cluster while it holds the request.
    if identity is None and (known.accepted or (request.is_long and not answer.get("revision"))):
        raise Failure("it has not founded or joined a cluster yet", False)
    if identity and not known.accepts(node, str(identity)):
        raise Failure("it belongs to another cluster of the same name than this client began with; if that has "
                      "replaced the old one, make a new client", False, code=REPLACED)
    if known.generation != generation:
        for other in (each for endpoint in transport.endpoints for each in endpoint.nodes):
            other.doubt()
    return identity is not None


def check_binding(transport: Transport, node: Node, request: Request) -> None:
    if not (binding := request.binding):
        return
    if binding.generation is None:
        binding.generation = transport.identity.generation
    if binding.generation != transport.identity.generation:
        raise Failure(f"the cluster at {node} has been rebuilt or replaced meanwhile", False, 410, REPLACED)
