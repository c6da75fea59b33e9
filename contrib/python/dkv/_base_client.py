"""How both clients are made."""
from __future__ import annotations

import abc
import os
from typing import Iterable

from ._config import Sources
from ._data import Seconds, optional_seconds
from ._transport import Transport


class BaseClient(abc.ABC):
    def __init__(self, endpoints: str | Iterable[str] | None = None, *, config: str | os.PathLike[str] | None = None,
                 token: str | None = None, user: str | None = None, password: str | None = None,
                 cacert: str | None = None, cert: str | None = None, key: str | None = None,
                 timeout: Seconds | None = None, cluster: str | None = None) -> None:
        """The arguments override the file `config`, and that overrides dkvctl's variables and its default file.

        `endpoints` are URLs, in a list or separated by commas. `timeout` limits each call with all its retries, unless
        the call has its own. The client refuses nodes whose cluster.name is not `cluster`, and stays with the cluster
        that it has reached first.
        """
        if endpoints is not None and not isinstance(endpoints, str):
            endpoints = ",".join(endpoints)
        given = dict(endpoints=endpoints, token=token, user=user, password=password, cacert=cacert, cert=cert, key=key,
                     cluster=cluster)
        arguments = {name: str(value) for name, value in given.items() if value is not None}
        self._transport = self._make_transport(Sources(os.fspath(config) if config else None, arguments,
                                                       optional_seconds(timeout, "timeout")))

    @abc.abstractmethod
    def _make_transport(self, sources: Sources) -> Transport:
        """It chooses the runtime, and when the files are read."""
