"""The token of a client, and what the nodes have made of it."""
from __future__ import annotations

import math

from ._config import Config
from ._errors import Error
from ._job import Job
from ._wait import Semaphore, now

# Kubernetes can take over a minute to update the file of a secret.
TOKEN_SECONDS_MAX = 90


class Credentials:
    def __init__(self, config: Config, token: str) -> None:
        self.token, self.user = token, config.settings.get("user")
        self.secret = Job("token", config.token) if self.user is None else Job("password", config.password)
        self.logins = Semaphore(1)
        self.has_file = bool(config.settings.keys() & {"token_file", "password_file"})
        # It is None until a file's secret was accepted, so that a wrong one fails at once.
        self.refused_since: float | None = None

    def has_untried_secret(self) -> bool:
        return self.has_file and self.refused_since is None

    def note_acceptance(self) -> None:
        if self.has_file:
            self.refused_since = math.inf

    def note_refusal(self) -> bool:
        """Returns whether the file may get a new secret."""
        if self.refused_since is not None:
            self.refused_since = min(self.refused_since, now())
        return self.refused_since is not None

    def expects_token(self, error: Error) -> bool:
        """A new secret exists only once the old one is refused, so it always reaches its file later."""
        since = self.refused_since
        return error.code == "token_needed" and since is not None and now() < since + TOKEN_SECONDS_MAX
