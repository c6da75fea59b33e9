"""Sends a request to one node, on a connection whose cluster has been checked."""
from __future__ import annotations

import math

from ._check import check_binding, check_cluster
from ._connection import Connection
from ._endpoint import Node
from ._request import Failure, Kind, Reply, Request, failure_of
from ._runtime import TIMEOUT_SECONDS_MAX
from ._transport import Transport
from ._wait import now

# A missing key or a held lock also shows that the credentials were accepted.
ACCEPTED = {200, 201, 204, 404, 409, 412}
# These are sent without a token, which GET /node needs.
UNCHECKED_PATHS = {"/livez", "/access/login"}


class Exchange:
    """Each step has `limit` seconds. However it ends, its connection is idle, closed, or part of the reply."""

    def __init__(self, transport: Transport, node: Node, request: Request, token: str, limit: float,
                 deadline: float) -> None:
        self.transport, self.node, self.request, self.limit, self.deadline = transport, node, request, limit, deadline
        self.headers = node.endpoint.headers | {"Authorization": "Bearer " + token} if token else node.endpoint.headers
        self.connection: Connection | None = None
        request.token = token

    def timeout(self, wait: float = 0) -> float:
        """A socket would take zero to mean that it must not block."""
        return min(max(min(self.limit + wait, self.deadline - now()), 0.001), TIMEOUT_SECONDS_MAX)

    def use(self, connection: Connection | None) -> None:
        self.connection = connection
        if self.request.waiter:
            self.request.waiter.attach(connection.stream.socket if connection else None)

    def close(self) -> None:
        if connection := self.connection:
            self.use(None)
            connection.close()

    async def run(self) -> Reply:
        sent, is_sent = now(), False
        try:
            connection = await self.open()
            is_sent = self.request.was_sent = True
            reply = await self.ask(connection, sent)
        except OSError as error:
            self.close()
            raise Failure(str(error), is_sent) from None
        except BaseException:
            self.close()
            raise
        if reply.response.status in ACCEPTED:
            self.node.has_served = True
            if self.request.token:
                self.transport.credentials.note_acceptance()
        if reply.response.status >= 300:
            raise failure_of(reply.response)
        return reply

    async def open(self) -> Connection:
        node, request = self.node, self.request
        self.use(connection := node.idle_connection() or await node.connect(self.timeout()))
        if request.path in UNCHECKED_PATHS:
            return connection
        # The same address may lead to another cluster by now.
        checked_at = max(connection.checked_at, request.checked_at.get(node, -math.inf))
        if checked_at <= max(node.doubted_at, request.doubted_at):
            checked_at = now() if await self.check(connection) else -math.inf
            if not connection.restart():
                request.checked_at[node] = checked_at
                self.close()
                self.use(connection := await node.connect(self.timeout()))
            connection.checked_at = checked_at
        check_binding(self.transport, node, request)
        return connection

    async def check(self, connection: Connection) -> bool:
        """Returns whether the result lasts."""
        try:
            response = await connection.ask("GET", self.node.endpoint.path + "/node", self.headers, None,
                                            self.timeout())
            await connection.read_body(response, self.timeout(), self.deadline)
        except ConnectionError:
            if self.transport.cluster.is_known or (self.request.waiter and self.request.waiter.cancelled.is_set):
                raise
            # A proxy may hide a route by closing the connection.
            return self.node.has_served
        return check_cluster(self.transport, self.node, self.request, response)

    async def ask(self, connection: Connection, sent: float) -> Reply:
        node, request, timeout = self.node, self.request, self.timeout(self.request.wait)
        if request.is_long and request.slot:
            request.slot.is_served = True
            request.slot.leave()
        response = await connection.ask(request.method, node.endpoint.path + request.target(),
                                        self.headers | request.headers, request.body, timeout)
        node.answered_at = now()
        if not request.wait:
            self.transport.latency = max(node.answered_at - sent, self.transport.latency / 2)
        if request.kind is Kind.STREAM and response.status == 200:
            return Reply(node, sent, response, connection)
        await connection.read_body(response, timeout, self.deadline)
        if request.slot:
            request.slot.is_served = True
        self.use(None)
        node.take_back(connection)
        return Reply(node, sent, response)
