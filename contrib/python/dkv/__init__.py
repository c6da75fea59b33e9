"""A client for dkv's REST API. Begin with Client, or with AsyncClient for asyncio."""
from ._async_client import AsyncClient
from ._changes import Change, Event
from ._client import Client
from ._data import Deleted, Item
from ._errors import Closed, ConditionFailed, ConfigError, Error, LeaseLost, Locked, OutOfBounds, Unavailable
from ._lease import AsyncLease, Lease
from ._lock import AsyncLock, Lock
from ._state import State
from ._txn import Condition, Operation, Result, TxnResult, add, append, compare, delete, get, put
from ._watch import AsyncWatch, Watch

__all__ = ["AsyncClient", "AsyncLease", "AsyncLock", "AsyncWatch", "Change", "Client", "Closed", "Condition",
           "ConditionFailed", "ConfigError", "Deleted", "Error", "Event", "Item", "Lease", "LeaseLost", "Lock",
           "Locked", "Operation", "OutOfBounds", "Result", "State", "TxnResult", "Unavailable", "Watch", "add",
           "append", "compare", "delete", "get", "put"]
