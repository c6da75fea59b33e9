"""One attempt at one node, which gets a new token if the node refuses the last one."""
from __future__ import annotations

import json

from ._endpoint import Node
from ._errors import Error
from ._exchange import Exchange
from ._request import Failure, Kind, Reply, Request
from ._transport import Transport
from ._wait import now


async def attempt(transport: Transport, node: Node, request: Request, limit: float, deadline: float) -> Reply:
    """A login expires, and a token's file can get a new token."""
    credentials = transport.credentials
    # Each token has its own idempotency keys, so the write could take effect again under another.
    if request.may_have_applied and not request.is_upkeep and credentials.user is None:
        return await Exchange(transport, node, request, request.token, limit, deadline).run()
    token = credentials.token
    if token or credentials.user is None:
        try:
            return await Exchange(transport, node, request, token, limit, deadline).run()
        except Failure as failure:
            if failure.status != 401:
                raise
    await replace_token(transport, node, token, limit, deadline)
    return await Exchange(transport, node, request, credentials.token, limit, deadline).run()


async def replace_token(transport: Transport, node: Node, refused: str, limit: float, deadline: float) -> None:
    """Requests that were refused together share one login, which is slow on purpose."""
    credentials = transport.credentials
    turn = credentials.logins.join()
    try:
        await transport.runtime.sleep(min(limit, deadline - now()), turn)
        if credentials.token != refused:
            return
        if not turn.is_set:
            raise Failure("another login is still in progress", False)
        credentials.token = await new_token(transport, node, limit, deadline)
    finally:
        turn.leave()


async def new_token(transport: Transport, node: Node, limit: float, deadline: float) -> str:
    credentials = transport.credentials
    try:
        secret = await transport.runtime.read_files(credentials.secret, min(limit, deadline - now()))
        if credentials.user is None:
            return secret
        body = json.dumps({"name": credentials.user, "password": secret}).encode()
        login = Request(Kind.READ, "POST", "/access/login", body=body)
        return str((await Exchange(transport, node, login, "", limit, deadline).run()).json()["token"])
    except TimeoutError as error:
        raise Failure(str(error), False) from None
    except Error as error:
        raise Failure(error.args[0], False, 401, "token_needed") from None
    except Failure as failure:
        # A node without authentication answers 409.
        if failure.status == 409:
            return ""
        failure.is_uncertain = False
        raise
