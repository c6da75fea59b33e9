"""The errors of the package."""
from __future__ import annotations


class Error(Exception):
    """A call has failed. Unless `may_have_applied` is true, it has changed nothing and never will.

    `code` is the code of the node's problem document, or empty if there was none.
    """

    def __init__(self, message: str, code: str = "", may_have_applied: bool = False) -> None:
        super().__init__(message)
        self.code, self.may_have_applied = code, may_have_applied

    def __str__(self) -> str:
        return super().__str__() + (" (the write may have taken effect)" if self.may_have_applied else "")


class ConfigError(Error):
    """A setting is wrong, or names a file that cannot be used."""


class Unavailable(Error):
    """No node has served the call in time, or it has waited too long in the queue of an AsyncClient."""


class Closed(Error):
    """The client's close() has ended this wait."""


class ConditionFailed(Error):
    """The key does not have the expected revision."""


class OutOfBounds(Error):
    """The result of an add would pass `min`, `max`, or the range of 64 bits.

    `expires_in` has the seconds that were left to the counter. It is None for a permanent one, and in a transaction.
    """

    expires_in: float | None = None


class Locked(Error):
    """Another client holds the lock, or waits for it."""


class LeaseLost(Error):
    """A lease or lock has ended, or could not be renewed in time."""


def refusal(message: str, code: str, may_have_applied: bool = False) -> Error:
    kinds: dict[str, type[Error]] = {"condition_failed": ConditionFailed, "locked": Locked,
                                     "lease_not_found": LeaseLost, "out_of_bounds": OutOfBounds}
    return kinds.get(code, Error)(message, code, may_have_applied)
